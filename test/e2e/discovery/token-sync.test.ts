/** A cluster with mutual TLS on both ports and with users, which the service cannot see, keeps true records through `token sync`. */
import { Resolver } from "node:dns/promises";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, type Member, READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

test.for(selectPrograms("etcd 3.7", "etcd 3.5", "etcd 3.6", "etcd 3.4"))(
  "with %s, token sync follows a stranger, replaced founders, a stopped member and a restore elsewhere",
  { timeout: 400_000 },
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const authority = await makeAuthority(lab);
    const { ca } = authority;
    const own = await authority.issue("member", ["IP:127.0.0.1"]);
    const root = await authority.issue("root", ["DNS:root"]);
    const reader = await authority.issue("reader", ["DNS:reader"]);
    const tls = ["", "peer-"].flatMap((side) => [
      `--${side}cert-file=${own.cert}`,
      `--${side}key-file=${own.key}`,
      `--${side}trusted-ca-file=${ca}`,
      `--${side}client-cert-auth`,
    ]);
    const start = (name: string, flags: readonly string[], place: object = {}): Promise<Member> =>
      startMember(lab, etcd, {
        name,
        scheme: "https",
        ...place,
        flags: [...tls, "--bcrypt-cost=4", "--strict-reconfig-check=false", ...flags],
      });
    const ctl = ({ clientUrl }: Member, ...args: string[]): Promise<string> =>
      etcdctl(
        lab,
        etcd,
        [clientUrl],
        "3",
        `--cacert=${ca}`,
        `--cert=${root.cert}`,
        `--key=${root.key}`,
        ...args,
      );
    const waitForLeader = (member: Member) =>
      eventually("a read succeeds", async () => observe(await ctl(member, "get", "a")));

    const service = await Quorate.start(lab, { flags: ["--follow=127.0.0.0/8"] });
    const server = `--server=${service.url}`;
    const created = await lab.ok(QUORATE, ["new", server, "--owner-key", "--owner-key-file=owner.key"]);
    const url = /^http.*/m.exec(created)?.[0] ?? "";
    const discovery = isVersionAtLeast(etcd.version, "3.6")
      ? [`--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${service.url}`]
      : [`--discovery=${url}`];
    const [m1, m2, m3] = await Promise.all([
      start("m1", discovery),
      start("m2", discovery),
      start("m3", discovery),
    ]);
    await waitUntilReady([m1, m2, m3]);
    for (const command of [
      "user add root:root",
      "user grant-role root root",
      "user add reader:secret",
      "auth enable",
    ])
      await ctl(m1, ...command.split(" "));

    const client = new DiscoveryClient(service.url);
    const resolver = new Resolver();
    resolver.setServers([service.dns]);
    const name = `_etcd-client-ssl._tcp.${await client.domain(url)}`;
    const expectRecords = async (...members: Member[]): Promise<void> => {
      const ports = (await resolver.resolveSrv(name)).map(({ port }) => port);
      expect(new Set(ports)).toEqual(new Set(members.map(({ clientPort }) => clientPort)));
    };
    // These are the settings of a timer, whose only endpoint will soon belong to a stranger.
    const env = {
      QUORATE_DISCOVERY: url,
      QUORATE_SERVER: service.url,
      QUORATE_ACCESS_KEY_FILE: "owner.key",
      ETCDCTL_ENDPOINTS: `127.0.0.1:${m1.clientPort}`,
      ETCDCTL_CACERT: ca,
      ETCDCTL_CERT: reader.cert,
      ETCDCTL_KEY: reader.key,
      ETCDCTL_COMMAND_TIMEOUT: "20s",
    };
    const sync = (...flags: string[]) => lab.ok(QUORATE, ["token", "sync", ...flags], { env });
    const trySync = (...flags: string[]) => lab.run(QUORATE, ["token", "sync", ...flags], { env });

    expect(await trySync("--user=reader:wrong")).toMatchObject({
      code: 1,
      output: expect.stringContaining("reject these credentials"),
    });
    expect(await sync("--user=reader:secret")).toContain(`Client record added: ${m2.clientUrl}`);
    await expectRecords(m1, m2, m3);
    const healthy = { role: "member", condition: "answers", version: etcd.version };
    expect((await client.status(url)).observed).toMatchObject({
      state: "healthy",
      source: "sync",
      members: [healthy, healthy, healthy],
    });

    await m1.program.stop();
    const stranger = await start("stranger", [`--initial-cluster=stranger=${m1.peerUrl}`], {
      clientPort: m1.clientPort,
      peerPort: m1.peerPort,
    });
    await waitUntilReady([stranger]);
    await waitForLeader(m2);
    expect(await sync()).toContain("Member m1: stranger");
    await expectRecords(m2, m3);

    const timer = lab.start("sync", QUORATE, ["token", "sync", "--every=1s"], { env });
    const replace = async (old: Member, newName: string, stays: Member): Promise<Member> => {
      await old.program.stop();
      await waitForLeader(stays);
      const id =
        new RegExp(`^(\\w+), started, ${old.name},`, "m").exec(await ctl(stays, "member", "list"))?.[1] ?? "";
      await ctl(stays, "member", "remove", id);
      const peerPort = await getFreePort();
      const added = await ctl(stays, "member", "add", newName, `--peer-urls=https://127.0.0.1:${peerPort}`);
      const list = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(added)?.[1] ?? "";
      const member = await start(newName, ["--initial-cluster-state=existing", `--initial-cluster=${list}`], {
        peerPort,
      });
      await member.program.waitForOutput(READY);
      await timer.waitForOutput(new RegExp(`Member ${newName}: answers`));
      return member;
    };
    const m4 = await replace(m1, "m4", m2);
    const m5 = await replace(m2, "m5", m4);
    const m6 = await replace(m3, "m6", m4);
    await timer.stop();
    await expectRecords(m4, m5, m6);

    // A single run waits until the silence can no longer be a restart.
    await m5.program.stop();
    await waitForLeader(m4);
    const patient = lab.start("sync", QUORATE, ["token", "sync"], { env });
    await patient.waitForOutput(/may be a restart/);
    const back = await start("m5", [], { clientPort: m5.clientPort, peerPort: m5.peerPort });
    expect((await patient.waitForExit()).code).toBe(0);
    expect(patient.output).not.toContain("removed");
    await back.program.stop();
    await waitForLeader(m4);
    const output = await sync();
    expect(output).toContain(`Member m5: down\nClient record removed: ${m5.clientUrl}\n`);
    await expectRecords(m4, m6);

    await ctl(m4, "snapshot", "save", "backup.db");
    const peerPort = await getFreePort();
    const peerUrl = `https://127.0.0.1:${peerPort}`;
    const utl = findProgram("etcdutl", [dirname(etcd.etcd)]);
    const dataDir = join(lab.dir, "restored");
    await lab.ok(utl.type === "found" ? utl.value : etcd.etcdctl, [
      "snapshot",
      "restore",
      "backup.db",
      "--name=r1",
      `--data-dir=${dataDir}`,
      `--initial-cluster=r1=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
    ]);
    const restored = await start("r1", [], { peerPort, dataDir });
    await waitUntilReady([restored]);
    // While the old cluster answers, the token stays with it.
    await sync(`--endpoints=${restored.clientUrl}`);
    await expectRecords(m4, m6);
    expect(await sync("--switch-cluster", `--endpoints=${restored.clientUrl}`)).toContain(
      "now stands for cluster",
    );
    await expectRecords(restored);
    expect(await sync()).toMatch(new RegExp(`^The client records lead to ${restored.clientUrl}$`, "m"));
  },
);
