/** The flags of `quorate serve` reach the parts that act on them. Those parts have their own tests. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { requestMember } from "#net/client/http-client.ts";
import { type Issued, makeAuthority } from "#test/support/certificates.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { signForUrl } from "#test/support/sign-for-service.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { enableAuth } from "#test/unit/node/api/v3/support/open.ts";
import { decode, encodeQuery, isTruncated } from "./dns/support/ask.ts";
import { addressesIn, tcp, udp } from "./dns/support/running-server.ts";
import { openWire } from "./http/socket.ts";
import { startFakeSecondary } from "./support/notified-secondary.ts";
import { report } from "./support/signed-messages.ts";
import { readConsole, startService, startStore, writeSecretFile } from "./support/start-service.ts";
import { V3TestClient } from "./v3/client.ts";

const MEMBER = "member=a=http://10.0.0.1:2380";
const ZONE = "discovery.internal";
const SOA_QUERY = encodeQuery(ZONE, "SOA");

const readText = async (url: string): Promise<string> => (await fetch(url)).text();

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

test("--admin-key opens the admin API to the keys in its file, and to no others", async () => {
  const key = "other-secret-0123456789";
  const { url, admin } = await startService([`--admin-key=${writeSecretFile(`other ${key}`)}`]);
  await expect(admin.list()).rejects.toThrow("key");
  expect(await new DiscoveryClient(url, { key }).list()).toEqual([]);
});

test("the service answers at --listen-http and --listen-dns", async () => {
  const url = `http://127.0.0.1:${await getFreePort()}`;
  const port = await getFreePort();
  await startService([`--listen-http=${url}`, `--listen-dns=127.0.0.1:${port}`]);
  expect(await readText(`${url}/health`)).toBe("OK");
  expect(decode(await udp({ host: "127.0.0.1", port }).ask(SOA_QUERY)).answers).toHaveLength(1);
});

test("/new rejects a token beyond --max-size or --max-permanent-tokens", async () => {
  const { url } = await startService(["--max-size=5", "--max-permanent-tokens=1"]);
  expect((await fetch(`${url}/new?size=5`)).status).toBe(200);
  expect(await readText(`${url}/new?size=6`)).toContain("from 1 to 5");
  expect((await fetch(`${url}/new?${MEMBER}`)).status).toBe(200);
  expect(await readText(`${url}/new?${MEMBER}`)).toContain("holds 1 of the 1");
});

test("--rate-limit counts each client behind --trust-proxy by itself", async () => {
  stopClock("Date");
  const { url } = await startService(["--rate-limit=1", "--trust-proxy=127.0.0.1"]);
  const createFrom = async (address: string) =>
    (await fetch(`${url}/new`, { headers: { "X-Forwarded-For": address } })).status;
  expect(await Promise.all(Array.from({ length: 20 }, () => createFrom("192.0.2.1")))).toContain(429);
  expect(await createFrom("198.51.100.1")).toBe(200);
  vi.advanceTimersByTime(1000);
  expect([await createFrom("192.0.2.1"), await createFrom("192.0.2.1")]).toEqual([200, 429]);
});

test("an idle long poll ends after --wait-timeout", async () => {
  const { url, admin } = await startService(["--wait-timeout=2s"]);
  const { pathname, port } = new URL((await admin.create({ size: 1 })).url);
  const poll = await openWire(Number(port));
  stopClock("setTimeout", "clearTimeout");
  poll.write(`GET ${pathname}?wait=true&recursive=true HTTP/1.1\r\nHost: q\r\n\r\n`);
  await poll.waitFor(/200 OK/);
  const countPollsAfter = async (ms: number) => {
    vi.advanceTimersByTime(ms);
    // fetch would keep a stopped timer, which outlives this test.
    const { body } = await requestMember(url, { method: "GET", path: "/metrics" }, { timeoutMs: 30_000 });
    return /^quorate_long_polls_open (\d+)/m.exec(body)?.[1];
  };
  expect([await countPollsAfter(1999), await countPollsAfter(1)]).toEqual(["1", "0"]);
  await poll.waitFor(/\r\n0\r\n\r\n$/);
});

test("--private-metrics hides /metrics from a client behind a proxy", async () => {
  const readStatus = async (...flags: string[]) => {
    const { url } = await startService(flags);
    return (await fetch(`${url}/metrics`, { headers: { "X-Forwarded-For": "192.0.2.1" } })).status;
  };
  expect([await readStatus(), await readStatus("--private-metrics")]).toEqual([200, 401]);
});

test("--allow-custom-tokens=false rejects custom tokens over HTTP and gRPC", async () => {
  const { url } = await startService(["--allow-custom-tokens=false"]);
  const response = await fetch(`${url}/v2/keys/discovery/mine/_config/size?value=3`, { method: "PUT" });
  expect(await response.text()).toContain("custom tokens are disabled");
  const put = new V3TestClient(url).put("/_etcd/registry/mine/_config/size", "3");
  await expect(put).rejects.toThrow("custom tokens are disabled");
});

test("a signed token lasts for --cluster-ttl after its last report", async () => {
  stopClock("Date");
  const { url, admin } = await startService(["--cluster-ttl=48h"]);
  const key = new TokenKey();
  const body = JSON.stringify(await signForUrl(url, key, report(Date.now(), 1)));
  await fetch(`${url}/${key.token}?signed`, { method: "POST", body });
  const token = await admin.show(`${url}/${key.token}`);
  expect(Date.parse(token.expires_at ?? "") - Date.parse(token.created_at)).toBe(48 * 3_600_000);
});

test("the zone has --contact and --dns-caa, and security.txt has the contact too", async () => {
  const { url, resolver } = await startService(["--contact=ops@example.com", "--dns-caa=ca.test"]);
  expect(await readText(`${url}/.well-known/security.txt`)).toContain("mailto:ops@example.com");
  expect(await resolver.resolveSoa(ZONE)).toMatchObject({ hostmaster: "ops.example.com" });
  expect(await resolver.resolveCaa(ZONE)).toMatchObject([{ issue: "ca.test" }]);
});

test("--dns-allow-domain is served with --dns-name-server and --dns-name-server-address, which no token can claim", async () => {
  const { url, resolver } = await startService([
    "--dns-allow-domain=example.com",
    "--dns-name-server=a.ns.example.com",
    "--dns-name-server-address=192.0.2.53",
  ]);
  expect((await fetch(`${url}/new?domain=db.example.com&${MEMBER}`)).status).toBe(200);
  expect(await readText(`${url}/new?domain=ns.example.com&${MEMBER}`)).toContain("name server");
  expect(await resolver.resolve4("a.db.example.com")).toEqual(["10.0.0.1"]);
  expect(await resolver.resolveNs("example.com")).toEqual(["a.ns.example.com"]);
  expect(await resolver.resolve4("a.ns.example.com")).toEqual(["192.0.2.53"]);
});

test("only --dns-allow-transfer and --dns-secondary may transfer a zone, and a secondary is notified", async (context) => {
  const [lab] = openLab(context, nothing);
  const secondary = await startFakeSecondary(lab);
  const canTransfer = async (flag: string) => {
    const client = await tcp((await startService([flag])).dns);
    return addressesIn(await client.ask(encodeQuery(ZONE, "AXFR"))).length > 0;
  };
  expect(await canTransfer("--dns-allow-transfer=192.0.2.0/24")).toBe(false);
  expect(await canTransfer("--dns-allow-transfer=127.0.0.1")).toBe(true);
  expect(await canTransfer(`--dns-secondary=${secondary.address}`)).toBe(true);
  await expect.poll(() => secondary.notifications).toBeGreaterThan(0);
});

test("front ends with --store=etcd share their tokens if they have the same --store-endpoints", async () => {
  const { flags } = await startStore();
  const [first, second] = [await startService(flags), await startService(flags)];
  const other = await startService((await startStore()).flags);
  const { pathname } = new URL(await readText(`${first.url}/new`));
  expect((await fetch(second.url + pathname)).status).toBe(200);
  expect((await fetch(other.url + pathname)).status).toBe(404);
});

test("--public-url, --token-ttl, --dns-zone and --dns-client-port apply to a new token", async () => {
  const flags = [
    "--public-url=https://d.test",
    "--token-ttl=2h",
    "--dns-zone=z.test",
    "--dns-client-port=4001",
  ];
  const { url, admin, resolver } = await startService(flags);
  const token = await admin.show((await admin.create({ size: 1 })).url);
  expect(token).toMatchObject({ url: `https://d.test/${token.token}`, client_port: 4001 });
  expect(token.domain).toMatch(/\.z\.test$/);
  expect(Date.parse(token.expires_at ?? "") - Date.parse(token.created_at)).toBe(2 * 3_600_000);
  await fetch(`${url}/${token.token}/a1?value=a=http://10.0.0.1:2380`, { method: "PUT" });
  expect(await resolver.resolveSrv(`_etcd-client._tcp.${token.domain}`)).toMatchObject([{ port: 4001 }]);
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

test("the service logs in as --store-user with --store-password or --store-password-file, and writes below --store-prefix", async () => {
  const store = await startStore();
  await enableAuth(store.api);
  const start = (...flags: string[]) => startService([...store.flags, "--store-user=alice", ...flags]);
  await expect(start("--store-password=wrong")).rejects.toThrow("check --store-user alice and its password");
  await expect(start("--store-password=a", "--store-prefix=b")).rejects.toThrow("--prefix readwrite b/");
  const { url } = await start(`--store-password-file=${writeSecretFile("a")}`, "--store-prefix=a");
  expect((await fetch(`${url}/new`)).status).toBe(200);
});

test("the service verifies its store with --store-cacert, and presents --store-cert with --store-key", async () => {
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
});

test("HTTPS uses --cert-file and --key-file, and --client-cert-auth follows --trusted-ca-file and --client-crl-file", async () => {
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
  await expect(create(makeAuthority().issue("foreign"))).rejects.toMatchObject({ code: "unreachable" });
  await expect(create(revoked)).rejects.toMatchObject({ code: "unreachable" });
  expect(await readConsole(url)).toContain("Valid until");
});
