/** The operator's commands need only the join URL, and say what else they need if the cluster has its own CA. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#client/signed/join-url.ts";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { awaitBackup } from "#test/e2e/agent/await-backup.ts";
import { awaitHealthy, expectExit } from "#test/e2e/agent/operator.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT_VARIABLES, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { startIsolatedCluster } from "./isolated-cluster.ts";

test("ctl, backup, restore, resize and leave need only the join URL, also with users", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, namespaces));
  const { run, ok } = await startIsolatedCluster(lab, etcd, 3);
  const ctl = (line: string): Promise<string> => ok(`ctl ${line}`, PATIENT_VARIABLES);
  const operator = { operate: (...words: string[]) => run(words.join(" ")) };
  expect(await ok("ctl --command-timeout=1m put greeting hello")).toMatch(/^OK$/m);
  await awaitBackup(join(lab.dir, "backups"), 1);
  expect(await ok("backup list")).toMatch(/^TIME .* MACHINES\n.* infra1,infra2,infra3$/m);
  expect(await ok("backup fetch --backup-from=backups fetched.db")).toContain("saved at fetched.db");
  expect(await ok("restore --time=latest --yes")).toContain("has 3 of 3 members");
  expect(await ctl("put greeting again")).toBe("OK");
  await ctl("user add root --no-password");
  await ctl("auth enable");
  await awaitHealthy(operator);

  expect((await ctl("endpoint health --cluster")).match(/https:\S+ is healthy/g)).toHaveLength(3);
  const follower = /^\S+ (\w+), .*, false, false,/m.exec(await ctl("endpoint status --cluster"))?.[1];
  expect(await ctl(`move-leader ${follower}`)).toContain(`to ${follower}`);
  expect(await ctl("snapshot save saved.db")).toContain("Snapshot saved");
  expect(await ctl(`lock mutex -- ${QUORATE} ctl get greeting`)).toBe("greeting\nagain");
  await ok("ctl snapshot status saved.db", { QUORATE_JOIN_URL: "quorate://damaged" });

  expect(await ok("leave", { ETCD_DATA_DIR: "infra1.etcd" })).toContain("Removed infra1");
  expect(await ok("leave", { ETCD_DATA_DIR: "infra1.etcd" })).toContain("is not a member");
  expect(await ok("resize 1")).toContain("Removed infra3");
  expect(await ctl("member list")).toMatch(/^\w+, started, infra2, .*$/);
});

test("without the discovery service, the commands work on a member, and their advice works elsewhere", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, namespaces));
  const { run, ok, service, joinUrl } = await startIsolatedCluster(lab, etcd, 1);
  await ok("ctl --command-timeout=1m put a b");
  await service.program.stop();

  expectExit(
    await run("ctl get a"),
    1,
    /hint: .*as root on a member, or add --endpoints HOST:2379 .* --secret-file/,
  );
  expect(await ok("ctl get a", { ...PATIENT_VARIABLES, ETCD_DATA_DIR: "infra1.etcd" })).toBe("a\nb");
  writeFileSync(join(lab.dir, "join-url"), joinUrl);
  expect(await ok("ctl --secret-file=join-url --endpoints=10.0.1.1:2379 get a", PATIENT_VARIABLES)).toBe(
    "a\nb",
  );
  expect(await ok("credentials --dir=app")).toMatch(/ETCDCTL_ENDPOINTS is left out.*--machine/);
  expect(await ok("credentials --dir=app --machine=10.0.1.1")).toContain(
    "export ETCDCTL_ENDPOINTS=https://10.0.1.1:2379\n",
  );
  expectExit(await run("leave --name=other"), 1, /--machine/);
  expectExit(await run("leave --name=other --machine=10.0.1.1"), 1, /other is not a member.*infra1/s);
});

test("with the operator's own CA, errors name the flags, and root on a member needs none", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 1, { hasTls: true });
  const [member] = await cluster.found({ name: "infra1" });
  const run = (line: string, env = {}) =>
    lab.run(QUORATE, line.split(" "), {
      env: { ...PATIENT_VARIABLES, QUORATE_JOIN_URL: cluster.joinUrl, ...env },
    });
  const onMember = { ETCD_DATA_DIR: member.dataDir };

  for (const [line, code] of [
    ["ctl put a b", 0],
    ["leave --name=other", 1],
  ] as const) {
    expectExit(await run(line), 1, /set --cacert, --cert and --key/);
    expectExit(await run(line, cluster.credentials), code, /OK|not a member/);
    expectExit(await run(line, onMember), code, /OK|not a member/);
  }
  for (const line of ["status", "backup list", "recover --wait=1ms"])
    expectExit(await run(line), 1, /--peer-cert/);
  expectExit(await run("backup list", onMember), 1, /list no backup.*--backup-to/);
  await eventually(
    "the report tells the protection",
    async () =>
      (await cluster.service.curl(`${toPageUrl(cluster.joinUrl)}?signed`)).match(/"report".*own-ca/) ??
      undefined,
  );
  expectExit(await run("credentials --dir=app"), 1, /has its own certificates/);
  expect(existsSync(join(lab.dir, "app"))).toBe(false);
});

test("ctl uses a plain cluster unless TLS is demanded, and never writes to another cluster at its address", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 1);
  const [member] = await cluster.found({ name: "infra1" });
  const put = (...flags: string[]) =>
    cluster.operate("ctl", "--dial-timeout=30s", "--command-timeout=30s", ...flags, "put", "a", "b");
  expectExit(await put(), 0, /OK/);
  expectExit(await put("--insecure-transport=false"), 1, /no member .* with TLS/);
  expectExit(await cluster.operate("credentials", "--dir=app"), 1, /in plain text/);
  expectExit(
    await cluster.operate("leave", "--name=other", "--user=root:secret"),
    2,
    /would go to any machine/,
  );

  await member.program.stop();
  const flags = [`--initial-cluster=other=${member.peerUrl}`];
  const foreignMember = await startMember(lab, etcd, {
    ...member,
    name: "other",
    dataDir: join(lab.dir, "other"),
    flags,
  });
  await waitUntilReady([foreignMember]);
  expectExit(await put(), 1, /another cluster runs at the reported addresses/);
  expect(await cluster.get(foreignMember, "a")).toBeUndefined();
});
