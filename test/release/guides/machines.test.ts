/** Follows "Run a production cluster" and "Rotate the cluster's secret" on clean Debian machines with systemd and the .deb. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { servers } from "#test/support/lab/server.ts";
import { extractCommands } from "#test/support/lab/typed.ts";
import {
  EXAMPLE_JOIN_URL,
  findSection,
  type Host,
  openDataCenter,
  type Terminal,
  usePublicService,
} from "./data-center.ts";
import { nameTestBuilds } from "./type-on-server.ts";

const read = (file: string): string => readFileSync(join(import.meta.dirname, "../../..", file), "utf8");
const GUIDE = read("docs/cluster/production.md");
/** The page on replacing the secret, without its hidden commands, which would start a cluster of their own. */
const ROTATION = read("docs/cluster/replace-secret.md").replaceAll(/^<!--[^]*?-->/gm, "");
const NEEDED = requireBoth(
  requireBoth(servers, seaweedfs),
  requireBoth(probeMachines(UNSHARE), findProgram("etcdctl")),
);
const WAIT = "   # repeat until ready";
const SETTINGS = "/etc/quorate/member.env";
const PORTS = [2379, 2380, 2384];
/** Each write reads the application's current settings. */
const WRITER = `touch acknowledged failed; cp app.env live.env
for ((i = 0; ; i++)); do
  [ ! -e stop ] || break
  (. ./live.env; etcdctl put w/$i x) > /dev/null 2>> writer.log && echo w/$i >> acknowledged || echo w/$i >> failed
  sleep 0.2
done &`;

interface UserData {
  readonly write_files: readonly { path: string; permissions: string; content: string }[];
  readonly runcmd: readonly string[];
}

test("the guide's cluster is restored, heals, survives a new secret, and rejects outsiders", {
  timeout: 900_000,
}, async (context) => {
  const [lab, [[cgroup, weed]]] = openLab(context, NEEDED);
  const { operator, s3, release, boot } = await openDataCenter(lab, cgroup, weed, "public");
  const [first, second, third] = await Promise.all([boot(1), boot(2), boot(3)]);
  const create = usePublicService(findSection(GUIDE, "Create a join URL"));
  const start = nameTestBuilds(findSection(GUIDE, "Start the machines"), [release]);
  expect(extractCommands(create)).toHaveLength(2);
  expect(extractCommands(start)).toHaveLength(3);

  await operator.follow(create);
  const oldUrl = await operator.read("echo $QUORATE_JOIN_URL");
  const fill = (text: string): string =>
    text
      .replace(EXAMPLE_JOIN_URL, oldUrl)
      .replace("YOUR_KEY_ID", s3.env.AWS_ACCESS_KEY_ID)
      .replace("YOUR_ACCESS_KEY", s3.env.AWS_SECRET_ACCESS_KEY);
  for (const host of [first, second, third]) await host.follow(fill(start));
  await first.follow(findSection(GUIDE, "Check the cluster"));
  expect(await s3.send("GET", "/backups")).toContain("<Key>production/cluster-");
  await operator.follow(findSection(GUIDE, "Connect an application"));
  await restoreDeletedKey(operator);

  await second.reboot();
  await second.type("systemctl is-active quorate-member etcd", "active\ninactive");
  await operator.type(`quorate status${WAIT}`, "…is healthy.…");

  await third.destroy();
  const fourth = await boot(4);
  await fourth.type("apt-get install -y ./*.deb > /dev/null 2>&1");
  const userData = parse(fill(read("deploy/cloud-init/user-data.yaml"))) as UserData;
  for (const { path, permissions, content } of userData.write_files)
    await fourth.type(`printf %s '${content}' | install -m ${permissions} /dev/stdin ${path}`);
  for (const command of userData.runcmd) await fourth.type(command, "…");
  expect(await fourth.read(`cat ${SETTINGS}`)).toBe(await first.read(`cat ${SETTINGS}`));
  await operator.type(`quorate status${WAIT}`, "…infra4 …is healthy.…");
  await fourth.type("quorate ctl get greeting --print-value-only", "hello");

  const hosts = [first, second, fourth];
  const variables = Object.entries(s3.env).map((pair) => pair.join("="));
  await operator.type(`export ${variables.join(" ")} BACKUP_TO=s3://backups/production`);
  const newUrl = await replaceSecret(operator, hosts);
  await tryEveryPort(lab, operator, hosts, { old: oldUrl, new: newUrl });

  await fourth.type("quorate leave", "…Removed …");
  await fourth.type(`systemctl show -P ExecMainStatus -P SubState quorate-member | sort${WAIT}`, "4\nfailed");
});

