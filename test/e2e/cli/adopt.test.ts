/** A signed token adopts a real cluster, and follows it until no founder is left. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { readCluster } from "#agent/member/read-cluster.ts";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { keepReporting } from "#agent/upkeep/keep-reporting.ts";
import { createTokenService } from "#discovery-api/client/http/token-service.ts";
import { readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { etcd34, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, READY, startMember, startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";
import { getStoreFlags } from "#test/support/test-store.ts";
import { startFakeSecondary } from "#test/unit/discovery/support/notified-secondary.ts";
import { getTokenDomain } from "#test/unit/discovery/support/token-label.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));
const KEY = "k".repeat(32);

/** Runs `quorate adopt`. Returns the join URL, which must be its only standard output. */
async function adopt(lab: Lab, flags: readonly string[], env = {}): Promise<string> {
  const joinUrl = await lab.ok("sh", ["-c", '"$@" 2> adopt.log', "sh", QUORATE, "adopt", ...flags], { env });
  expect(joinUrl).toMatch(/^quorate(?:\+http)?:\/\/[0-9a-f]{64}@\S+$/);
  return joinUrl;
}

/** Runs a member's reporter, twenty times faster than usual. */
function startReporter(lab: Lab, joinUrl: string, clientUrl: string) {
  const { url, key } = readJoinUrl(joinUrl);
  const token = new SignedToken(
    createTokenService(url, NO_TLS),
    must(key, () => "not signed"),
  );
  const member = new MemberConnection(clientUrl, {});
  const stop = new AbortController();
  const lines: string[] = [];
  const memory = openReportMemory(token.key.token);
  const running = keepReporting(
    { token, readCluster: () => readCluster(member), memory, date: Date.now },
    (ms) => sleep(ms / 20, undefined, { signal: stop.signal }),
    createLogger("info", (line) => lines.push(line)),
  ).catch((error: unknown) => lines.push(String(error)));
  lab.onClose(async () => {
    stop.abort();
    member.close();
    await running;
  });
  const logs = (text: string) =>
    eventually(`the reporter logs "${text}"`, () =>
      Promise.resolve(observe(lines).find((line) => line.includes(text))),
    );
  return { logs, memory };
}

test.concurrent.for(selectPrograms("etcd 3.7", "etcd 3.5", "etcd 3.4", "quorate node"))(
  "%s shows its members to a user without any role, but not without a quorum",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const [service, { clientUrl }] = await Promise.all([
      sharedService(lab),
      startSingleMember(lab, etcd, "a"),
    ]);
    const ctl = (line: string) => etcdctl(lab, etcd, [clientUrl], "3", ...line.split(" "));
    for (const line of ["user add root:r", "user add nobody:n", "user grant-role root root", "auth enable"])
      await ctl(line);
    const url = await adopt(lab, ["--server", service.url], {
      ETCDCTL_ENDPOINTS: clientUrl,
      ETCDCTL_USER: "nobody:n",
    });
    expect(await service.status(url)).toMatchObject({ size: 1, members: [{ name: "a" }] });
    expect(JSON.parse(await ctl("--user=root:r get --prefix / -w json"))).toMatchObject({
      header: { revision: 1 },
    });

    const member = new MemberConnection(clientUrl, { user: { name: "nobody", password: "n" } });
    lab.onClose(() => member.close());
    expect(await readCluster(member)).toMatchObject({ isLeader: true });
    await ctl("--user=root:r member add b --peer-urls=http://127.0.0.1:1");
    await expect(readCluster(member)).rejects.toMatchObject({ code: "cluster_unavailable" });
  },
);

