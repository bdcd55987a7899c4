/** The operator's commands need only the join URL, and say what else they need if the cluster has its own CA. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { STEADY } from "#test/support/lab/cluster.ts";
import { PATIENT_VARIABLES, READY } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { awaitBackup } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

test.for(selectPrograms("etcd 3.5", "quorate node"))(
  "with users, the commands need only the join URL, and their advice works without the service: %s",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const cluster = await Fleet.open(lab, etcd, 3);
    const { service } = cluster;
    cluster.image = { etcdFlags: STEADY, env: cluster.backupEnv };
    const [a, b, c] = await Promise.all([cluster.boot("a"), cluster.boot("b"), cluster.boot("c")]);
    const ctl = (line: string): Promise<string> => cluster.succeed(`ctl ${line}`);
    // This command waits for the cluster to form.
    expectExit(await cluster.operateWith({}, "ctl --command-timeout=1m put greeting hello"), 0, /^OK$/m);
    await awaitBackup(cluster.backups, 1);
    expect(await cluster.succeed("backup list")).toMatch(/^TIME .* MACHINES\n.* a,b,c$/m);
    await cluster.enableAuth(a);
    await cluster.awaitReport([a, b, c]);

    expect((await ctl("endpoint health --cluster")).match(/https:\S+ is healthy/g)).toHaveLength(3);
    const follower = /^\S+ (\w+), .*, false, false,/m.exec(await ctl("endpoint status --cluster"))?.[1];
    expect(await ctl(`move-leader ${follower}`)).toContain(`to ${follower}`);
    expect(await ctl("snapshot save saved.db")).toContain("Snapshot saved");
    expect(await ctl(`lock mutex -- ${QUORATE} ctl get greeting`)).toBe("greeting\nhello");
    const damaged = { QUORATE_JOIN_URL: "quorate://damaged" };
    expect(await cluster.operateWith(damaged, "ctl snapshot status saved.db")).toMatchObject({ code: 0 });

    service.program.kill("SIGSTOP");
    const [, id] = expectExit(
      await cluster.operateWith({ ETCD_DATA_DIR: a.dataDir }, "leave"),
      0,
      /Removed a \((\w+)\)/,
    );
    await a.program.waitForExit();
    await service.program.stop("SIGKILL");
    expect(await cluster.succeed("leave", `--data-dir=${a.dataDir}`)).toContain(`${id} is not a member`);

    const machine = `--machine=${b.address}`;
    expectExit(await cluster.operate("leave --name=c"), 1, /as root on a member, or set --machine/);
    expectExit(await cluster.operate("leave --name=other", machine), 1, /other is not a member.*\bb\b/s);
    expectExit(
      await cluster.operate("leave --name=c --timeout=5s", machine),
      1,
      /not finished after 5s: the cluster has 2 of 3 voting members.*--force/s,
    );
    expectExit(
      await cluster.operateWith({}, "ctl get greeting"),
      1,
      /hint: .*as root on a member, or add --endpoints HOST:2379 .* --secret-file/,
    );
    const onMember = { ...PATIENT_VARIABLES, ETCD_DATA_DIR: b.dataDir };
    expectExit(await cluster.operateWith(onMember, "ctl get greeting"), 0, /^greeting\nhello\n$/);
    writeFileSync(join(lab.dir, "join-url"), cluster.joinUrl);
    expect(await ctl(`--secret-file=join-url --endpoints=${b.address}:2379 get greeting`)).toBe(
      "greeting\nhello",
    );
    expect(await cluster.succeed("credentials --dir=app")).toMatch(
      /ETCDCTL_ENDPOINTS is left out.*--machine/,
    );
    const [, endpoints] = expectExit(
      await cluster.operate("credentials --dir=app", machine),
      0,
      /^export ETCDCTL_ENDPOINTS=(.+)$/m,
    );
    expect(endpoints?.split(",").toSorted()).toEqual([b.clientUrl, c.clientUrl]);

    await service.restart("SIGKILL");
    expect(await cluster.succeed("resize 1")).toContain("Removed c");
    expect(await cluster.listMembers(b)).toMatchObject([{ name: "b" }]);
  },
);

test("with the operator's own CA, errors name the flags, and root on a member needs none", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "own-ca" });
  const [member] = await cluster.found("infra1");
  const run = (line: string, env = {}) => cluster.operateWith({ ...PATIENT_VARIABLES, ...env }, line);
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
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none" });
  const [member] = await cluster.found("infra1");
  const put = (...flags: string[]) => cluster.operate("ctl", ...flags, "put", "a", "b");
  expectExit(await put(), 0, /OK/);
  expectExit(await put("--insecure-transport=false"), 1, /no member .* with TLS/);
  expectExit(await cluster.operate("credentials", "--dir=app"), 1, /in plain text/);
  expectExit(
    await cluster.operate("leave", "--name=other", "--user=root:secret"),
    2,
    /would go to any machine/,
  );

  await member.program.stop();
  await lab
    .start("other", etcd.etcd, [
      "--name=other",
      `--initial-cluster=other=${member.peerUrl}`,
      ...member.listUrlFlags("http"),
    ])
    .waitForOutput(READY);
  expectExit(await put(), 1, /another cluster runs at the reported addresses/);
  expect(await cluster.get(member, "a")).toBeUndefined();
});