/** Restores the cluster to the time before a deletion, and checks that the application's certificate still works. */
async function restoreDeletedKey(operator: Terminal): Promise<void> {
  await operator.type("sleep 2; BEFORE=$(date -u +%FT%TZ); sleep 2");
  await operator.type("quorate ctl del greeting", "1");
  await operator.type("sleep 10");
  await operator.type(
    "quorate restore --time $BEFORE <<< yes",
    '…\nType "yes" to continue: …\nDone: cluster … (generation 2) has 3 of 3 members.',
  );
  await operator.type("(. ./app.env; etcdctl get greeting)", "greeting\nhello");
}

/**
 * Replaces the secret, and checks that the application can write after each round of restarts and loses no write. Returns the
 * new join URL.
 */
async function replaceSecret(operator: Terminal, hosts: readonly Host[]): Promise<string> {
  const follow = (title: string): Promise<void> =>
    operator.follow(findSection(ROTATION, title).replaceAll("infra3", "infra4"));
  const takeStep = async (title: string, edit: string): Promise<void> => {
    for (const host of hosts) await host.type(`sed -i '${edit}' ${SETTINGS}`);
    await follow(title);
    await operator.type("BEFORE=$(wc -l < acknowledged)");
    await operator.type(`test $(wc -l < acknowledged) -gt $BEFORE${WAIT}`);
  };
  await operator.type(WRITER);
  await follow("Create the new join URL");
  const newUrl = await operator.read("echo $NEW");
  await takeStep("Step 1", `s,^QUORATE_JOIN_URL=,&${newUrl}\\nQUORATE_PREVIOUS_JOIN_URL=,`);
  await follow("Step 2");
  await operator.type("cp app.env next.env && mv next.env live.env");
  await takeStep("Step 3", "/PREVIOUS/d");
  await follow("Delete the old token");
  await operator.type("touch stop; wait; wc -l acknowledged failed; cat writer.log", "…");
  await operator.type("comm -23 <(sort acknowledged) <(quorate ctl get --prefix --keys-only w/ | sort)");
  // A write that is in flight when its member stops may fail.
  expect(Number(await operator.read("wc -l < failed"))).toBeLessThanOrEqual(2 * hosts.length);
  return newUrl;
}

/**
 * Tries to get in at every port. It also tries certificates from the new secret, to prove that the other attempts do
 * not fail for an unrelated reason.
 */
async function tryEveryPort(
  lab: Lab,
  operator: Terminal,
  hosts: readonly Host[],
  joinUrls: Readonly<Record<"old" | "new", string>>,
): Promise<void> {
  for (const [age, joinUrl] of Object.entries(joinUrls)) {
    for (const side of ["client", "peer"] as const) {
      const authority = new DerivedAuthority(requireJoinUrl(joinUrl).key, `${side} CA`);
      const { cert, key } = await authority.issue({
        commonName: "root",
        hosts: [CLIENT_ADDRESS],
        usages: ["client"],
      });
      writeFileSync(join(lab.dir, `${age}-secret-${side}.pem`), cert + key);
    }
  }
  const attempts: readonly (readonly [flagsAndScheme: string, openPorts: readonly number[]])[] = [
    ["--fail http", []],
    ["https", []],
    ["--cert app-tls/cert.pem --key app-tls/key.pem https", [2379]],
    ["--cert app/cert.pem --key app/key.pem https", []],
    ["--cert old-secret-client.pem https", []],
    ["--cert old-secret-peer.pem https", []],
    ["--cert new-secret-client.pem https", [2379]],
    ["--cert new-secret-peer.pem https", [2380, 2384]],
  ];
  for (const host of hosts) {
    await host.type("ss -Hltun | awk '{ print $5 }' | sed 's/.*://' | sort -u | xargs", PORTS.join(" "));
    for (const [attempt, openPorts] of attempts) {
      for (const port of PORTS) {
        const command = `curl -ksS --http1.1 ${attempt}://${host.address}:${port}/version`;
        const isOpen = !(await operator.read(command)).startsWith("curl: (");
        expect({ command, isOpen }).toEqual({ command, isOpen: openPorts.includes(port) });
      }
    }
    await operator.type(`! QUORATE_JOIN_URL=${joinUrls.old} quorate status --machine ${host.address}`, "…");
  }
}
