/** Opens backups with `quorate up --restore`, in a shell that has production's settings. */
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { createEncryptedFormat } from "#backup/backup-format.ts";
import { BackupStore } from "#backup/backup-store.ts";
import { DirectoryDestination } from "#backup/destination.ts";
import { retentionFlag } from "#backup/retention-flag.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd37,
  type Found,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { PATIENT_VARIABLES } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab, type Place, type StartOptions } from "#test/support/lab/lab.ts";
import { ADMIN_PATH, probeMachines } from "#test/support/lab/machine.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { openNamespace, UNSHARE } from "#test/support/lab/namespace.ts";

const SERVICE = "10.0.1.1";
const MEMBER = "10.0.1.10";
const LEARNER = "10.0.1.11";
const NETWORK = { addresses: [SERVICE, MEMBER, LEARNER], nameserver: SERVICE };
const KEY = new TokenKey();
const JOIN_URL = formatJoinUrl(`http://${SERVICE}:8087`, KEY);
const OLDER = "2026-01-31T08:00:00Z";
const NEWER = "2026-01-31T09:00:00Z";
const STEADY = ["--", "--election-timeout=3000", "--heartbeat-interval=300"];
const COUNT_PACKETS = `table inet count { chain output { type filter hook output priority 0;
  ip daddr 127.0.0.1 accept; counter; }; }`;
const machines = probeMachines(UNSHARE);

async function openNetwork(lab: Lab): Promise<Place> {
  const network = await openNamespace(lab, NETWORK);
  const words = [`--chdir=${lab.dir}`, "NO_PROXY=*", "no_proxy=*"];
  return { wrap: (command, args) => network.wrap("env", [...words, command, ...args]) };
}

/**
 * Takes two backups of a cluster in a network of its own. In the newer one, users are enabled, NOSPACE is raised, a key
 * has a short lease, and the cluster has a second member.
 */
async function backUpProduction(lab: Lab, source: EtcdBinaries): Promise<void> {
  const place = await openNetwork(lab);
  const client = `http://${MEMBER}:2379`;
  const peer = `http://${MEMBER}:2380`;
  const flags = [
    ...(source.command ?? []),
    ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${client}`),
    ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${peer}`),
    `--initial-cluster=default=${peer}`,
    "--quota-backend-bytes=500000",
    "--bcrypt-cost=4",
  ];
  const member = lab.start("production", source.etcd, flags, { place });
  const options = { place, env: { ...PATIENT_VARIABLES, ETCDCTL_ENDPOINTS: client, CTL: source.etcdctl } };
  const run = (script: string): Promise<string> => lab.ok("sh", ["-ec", script], options);
  const store = new BackupStore(
    new DirectoryDestination(join(lab.dir, "backups")),
    createEncryptedFormat(KEY),
  );
  const save = (time: string, revision: number): Promise<string> => {
    const lastEntry = { term: 2, index: revision };
    const info = { time: Date.parse(time), clusterId: "1", generation: 1, revision, lastEntry };
    return store.save(info, readFileChunks(join(lab.dir, "snapshot.db")), retentionFlag("all").fallback);
  };
  await eventually("production serves", () => run("$CTL endpoint health"));
  await run("$CTL put greeting hello; $CTL snapshot save snapshot.db");
  await save(OLDER, 2);

  writeFileSync(join(lab.dir, "large"), randomBytes(300_000).toString("hex"));
  await run(`$CTL put greeting goodbye; $CTL member add other --learner --peer-urls=http://${LEARNER}:2380
$CTL user add root:secret; $CTL user grant-role root root; $CTL auth enable; export ETCDCTL_USER=root:secret
$CTL put session open --lease=$($CTL lease grant 30 | cut -d' ' -f2)
! $CTL put large < large; $CTL alarm list | grep NOSPACE; $CTL snapshot save snapshot.db`);
  await save(NEWER, 4);
  await member.stop("SIGKILL");
}

/** A network in which production's addresses exist, and a shell with production's settings. */
async function openDrill(
  context: TestContext,
  needs: Found<readonly [EtcdBinaries, EtcdBinaries]>,
): Promise<{ lab: Lab; options: StartOptions; program: readonly string[]; temporary: string }> {
  const [lab, [[source, member]]] = openLab(context, requireBoth(needs, machines));
  await backUpProduction(lab, source);
  const temporary = join(lab.dir, "tmp");
  mkdirSync(temporary);
  const env = {
    ...PATIENT_VARIABLES,
    PATH: ADMIN_PATH,
    TMPDIR: temporary,
    CTL: member.etcdctl,
    QUORATE_JOIN_URL: JOIN_URL,
    QUORATE_BACKUP_TO: join(lab.dir, "backups"),
    ETCDCTL_ENDPOINTS: `${MEMBER}:2379`,
    ETCDCTL_USER: "root:production",
    ETCD_INITIAL_CLUSTER: `default=http://${MEMBER}:2380`,
    AWS_SECRET_ACCESS_KEY: "production",
  };
  const program = member.etcd === QUORATE ? [] : [`--etcd=${member.etcd}`];
  return { lab, options: { place: await openNetwork(lab), env }, program, temporary };
}

function describeFiles(folder: string): readonly unknown[] {
  return [".", ...readdirSync(folder)].map((name) => [name, statSync(join(folder, name)).ctimeMs]);
}

const DRILLS = selectRows<
  readonly [from: string, to: string, needs: Found<readonly [EtcdBinaries, EtcdBinaries]>, size: number]
