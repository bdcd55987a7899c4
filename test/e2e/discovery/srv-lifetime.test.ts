/**
 * Members that boot with `--discovery-srv` keep the service's host names as their peer URLs. These tests show with real
 * etcd that the names last, and that doctor's advice repairs a cluster that has lost them all the same.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { type Member, PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { containing, runDoctor } from "../cli/doctor/examine.ts";

const ADDRESSES = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
const VALUES = ADDRESSES.map((address, at) => `infra${at}=http://${address}:2380`);
const ENDPOINT = "http://10.0.1.10:2379";

/** Opens a namespace whose resolver is the service. */
async function openSite(context: TestContext, ttl: string) {
  const [lab, [, etcd]] = openLab(context, requireBoth(namespaces, etcd35));
  const place = await openNamespace(lab, { addresses: ADDRESSES, nameserver: "127.0.0.1" });
  const keyFile = join(lab.dir, "admin.key");
  writeFileSync(keyFile, `admin ${"5f1c9e02b7a4d863".repeat(3)}\n`, { mode: 0o600 });
  const flags = ["--token-ttl", ttl, "--cluster-ttl", ttl, "--gc-interval=200ms", "--admin-key", keyFile];
  const service = await Quorate.start(lab, { place, flags, port: 8087, dns: "127.0.0.1:53" });
  let members: readonly Member[] = [];
  const stopAll = () => Promise.all(members.map(({ program }) => program.stop("SIGKILL")));
  return {
    lab,
    place,
    service,
    keyFile,
    /** Starts the members, or restarts them with the same command line. */
    startAll: async (domain: string): Promise<readonly Member[]> => {
      await stopAll();
      const options = { place, clientPort: 2379, peerPort: 2380, flags: ["--discovery-srv", domain] };
      members = await Promise.all(
        ADDRESSES.map((host, at) => startMember(lab, etcd, { name: `infra${at}`, host, ...options })),
      );
      return members;
    },
    etcdctl: (...args: readonly string[]): Promise<string> =>
      lab.ok(etcd.etcdctl, ["--endpoints", ENDPOINT, ...PATIENT[3], ...args], { place }),
    /** Runs doctor with the first member's command line. */
    examineMember: (domain: string) =>
      runDoctor(
        lab,
        [
          "--",
          etcd.etcd,
          "--name=infra0",
          `--discovery-srv=${domain}`,
          `--data-dir=${join(lab.dir, "infra0-2380")}`,
          "--listen-peer-urls=http://10.0.1.10:2380",
          "--initial-advertise-peer-urls=http://10.0.1.10:2380",
          `--listen-client-urls=${ENDPOINT}`,
          `--advertise-client-urls=${ENDPOINT}`,
        ],
        { place },
      ),
  };
}

const createDnsToken = (service: Quorate): Promise<string> =>
  service.newToken(`size=3&${VALUES.map((value) => `member=${value}`).join("&")}`);

test("a cluster that booted from DNS restarts after other tokens have expired", async (context) => {
  const { service, startAll, etcdctl } = await openSite(context, "2s");
  const domain = await service.fetchDomain(await createDnsToken(service));
  const younger = await service.newToken();
  await waitUntilReady(await startAll(domain));
  await etcdctl("put", "greeting", "hello");

  await service.program.waitForOutput(/deleted expired tokens/);
  expect(await service.curl(younger)).toContain("Key not found");
  await service.restart("SIGKILL");
  await waitUntilReady(await startAll(domain));
  expect(await etcdctl("get", "--print-value-only", "greeting")).toBe("hello");
});

test("doctor warns a member that boots from the records of a token that expires", async (context) => {
  const { service, examineMember } = await openSite(context, "1h");
  const expiring = await service.newToken();
  const register = (at: number) =>
    service.curl("--fail-with-body", "-XPUT", "-d", `value=${VALUES[at]}`, `${expiring}/${at + 1}`);
  await register(0);
  expect(await examineMember(await service.fetchDomain(expiring))).toMatchObject({
    token_incomplete: containing("is still waiting for members (1 of 3 registered)"),
  });
  for (const at of [1, 2]) await register(at);
  expect(await examineMember(await service.fetchDomain(expiring))).toMatchObject({
    names_expire: containing("belongs to a token that expires"),
  });
  expect(await examineMember(await service.fetchDomain(await createDnsToken(service)))).not.toHaveProperty(
    "names_expire",
  );
});

