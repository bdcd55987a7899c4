/** Checks that an agent's settings reach its real disk and its real member. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { expect, test } from "vitest";
import { applyDefaults } from "#agent/member/settings/default-settings.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { OLD_CLUSTER, RUNNING, storeMember } from "../backup/jobs/stored-machine.ts";
import { openMachine, readJoin } from "../open-machine.ts";

test("a machine finds its member's data with the log in --wal-dir", async () => {
  const { location } = await storeMember({ walDir: join(createTemporaryFolder(), "wal") });
  const { disk } = openMachine(
    readJoin(`-- etcd --data-dir=${location.dataDir} --wal-dir=${location.walDir}`),
  );
  expect(disk.readIdentity()?.clusterId).toBe(formatId(OLD_CLUSTER.id));
});

test("a trial start reveals the program's version, or its error", async () => {
  const dataDir = createTemporaryFolder();
  const script = join(dataDir, "member-program");
  const { member } = openMachine(readJoin(`-- ${script} --data-dir=${dataDir}`));
  writeFileSync(script, "#!/bin/sh\necho etcd Version: 3.5.30\n", { mode: 0o755 });
  expect(await member.tryStart(RUNNING)).toMatchObject({ own: "3.5.30" });
  writeFileSync(script, "#!/bin/sh\necho flag provided but not defined: -soon\nexit 2\n");
  await expect(member.tryStart(RUNNING)).rejects.toThrow("not defined: -soon");
});

test.for([
  ["in a new cluster", "new", false],
  ["in an existing cluster", "existing", false],
  ["with its data and no quota", undefined, true],
] as const)(
  "a member that starts %s gets the agent's settings and the revocation list, and its exit is passed on",
  async ([, type, liftsQuota]) => {
    const dataDir = createTemporaryFolder();
    mkdirSync(getAgentFolder(dataDir));
    const script = join(dataDir, "member-program");
    writeFileSync(script, '#!/bin/sh\nenv > "$0.env"\nexit 3\n', { mode: 0o755 });
    const { member } = openMachine(readJoin(`--revoked=a -- ${script} --data-dir=${dataDir}`));
    const cluster = { text: "default=http://localhost:2380", token: "chosen", members: new Map() };
    const started = await member.start({ ...(type && { initial: { type, cluster } }), liftsQuota });
    expect(await started.exited).toMatchObject({ code: 3 });
    const variables = parseEnv(readFileSync(`${script}.env`, "utf8"));
    expect(variables).toMatchObject({
      ETCD_CLIENT_CRL_FILE: join(dataDir, "agent/revoked.der"),
      ...(type && {
        ETCD_INITIAL_CLUSTER_STATE: type,
        ETCD_INITIAL_CLUSTER: cluster.text,
        ETCD_INITIAL_CLUSTER_TOKEN: cluster.token,
      }),
    });
    expect("ETCD_QUOTA_BACKEND_BYTES" in variables).toBe(liftsQuota);
  },
);

const OWN_CLIENT = "--cert-file=a --key-file=b";
const OWN_PEER = "--peer-cert-file=a --peer-key-file=b";
const SHARED_CA = `${OWN_CLIENT} ${OWN_PEER} --trusted-ca-file=c --peer-trusted-ca-file=c`;

function openWithDefaults(line: string) {
  return openMachine(applyDefaults(readJoin(line), { name: "a", address: "10.0.0.7", tlsFolder: "/tls" }));
}

test.for([
  ["--allow-less-protection -- etcd", { allowsLess: true }],
  [`-- etcd ${OWN_CLIENT} --client-cert-auth`, { client: "tls" }],
  [`-- etcd ${OWN_CLIENT} --trusted-ca-file=c`, { client: "own-ca" }],
  [`-- etcd ${OWN_PEER} --peer-trusted-ca-file=c`, { peer: "own-ca" }],
  ["-- etcd --peer-auto-tls --peer-trusted-ca-file=c", { peer: "tls" }],
  ["-- etcd --listen-client-http-urls=http://0.0.0.0:1", { client: "plain" }],
  [
    "-- etcd --listen-client-urls=http://127.0.0.1:1,https://0.0.0.0:2",
    { client: "plain", remote: { peer: "derived", client: "derived" } },
  ],
] as const)("`quorate join %s` reports the protection %j", ([line, expected]) => {
  expect(openWithDefaults(line).protection).toEqual({ peer: "derived", client: "derived", ...expected });
});

test.for([
  [OWN_CLIENT, "accepts clients without a certificate"],
  [SHARED_CA, "trusts the same CA"],
  [`${SHARED_CA} --peer-crl-file=d`, undefined],
  ["--client-crl-file=d", "of your own"],
  ["--listen-client-http-urls=https://0.0.0.0:1", "ignores it for gRPC"],
] as const)("with `etcd %s`, the reason why --revoked has no effect is: %s", ([flags, reason]) => {
  const findGap = (line: string) => openWithDefaults(line).member.findRevocationGap(undefined)?.problem;
  expect(findGap(`--revoked=a -- etcd ${flags}`) ?? "no gap").toContain(reason ?? "no gap");
  expect(findGap(`-- etcd ${flags}`)).toBeUndefined();
});
