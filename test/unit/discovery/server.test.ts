/** The flags of `quorate serve` reach the parts that act on them. Those parts have their own tests. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { HAS_OPENSSL, type Issued, makeAuthority } from "#test/support/certificates.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { enableAuth } from "#test/unit/node/api/v3/support/open.ts";
import { encodeQuery, isTruncated } from "./dns/support/ask.ts";
import { udp } from "./dns/support/running-server.ts";
import { readConsole, startService, startStore, writeSecretFile } from "./support/start-service.ts";

const MEMBER = "member=a=http://10.0.0.1:2380";
const SOA_QUERY = encodeQuery("discovery.internal", "SOA");

async function readMetric(url: string, name: string): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length));
}

test("--new-key guards creation but is no admin key, and --require-owner-key guards deletion", async () => {
  const key = "team-secret-0123456789";
  const { url } = await startService([`--new-key=${writeSecretFile(`team ${key}`)}`, "--require-owner-key"]);
  expect((await fetch(`${url}/new`)).status).toBe(401);
  const team = new DiscoveryClient(url, { key });
  const token = await team.create({ size: 1 });
  await expect(team.list()).rejects.toThrow("admin key");
  expect((await fetch(token.url, { method: "DELETE" })).status).toBe(401);
  const headers = { Authorization: `Bearer ${token.ownerKey}` };
  expect((await fetch(token.url, { method: "DELETE", headers })).ok).toBe(true);
});

test.for([
  ["--max-size=5", "size=5", "size=6", "from 1 to 5"],
  ["--max-permanent-tokens=1", MEMBER, MEMBER, "holds 1 of the 1"],
  [
    "--dns-allow-domain=example.com --dns-name-server=a.ns.example.com --dns-name-server-address=192.0.2.53",
    `domain=db.example.com&${MEMBER}`,
    `domain=ns.example.com&${MEMBER}`,
    "name server",
  ],
] as const)("with %s, /new accepts %s and then rejects %s", async ([flags, first, second, reason]) => {
  const { url } = await startService(flags.split(" "));
  expect((await fetch(`${url}/new?${first}`)).status).toBe(200);
  expect(await (await fetch(`${url}/new?${second}`)).text()).toContain(reason);
});

test("--public-url, --token-ttl, --dns-zone and --dns-client-port apply to a new token", async () => {
  const flags = [
    "--public-url=https://d.test",
    "--token-ttl=2h",
    "--dns-zone=z.test",
    "--dns-client-port=4001",
  ];
  const { admin } = await startService(flags);
  const token = await admin.show((await admin.create({ size: 1 })).url);
  expect(token).toMatchObject({ url: `https://d.test/${token.token}`, client_port: 4001 });
  expect(token.domain).toMatch(/\.z\.test$/);
  expect(Date.parse(token.expires_at ?? "") - Date.parse(token.created_at)).toBe(2 * 3_600_000);
});

test("--dns-rate-limit truncates the UDP replies beyond it, and /metrics counts them", async () => {
  stopClock("Date");
  const { url, dns } = await startService(["--dns-rate-limit=2"]);
  const client = udp(dns);
  for (const expected of [false, false, true])
    expect(isTruncated(await client.ask(SOA_QUERY))).toBe(expected);
  expect(await readMetric(url, 'quorate_dns_limited_total{action="truncated"}')).toBe(1);
});

test("--client-limit closes a connection beyond it", async () => {
  const { url, admin } = await startService(["--client-limit=1"]);
  const first = connect(Number(new URL(url).port), "127.0.0.1");
  onTestFinished(() => void first.destroy());
  first.write("GET /version HTTP/1.1\r\nHost: q\r\n\r\n");
  expect(String(await once(first, "data"))).toContain("200 OK");
  await expect(admin.list()).rejects.toMatchObject({ code: "unreachable" });
});

test("--storage-limit and --memory-limit set the budgets, and an HTTP connection is charged", async () => {
  const { url, admin } = await startService(["--storage-limit=8", "--memory-limit=256"]);
  expect((await admin.showStorage()).limit_bytes).toBe(8 * 2 ** 20);
  expect(await readMetric(url, 'quorate_memory_bytes{of="budget"}')).toBe(32 * 2 ** 20);
  expect(await readMetric(url, 'quorate_memory_bytes{of="used"}')).toBeGreaterThan(0);
});

test("the console counts a wrong key among the rejected requests", async () => {
  const { url } = await startService([]);
  await expect(new DiscoveryClient(url, { key: "wrong-secret-0123456789" }).list()).rejects.toThrow("key");
  expect(await readConsole(url)).toContain("Rejected requests</a> <b>1<");
});

test("the console checks the delegation of a public zone, and the other front ends of an etcd store", async () => {
  const { url } = await startService([...(await startStore()).flags, "--public=z.test"], {
    diagnoseZone: (zone) => Promise.resolve({ seen: `diagnosed ${JSON.stringify(zone)}`, findings: [] }),
  });
  expect(await readConsole(url)).toContain("No other front end has announced itself");
  expect(await readConsole(url)).toMatch(/diagnosed \S*z\.test/);
  expect(await readMetric(url, "quorate_store_up")).toBe(1);
});

test("the service logs in as --store-user, who must be allowed to write --store-prefix", async () => {
  const store = await startStore();
  await enableAuth(store.api);
  const start = (...flags: string[]) => startService([...store.flags, "--store-user=alice", ...flags]);
  await expect(start("--store-password=wrong")).rejects.toThrow("check --store-user alice and its password");
  await expect(start("--store-password=a", "--store-prefix=b")).rejects.toThrow("--prefix readwrite b/");
  const { url } = await start(`--store-password-file=${writeSecretFile("a")}`, "--store-prefix=a");
  expect((await fetch(`${url}/new`)).status).toBe(200);
});

test.skipIf(!HAS_OPENSSL)(
  "the service verifies its store with --store-cacert, and presents --store-cert",
  async () => {
    const { caFile, issue } = makeAuthority();
    const { certFile, keyFile } = issue("both");
    const storePort = Number(new URL((await startStore()).url).port);
    const files = { ca: readFileSync(caFile), cert: readFileSync(certFile), key: readFileSync(keyFile) };
    const proxy = createServer({ ...files, requestCert: true, ALPNProtocols: ["h2"] }, (socket) => {
      pipeline(socket, connect({ host: "127.0.0.1", port: storePort, noDelay: true }), socket, () => {});
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void proxy.close());
    const endpoint = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const flags = [
      "--store=etcd",
      `--store-endpoints=${endpoint}`,
      `--store-cert=${certFile}`,
      `--store-key=${keyFile}`,
      `--store-cacert=${caFile}`,
    ];
    const { url } = await startService(flags);
    expect((await fetch(`${url}/new`)).status).toBe(200);
  },
);

test.skipIf(!HAS_OPENSSL)(
  "--client-crl-file locks out a revoked client, and the console shows --cert-file",
  async () => {
    const { caFile, issue, revoke } = makeAuthority();
    const [valid, revoked] = [issue("valid"), issue("revoked")];
    const { url, urls } = await startService([
      "--listen-http=http://127.0.0.1:0,https://127.0.0.1:0",
      `--cert-file=${valid.certFile}`,
      `--key-file=${valid.keyFile}`,
      "--client-cert-auth",
      `--trusted-ca-file=${caFile}`,
      `--client-crl-file=${revoke(revoked).pem}`,
    ]);
    const create = (files: Issued) =>
      new DiscoveryClient(urls[1] ?? "", { tls: { caFile, ...files } }).create({ size: 1 });
    expect((await create(valid)).url).toMatch(/^https:/);
    await expect(create(revoked)).rejects.toMatchObject({ code: "unreachable" });
    expect(await readConsole(url)).toContain("Valid until");
  },
);