test("after a restore of the service, the advice of `registry copy` and doctor brings newer DNS tokens back", async (context) => {
  const { lab, place, service, keyFile, startAll, etcdctl } = await openSite(context, "1h");
  const [dataDir, backup] = [join(lab.dir, "registry"), join(lab.dir, "backup.db")];
  await lab.ok(QUORATE, ["registry", "backup", "--data-dir", dataDir, backup]);
  const list = VALUES.map((value) => `member=${value}`).join("&");
  const create = (): Promise<string> =>
    service.curl(
      "--fail-with-body",
      "-H",
      `Idempotency-Key: ${"9d41c7e0b2a85f36".repeat(2)}`,
      "-d",
      list,
      "/new",
    );
  const url = await create();
  const domain = await service.fetchDomain(url);
  const keyless = await createDnsToken(service);
  const keylessDomain = await service.fetchDomain(keyless);
  await waitUntilReady(await startAll(domain));
  await etcdctl("put", "greeting", "hello");

  await service.program.stop();
  rmSync(dataDir, { recursive: true });
  const advice = /Idempotency-Key and then PUT \$URL\/members, or .* `quorate token restore`/;
  const copied = await lab.run(QUORATE, ["registry", "copy", "--from", backup, "--to", dataDir]);
  expect(copied.output).toMatch(advice);
  await service.restart("SIGTERM");
  const restarted = await startAll(domain);
  await restarted[0]?.program.waitForOutput(/no such host/);
  for (const target of [url, domain])
    expect((await lab.run(QUORATE, ["doctor", target], { place })).output).toContain(
      `\`quorate docs troubleshoot/repair ${target === url ? "the-token-is-gone" : "the-members-dns-names-are-gone"}\``,
    );
  const repair = await lab.ok(QUORATE, ["docs", "troubleshoot/repair", "the-members-dns-names-are-gone"]);
  expect(repair).toMatch(/Idempotency-Key.*quorate\s+token\s+restore/s);

  expect(await create()).toBe(url);
  await service.curl("--fail-with-body", "-XPUT", "-d", list, `${url}/members`);
  await waitUntilReady(restarted);
  expect(await etcdctl("get", "--print-value-only", "greeting")).toBe("hello");

  const asOperator = ["--server", service.url, "--access-key-file", keyFile];
  await lab.ok(QUORATE, ["token", "restore", keyless, ...VALUES, ...asOperator], { place });
  expect(await service.fetchDomain(keyless)).toBe(keylessDomain);
});

test("doctor names a deleted token as the cause, and its advice brings the cluster back", async (context) => {
  const { lab, place, service, keyFile, startAll, etcdctl, examineMember } = await openSite(context, "1h");
  const url = await createDnsToken(service);
  const domain = await service.fetchDomain(url);
  await waitUntilReady(await startAll(domain));
  await etcdctl("put", "greeting", "hello");

  const deletion = ["token", "delete", url, "--server", service.url, "--access-key-file", keyFile];
  expect(await lab.run(QUORATE, deletion, { place })).toMatchObject({
    code: 2,
    output: containing(`the token of ${domain} is permanent, and was not deleted`),
  });
  expect(await runDoctor(lab, [ENDPOINT], { place })).toEqual({});
  await lab.ok(QUORATE, [...deletion, "--yes"], { place });

  // The members' connections are still open, so the cluster works until they restart.
  const gone = { peer_names_gone: containing(`.${domain}, `) };
  expect(await runDoctor(lab, [ENDPOINT], { place })).toEqual(gone);
  expect(await runDoctor(lab, [domain], { place })).toMatchObject({
    token_unknown: containing("was deleted"),
  });
  const restarted = await startAll(domain);
  await restarted[0]?.program.waitForOutput(/no such host/);
  expect(await examineMember(domain)).toMatchObject(gone);
  expect(await runDoctor(lab, ["--timeout=5s", "http://10.0.1.10:2380"], { place })).toMatchObject(gone);

  const listing = await lab.ok("curl", ["-fsS", "http://10.0.1.10:2380/members"], { place });
  const members = (JSON.parse(listing) as { peerURLs: string[]; clientURLs: string[] }[]).map((member) => ({
    host: new URL(member.peerURLs[0] ?? "").hostname,
    address: new URL(member.clientURLs[0] ?? "").hostname,
  }));
  const hostsFile = join(lab.dir, "hosts");
  const hostsBefore = readFileSync(hostsFile, "utf8");
  writeFileSync(hostsFile, hostsBefore + members.map(({ address, host }) => `${address} ${host}\n`).join(""));
  await waitUntilReady(restarted);
  expect(await etcdctl("get", "--print-value-only", "greeting")).toBe("hello");

  // The guide's second step makes the cluster independent of the names.
  for (const line of (await etcdctl("member", "list")).split("\n")) {
    const [id = "", , , , clientUrl = ""] = line.split(", ");
    await etcdctl("member", "update", id, `--peer-urls=${clientUrl.replace(/2379$/, "2380")}`);
  }
  for (const { address } of members)
    await eventually(`${address} has applied the updates`, async () => {
      const known = observe(await lab.ok("curl", ["-fsS", `http://${address}:2380/members`], { place }));
      return !known.includes(domain) || undefined;
    });
  writeFileSync(hostsFile, hostsBefore);
  await waitUntilReady(await startAll(domain));
  expect(await etcdctl("put", "greeting", "again")).toBe("OK");
});