test("DNS follows a full replacement after all keys are deleted, and a lost token comes back", async (context) => {
  const [lab, [etcd, dig]] = openLab(context, requireBoth(etcd34, findProgram("dig")));
  const secondary = await startFakeSecondary(lab);
  const keyFile = join(lab.dir, "new.key");
  writeFileSync(keyFile, `team ${KEY}\n`, { mode: 0o600 });
  const flags = ["--dns-allow-domain=example.test", `--dns-secondary=${secondary.address}`];
  const service = await Quorate.start(lab, { flags });
  const lookUp = (...query: string[]) =>
    lab.ok(dig, ["+short", "@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), ...query]);
  const resolves = (name: string, address: string) =>
    eventually(
      `${name} is "${address}"`,
      async () => observe(await lookUp(`${name}.example.test`)) === address || undefined,
    );
  const serial = async () => Number((await lookUp("example.test", "SOA")).split(" ")[2]);

  const founder = await startMember(lab, etcd, {
    name: "old",
    flags: ["--discovery", await service.newToken("size=1"), "--strict-reconfig-check=false"],
  });
  await founder.program.waitForOutput(READY);
  const url = await adopt(lab, [
    "--server",
    service.url,
    "--endpoints",
    founder.clientUrl,
    "--domain=example.test",
  ]);
  expect(await lab.ok("cat", ["adopt.log"])).toMatch(/cannot reach old at [^#]*quorate join[^#]*$/);
  const founderId = (await service.status(url)).members[0]?.id ?? "";
  const first = startReporter(lab, url, founder.clientUrl);
  await etcdctl(lab, etcd, [founder.clientUrl], "3", "del", "--prefix", "/");
  await resolves("old", "127.0.0.1");
  const before = { serial: await serial(), notifications: secondary.notifications };

  const peerPort = await getFreePort();
  const peerUrl = `http://127.0.0.2:${peerPort}`;
  await etcdctl(lab, etcd, [founder.clientUrl], "3", "member", "add", "new", `--peer-urls=${peerUrl}`);
  const member = await startMember(lab, etcd, {
    name: "new",
    host: "127.0.0.2",
    peerPort,
    flags: [
      `--initial-cluster=old=${founder.peerUrl},new=${peerUrl}`,
      "--initial-cluster-state=existing",
      "--strict-reconfig-check=false",
    ],
  });
  await member.program.waitForOutput(READY);
  const second = startReporter(lab, url, member.clientUrl);
  await resolves("new", "127.0.0.2");
  await etcdctl(lab, etcd, [member.clientUrl], "3", "member", "remove", founderId);
  await resolves("old", "");
  await eventually("the secondary is notified", async () =>
    (await serial()) > before.serial && secondary.notifications > before.notifications ? true : undefined,
  );
  await first.logs("cannot read the members");
  const bare = readJoinUrl(url).url;
  expect(await lab.ok(QUORATE, ["resize", "3"], { env: { QUORATE_JOIN_URL: url } })).toContain(
    "start 2 more",
  );
  expect(await lookUp("_etcd-client._tcp.example.test", "SRV")).toBe(
    `0 1 ${member.clientPort} new.example.test.`,
  );
  // A token that owns a domain keeps its name in the zone, which `?domain` does not print.
  const inZone = getTokenDomain(new URL(bare).pathname.slice(1));
  expect(await lookUp(`_etcd-server._tcp.${inZone}`, "SRV")).toContain(` ${peerPort} `);

  // The token is lost twice: by a deletion, and with the registry of a service that now needs a key.
  const again = ["adopt", "--join-url", url, "--endpoints", member.clientUrl, "--domain=example.test"];
  await eventually("the reporter has seen the size", () =>
    Promise.resolve(observe(second.memory.report)?.size === 3 || undefined),
  );
  expect(await lab.ok(QUORATE, ["token", "delete", url, "--yes"])).toBe("Token deleted");
  await second.logs("deleted");
  await resolves("new", "");
  expect(await lab.ok(QUORATE, again)).toMatch(/The token follows cluster \w+ \(new\)/);
  await eventually(
    "the size is restored",
    async () => observe(await service.status(url)).size === 3 || undefined,
  );

  flags.push(`--new-key=${keyFile}`, ...getStoreFlags(join(lab.dir, "empty")));
  await service.restart("SIGKILL");
  await second.logs("FILE --domain example.test");
  await lab.ok(QUORATE, [...again, "--access-key-file", keyFile]);
  await resolves("new", "127.0.0.2");
  await eventually(
    "the size is restored",
    async () => observe(await service.status(url)).size === 3 || undefined,
  );
});

test("adopt works over TLS, and moves its token to a restored cluster only with --yes", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const authority = await makeAuthority(lab);
  const { ca } = authority;
  const { cert, key } = await authority.issue("all", ["IP:127.0.0.1"]);
  const service = await Quorate.start(lab, { tls: { cert, key, ca } });
  const env = { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key };
  const founder = await startMember(lab, etcd, {
    name: "old",
    scheme: "https",
    flags: [
      `--cert-file=${cert}`,
      `--key-file=${key}`,
      `--trusted-ca-file=${ca}`,
      "--client-cert-auth",
      "--peer-auto-tls",
    ],
  });
  await founder.program.waitForOutput(READY);
  const trust = `--discovery-cacert=${ca}`;
  const url = await adopt(
    lab,
    ["--server", service.url, trust, `--endpoints=127.0.0.1:${founder.clientPort}`],
    env,
  );
  const report = async (endpoints: string, ...flags: string[]) =>
    (
      await lab.run(QUORATE, ["adopt", "--join-url", url, trust, "--endpoints", endpoints, ...flags], {
        env,
      })
    ).output;

  const snapshot = join(lab.dir, "snapshot.db");
  const dataDir = join(lab.dir, "restored");
  await lab.ok(etcd.etcdctl, ["--endpoints", founder.clientUrl, "snapshot", "save", snapshot], { env });
  await lab.ok(etcd.etcdctl, ["snapshot", "restore", snapshot, "--data-dir", dataDir]);
  const restored = await startMember(lab, etcd, { name: "new", dataDir, flags: [] });
  await restored.program.waitForOutput(READY);
  expect(await report(`${restored.clientUrl},${founder.clientUrl}`, "--yes")).toContain("different clusters");
  expect(await report(restored.clientUrl)).toContain("add --yes");
  expect(await report(restored.clientUrl, "--yes")).toContain("(new), and is for 1 member");
  expect(await report(founder.clientUrl)).toContain("(new), but the endpoints belong to");
});