>(
  [
    ["etcd 3.5", "three nodes", requireBoth(etcd35, quorateNode), 3],
    ["a node", "three members of etcd 3.5", requireBoth(quorateNode, etcd35), 3],
    ["etcd 3.7", "two members of etcd 3.7", requireBoth(etcd37, etcd37), 2],
  ],
  [
    ["etcd 3.4", "etcd 3.4", requireBoth(etcd34, etcd34), 1],
    ["etcd 3.7", "a node", requireBoth(etcd37, quorateNode), 1],
  ],
);

test.for(DRILLS)(
  "a backup of %s with users, a lease and NOSPACE opens in %s, and nothing reaches production",
  async ([, , needs, size], context) => {
    const { lab, options, program, temporary } = await openDrill(context, needs);
    const before = describeFiles(join(lab.dir, "backups"));
    await lab.ok("nft", [COUNT_PACKETS], options);
    const command = `set -e
echo "backup $QUORATEUP_BACKUP_TIME $QUORATEUP_BACKUP_REVISION"; test "$QUORATEUP_BACKUP_AGE" -gt 0
$CTL get greeting; $CTL get greeting --rev=2; $CTL put new key; $CTL member list; $CTL user list
$CTL lease timetolive $($CTL lease list | tail -1) --keys
(unset ETCDCTL_CERT ETCDCTL_KEY; ! $CTL --command-timeout=1s endpoint status > /dev/null 2>&1)
stat -c 'mode %a' "$QUORATEUP_DIR"
for pid in $(cat /proc/$PPID/task/*/children); do tr '\\0' '\\n' < /proc/$pid/environ; done > environments
exit 7`;
    const args = ["up", "--restore=latest", `--size=${size}`, ...program, "--exec", command, ...STEADY];
    const { code, output } = await lab.run(QUORATE, args, options);
    expect(output).toMatch(
      /^quorate: opening the backup of 2026-01-31T09:00:00Z: revision \d+ \S+, which is \d+ days old/,
    );
    expect(output).toContain(`backup ${NEWER} 4\ngreeting\ngoodbye\ngreeting\nhello\nOK\n`);
    expect(output.match(/started, infra\d, https:\/\/127\.0\.0\.1/g)).toHaveLength(size);
    expect(output).toMatch(/\nroot\n.*TTL\(31536000s\).*keys\(\[session\]\)\nmode 700\n/);
    expect(output).not.toContain("10.0.1.");
    expect(code).toBe(7);

    const environments = readFileSync(join(lab.dir, "environments"), "utf8");
    expect(environments.match(/^TMPDIR=/gm)).toHaveLength(size + 1);
    expect(environments).not.toMatch(/10\.0\.1\.|=.*production|^QUORATE_BACKUP_TO/m);
    expect(describeFiles(join(lab.dir, "backups"))).toEqual(before);
    expect(readdirSync(temporary).filter((name) => name.startsWith("quorate-up"))).toEqual([]);
    const readCounter = (): Promise<string> => lab.ok("nft", ["list ruleset"], options);
    expect(await readCounter()).toContain("packets 0 ");
    await lab.run("curl", [`http://${LEARNER}:2380`], options);
    expect(await readCounter()).not.toContain("packets 0 ");
  },
);

test("a damaged newest backup fails the drill, and an older one opens by its time, also with the previous join URL", async (context) => {
  const { lab, options } = await openDrill(context, requireBoth(etcd35, quorateNode));
  const newest = join(lab.dir, "backups", readdirSync(join(lab.dir, "backups")).toSorted().at(-1) ?? "");
  writeFileSync(newest, readFileSync(newest).subarray(0, -1));
  const drill = (time: string, env = {}): Promise<unknown> =>
    lab.run(QUORATE, ["up", "--restore", time, "--exec", "$CTL get greeting"], {
      ...options,
      env: { ...options.env, ...env },
    });
  const ending = (code: number, pattern: RegExp): unknown =>
    expect.objectContaining({ code, output: expect.stringMatching(pattern) as string });

  expect(await drill("latest")).toEqual(ending(1, /T090000.* is damaged.*to open an older one/));
  expect(await drill("2026-01-31T07:00Z")).toEqual(
    ending(1, /the oldest one is --restore 2026-01-31T08:00:00Z/),
  );
  const QUORATE_JOIN_URL = formatJoinUrl(`http://${SERVICE}:8087`, new TokenKey());
  expect(await drill("latest", { QUORATE_JOIN_URL })).toEqual(ending(1, /has no backup of this cluster/));
  const replaced = { QUORATE_JOIN_URL, QUORATE_PREVIOUS_JOIN_URL: JOIN_URL };
  expect(await drill("2026-01-31T08:59Z", replaced)).toEqual(ending(0, /greeting\nhello/));
});

test.for([
  ["SIGTERM", "the download", /opening the backup/],
  ["SIGTERM", "the command", /running/],
  ["SIGKILL", "the command", /running/],
] as const)("%s during %s leaves no decrypted data", async ([signal, , line], context) => {
  const { lab, options, temporary } = await openDrill(context, requireBoth(etcd35, quorateNode));
  const drill = lab.start(
    "up",
    QUORATE,
    ["up", "--restore=latest", "--exec=echo running; sleep 600"],
    options,
  );
  const listFolders = (): string[] => readdirSync(temporary).filter((name) => name.startsWith("quorate-up"));
  await drill.waitForOutput(line);
  expect(listFolders()).toHaveLength(1);
  drill.kill(signal);
  expect((await drill.waitForExit()).code).toBe(signal === "SIGTERM" ? 143 : null);
  await expect.poll(listFolders).toEqual([]);
});
