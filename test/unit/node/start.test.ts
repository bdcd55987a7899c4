/** Starts whole members from their flags, and checks as a client that each flag takes effect. */
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:http2";
import { hostname } from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { GrpcClient, type GrpcClientOptions } from "#etcd-api/client/grpc-client.ts";
import { Auth, Cluster, KV, Lease } from "#etcd-api/proto/gen/rpc_pb.ts";
import { createLogger } from "#lib/log/logger.ts";
import { type MemberRequest, requestMember } from "#net/client/http-client.ts";
import { revoke } from "#net/pki/authority.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { startMember } from "#node/start.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { buildTxn, putOp } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { createTestAuthority, listTlsFlags } from "./authority.ts";
import { LONG_ELECTION_TIMEOUT } from "./member/running.ts";

const ROOT = { name: "root", password: "secret" };

const reserveUrl = async (scheme = "http"): Promise<string> => `${scheme}://127.0.0.1:${await getFreePort()}`;

async function start(
  flags: readonly string[],
  urls: { client?: string; peer?: string } = {},
  signal = new AbortController().signal,
) {
  const url = urls.client ?? (await reserveUrl());
  const peerUrl = urls.peer ?? (await reserveUrl());
  const config = buildNodeConfig(
    "--name=a",
    "--bcrypt-cost=4",
    "--unsafe-no-fsync",
    `--data-dir=${createTemporaryFolder()}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...flags,
  );
  const log = createLogger("info", () => {});
  const member = await startMember(config, log, signal);
  if ("peerUrls" in member) throw new Error("the node has become a proxy");
  onTestFinished(() => member.stop());
  return { url, log };
}

function send(url: string, path: string, request: Partial<MemberRequest> = {}, files?: TlsFiles) {
  const tls = files && openTlsFiles(files, true).options;
  return requestMember(url, { method: "GET", path, ...request }, { tls, timeoutMs: 30_000 });
}

function openClient(url: string, options: Partial<GrpcClientOptions> = {}): GrpcClient {
  const client = new GrpcClient({
    endpoints: [url],
    isSecure: false,
    ignoresHttpProxy: true,
    attemptsMax: 1,
    ...options,
  });
  onTestFinished(() => client.close());
  return client;
}

const put = (client: GrpcClient, valueBytes = 1) =>
  client.call(KV.method.put, { key: Buffer.from("k"), value: new Uint8Array(valueBytes) }, {});

const putJson = (url: string, valueBytes = 1) =>
  send(url, "/v3/kv/put", {
    method: "POST",
    body: JSON.stringify({ key: btoa("k"), value: btoa("v".repeat(valueBytes)) }),
  });

const submitKeyForm = (url: string, origin = url) =>
  send(url, "/ui/keys", { method: "POST", headers: { origin }, body: "key=form&revision=0&value=1" });

async function enableAuth(client: GrpcClient): Promise<void> {
  await client.call(Auth.method.userAdd, ROOT, {});
  await client.call(Auth.method.userGrantRole, { user: "root", role: "root" }, {});
  await client.call(Auth.method.authEnable, {}, {});
}

test("by default, a member serves the gateway and read-only pages, but not the v2 API", async () => {
  const { url } = await start([]);
  expect((await putJson(url)).status).toBe(200);
  expect((await submitKeyForm(url)).status).toBe(403);
  expect((await send(url, "/v2/keys")).status).toBe(404);
  expect((await send(url, "/metrics")).body).not.toContain("grpc_server_handling_seconds");
});

test("a member applies the flags of its HTTP endpoints", async () => {
  const metricsUrl = await reserveUrl();
  const { url, log } = await start([
    "--ui-write",
    "--enable-grpc-gateway=false",
    "--host-whitelist=127.0.0.1",
    "--cors=http://good.test:80",
    "--metrics=extensive",
    `--listen-metrics-urls=${metricsUrl}`,
  ]);
  expect((await putJson(url)).status).toBe(404);
  expect((await submitKeyForm(url, "http://evil.test")).status).toBe(403);
  expect((await submitKeyForm(url)).status).toBe(303);
  expect((await send(url, "/version", { headers: { Host: "evil.test" } })).status).toBe(421);

  const getAllowedOrigin = async (origin: string) =>
    (await send(url, "/version", { headers: { origin } })).headers["access-control-allow-origin"];
  expect(await getAllowedOrigin("http://good.test:80")).toBe("http://good.test:80");
  expect(await getAllowedOrigin("http://evil.test:80")).toBeUndefined();

  expect((await send(metricsUrl, "/metrics")).body).toContain("grpc_server_handling_seconds");
  expect((await send(metricsUrl, "/ui/keys")).status).toBe(404);
  await send(url, "/config/local/log", { method: "PUT", body: '{"Level":"DEBUG"}' });
  expect(log.level).toBe("debug");
});

test("every port rejects other websites, but serves programs by any name", async () => {
  const peer = await reserveUrl();
  const metrics = await reserveUrl();
  const flags = [`--listen-metrics-urls=${metrics}`, "--advertise-client-urls=http://own.test:2379"];
  const { url } = await start([...flags, "--cors=http://good.test:80"], { peer });
  const ask = (headers: Record<string, string>) =>
    Promise.all(
      [
        [url, "/version"],
        [peer, "/version"],
        [metrics, "/metrics"],
      ].map(async ([base = "", path = ""]) => (await send(base, path, { headers })).status),
    );
  const browser = { "User-Agent": "Mozilla/5.0" };
  expect(await ask({ Origin: "http://other.test" })).toEqual([403, 403, 403]);
  expect(await ask({ Origin: "http://good.test" })).toEqual([200, 403, 403]);
  expect(await ask({ ...browser, Host: "other.test" })).toEqual([421, 421, 421]);
  for (const Host of ["own.test", hostname()])
    expect(await ask({ ...browser, Host })).toEqual([200, 200, 200]);
  expect(await ask({ "User-Agent": "curl/8.14.1", Host: "other.test" })).toEqual([200, 200, 200]);

  const session = connect(url);
  onTestFinished(() => session.destroy());
  const [head] = await once(
    session.request({ ":path": "/version", origin: "http://other.test" }),
    "response",
  );
  expect(head).toMatchObject({ ":status": 403 });
  await put(openClient(url));
});

test("a member enforces the limits that its flags set", async () => {
  const { url } = await start([
    "--max-txn-ops=2",
    "--max-request-bytes=1000",
    "--max-concurrent-streams=7",
    "--quota-backend-bytes=500000",
    "--election-timeout=3000",
  ]);
  const client = openClient(url);
  const putAll = (...keys: string[]) =>
    client.call(KV.method.txn, buildTxn(keys.map((key) => putOp(key, "v"))), {});
  await putAll("a", "b");
  await expect(putAll("a", "b", "c")).rejects.toThrow("too many operations");

  await put(client, 900);
  await expect(put(client, 1000)).rejects.toThrow("request is too large");
  const messageLimit = `vs. ${1000 + 512 * 1024}`;
  await expect(put(client, 526_000)).rejects.toThrow(messageLimit);
  expect((await putJson(url, 526_000)).body).toContain(messageLimit);

  // A lease lasts for at least one and a half election timeouts.
  expect(await client.call(Lease.method.leaseGrant, { ID: 1n, TTL: 1n }, {})).toMatchObject({ TTL: 5n });
  await expect(put(client, 500_000)).rejects.toThrow("database space exceeded");

  const session = connect(url);
  onTestFinished(() => session.destroy());
  expect(await once(session, "remoteSettings")).toMatchObject([{ maxConcurrentStreams: 7 }]);
});

test("an auth token expires when it has not been used for --auth-token-ttl", async () => {
  const { url } = await start(["--auth-token-ttl=1000"]);
  const anonymous = openClient(url);
  await enableAuth(anonymous);
  const { token } = await anonymous.call(Auth.method.authenticate, ROOT, {});
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now");
  onTestFinished(() => clock.mockRestore());
  const read = async (): Promise<string> =>
    (
      await send(url, "/v3/kv/range", {
        method: "POST",
        headers: { authorization: token },
        body: '{"key":"aw==","serializable":true}',
      })
    ).body;
  clock.mockImplementation(() => now() + 900_000);
  expect(await read()).toContain('"header"');
  clock.mockImplementation(() => now() + 1_901_000);
  expect(await read()).toContain("invalid auth token");
});

test("the client and metrics listeners follow the client TLS flags, and the peer listener follows the peer flags", async () => {
  const clients = await createTestAuthority();
  const callers = {
    app: await clients.issue("app", "app.test"),
    revoked: await clients.issue("revoked", "app.test"),
    otherHost: await clients.issue("other", "other.test"),
    peer: await (await createTestAuthority()).issue("peer"),
  };
  await revoke(clients.authority, readCertificates(callers.revoked.certFile), new Date());
  const urls = { client: await reserveUrl("https"), peer: await reserveUrl("https") };
  const metricsUrl = await reserveUrl("https");
  const flags = [
    ...listTlsFlags("--", await clients.issue("server")),
    ...listTlsFlags("--peer-", callers.peer),
    `--client-crl-file=${clients.authority.crlFile}`,
    "--client-cert-allowed-hostname=app.test",
    `--listen-metrics-urls=${metricsUrl}`,
  ];
  await start(flags, urls);
  const listAdmitted = async (url: string): Promise<string[]> => {
    const attempts = Object.entries(callers).map(([name, files]) =>
      send(url, "/", {}, files).then(
        () => [name],
        () => [],
      ),
    );
    return (await Promise.all(attempts)).flat();
  };
  expect(await listAdmitted(urls.client)).toEqual(["app"]);
  expect(await listAdmitted(metricsUrl)).toEqual(["app"]);
  expect(await listAdmitted(urls.peer)).toEqual(["peer"]);
  for (const url of [urls.client, metricsUrl, urls.peer]) {
    const plaintext = await send(url.replace("https", "http"), "/metrics").catch(() => undefined);
    expect(plaintext?.status).toBeOneOf([undefined, 400]);
  }
});

test.for([true, false])(
  "a certificate logs its user in to both APIs only with --client-cert-auth (%s)",
  async (isOn) => {
    const root = await (await createTestAuthority()).issue("root");
    const flags = [...listTlsFlags("--", root), `--client-cert-auth=${isOn}`, "--enable-v2"];
    const { url } = await start(flags, { client: await reserveUrl("https") });
    await send(url, "/v2/auth/users/root", { method: "PUT", body: '{"user":"root","password":"r"}' }, root);
    await send(url, "/v2/auth/enable", { method: "PUT" }, root);
    expect((await send(url, "/v2/auth/users", {}, root)).status).toBe(isOn ? 200 : 401);

    const client = openClient(url, { tls: openTlsFiles(root) });
    await enableAuth(client);
    expect(await put(client).then(() => "written", String)).toContain(
      isOn ? "written" : "user name is empty",
    );
  },
);

test("a member uses its peer certificate to join, to forward lease requests and to fetch reports", async () => {
  const flags = [
    ...listTlsFlags("--peer-", await (await createTestAuthority()).issue("peer")),
    LONG_ELECTION_TIMEOUT,
  ];
  const first = await reserveUrl("https");
  const second = await reserveUrl("https");
  const leader = openClient((await start(flags, { peer: first })).url);
  await leader.call(Lease.method.leaseGrant, { ID: 7n, TTL: 600n }, {});
  await leader.call(Cluster.method.memberAdd, { peerURLs: [second], isLearner: false }, {});
  const joining = [
    "--name=b",
    "--initial-cluster-state=existing",
    `--initial-cluster=a=${first},b=${second}`,
  ];
  const { url } = await start([...flags, ...joining], { peer: second });

  const request = { method: "POST", body: '{"ID":7}' } as const;
  expect((await send(url, "/v3/lease/keepalive", request)).body).toContain('"TTL":"600"');
  expect((await send(url, "/v3/lease/timetolive", request)).body).toContain('"grantedTTL":"600"');
  await expect.poll(async () => (await send(url, "/ui/")).body).toContain("No lag");
});

test("a founder that is asking its peers tells them at once that it has not started", async () => {
  const peerUrl = await reserveUrl();
  const otherUrl = await reserveUrl();
  // Like a second founder, this peer does not respond before it has got a response itself.
  const other = createServer().listen(Number(new URL(otherUrl).port), "127.0.0.1");
  onTestFinished(() => void other.close().closeAllConnections());
  await once(other, "listening");
  const asked = once(other, "request");
  const stopping = new AbortController();
  const flags = [`--initial-cluster=a=${peerUrl},b=${otherUrl}`];
  const starting = start(flags, { peer: peerUrl }, stopping.signal);
  onTestFinished(async () => {
    stopping.abort();
    await Promise.allSettled([starting]);
  });

  await asked;
  expect(await send(peerUrl, "/members")).toMatchObject({ status: 503, body: "not started\n" });
  other.closeAllConnections();
  await expect.poll(async () => (await send(peerUrl, "/members")).status).toBe(200);
});
