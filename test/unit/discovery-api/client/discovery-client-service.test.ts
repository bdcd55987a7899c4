/** The public client against the real service. */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { reportCluster } from "#agent/token/report-cluster.ts";
import { openReportMemory } from "#agent/token/report-memory.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { startServing } from "#discovery/server.ts";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { createTokenService } from "#discovery-api/client/http/token-service.ts";
import { formatJoinUrl, readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { damageJoinUrl, revealsSecret } from "#test/support/damage-join-url.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const KEY = "0123456789abcdef0123456789abcdef";
const member = (n: number) => ({ name: `m${n}`, peerUrls: [`http://10.0.0.${n}:2380`] });

async function serve(flags: Readonly<Record<string, string>> = {}): Promise<string> {
  const folder = createTemporaryFolder();
  writeFileSync(join(folder, "keys"), `admin ${KEY}\n`);
  const all = {
    "listen-http": "http://127.0.0.1:0",
    "listen-dns": "127.0.0.1:0",
    "admin-key": join(folder, "keys"),
    "data-dir": folder,
    ...flags,
  };
  const args = Object.entries(all).map(([name, value]) => `--${name}=${value}`);
  const service = await startServing(
    must(readServeOptions(args, {}), () => "no options"),
    silentLogger,
  );
  onTestFinished(() => service.close());
  return service.httpAddresses[0] ?? "";
}

test("members and an observer get the same cluster, and an extra member is rejected", async () => {
  const client = new DiscoveryClient(await serve());
  const { url } = await client.create({ size: 2, label: "team-a" });
  const observed = client.waitUntilComplete(url);
  const listed = Promise.withResolvers<void>();
  const first = client.register(url, member(1), {
    onProgress: ({ names }) => names.includes("m1") && listed.resolve(),
  });
  await listed.promise;
  expect(await client.status(url)).toMatchObject({ state: "waiting", label: "team-a", missing: 1 });

  const cluster = {
    members: [member(1), member(2)],
    initialCluster: "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380",
    initialClusterToken: url,
  };
  expect(await client.register(url, member(2))).toEqual({ ...cluster, wasRegistered: false });
  expect(await first).toEqual({ ...cluster, wasRegistered: false });
  expect(await observed).toEqual(cluster);
  expect(await client.register(url, member(1))).toEqual({ ...cluster, wasRegistered: true });
  await expect(client.register(url, member(3))).rejects.toMatchObject({ code: "cluster_full" });
  expect(await client.status(url)).toMatchObject({ state: "complete", registered: 2 });
});

test("a founder that never started is unconfirmed until it has registered again", async () => {
  const client = new DiscoveryClient(await serve());
  const { url } = await client.create({ size: 1 });
  const id = computeDiscoveryMemberId(member(1).peerUrls, url);
  await fetch(`${url}/${id}?value=m1=http://10.0.0.1:2380`, { method: "PUT" });
  expect((await client.status(url)).members[0]?.unconfirmed).toBe(true);
  expect(await client.register(url, member(1))).toMatchObject({ wasRegistered: false });
  expect((await client.status(url)).members[0]).not.toHaveProperty("unconfirmed");
  expect(await client.register(url, member(1))).toMatchObject({ wasRegistered: true });
});

test.for([
  { name: "", peerUrls: ["http://10.0.0.1:2380"] },
  { name: "a=http://10.0.0.2:2380,b", peerUrls: ["http://10.0.0.1:2380"] },
  { name: "a", peerUrls: [] },
  { name: "a", peerUrls: ["10.0.0.1"] },
])("registering %j fails before any request", async (invalid) => {
  const server = `http://127.0.0.1:${await getFreePort()}`;
  await expect(new DiscoveryClient(server).register(`${server}/t`, invalid)).rejects.toMatchObject({
    code: "usage",
  });
});

test("a token's domain is that of its status, and a service without DNS has none", async () => {
  const client = new DiscoveryClient(await serve());
  const { url } = await client.create({ size: 1, members: ["m1=http://10.0.0.1:2380"] });
  expect(await client.domain(url)).toMatch(/\.discovery\.internal$/);
  expect(await client.status(url)).toMatchObject({
    domain: await client.domain(url),
    members: [{ name: "m1" }],
  });

  const other = await new DiscoveryClient(await serve({ "listen-dns": "" })).create({ size: 1 });
  await expect(client.domain(other.url)).rejects.toMatchObject({ code: "no_domain" });
});

test("an admin key lists, extends and deletes tokens, and every method then says token_unknown", async () => {
  const server = await serve();
  const client = new DiscoveryClient(server, { key: KEY });
  const { url } = await client.create({ size: 1, label: "a" });
  await client.create({ size: 1, label: "b" });
  await expect(new DiscoveryClient(server).list()).rejects.toMatchObject({ code: "refused_by_service" });
  expect(await client.list({ newerThanMs: 3_600_000 })).toHaveLength(2);
  expect(await client.list({ olderThanMs: 3_600_000 })).toEqual([]);
  expect(await client.list({ limit: 1 })).toHaveLength(1);
  await expect(client.list({ lable: "a" } as object)).rejects.toThrow("unknown parameter");

  const [found] = await client.list({ label: "a" });
  const { expires_at: after = "" } = await client.extend(found?.hash ?? "", 90_000);
  expect(Date.parse(after) - Date.parse(found?.expires_at ?? "")).toBe(90_000);
  expect(await client.delete(url)).toMatchObject({ url, label: "a" });
  for (const method of ["status", "domain", "waitUntilComplete", "show", "delete"] as const)
    await expect(client[method](url)).rejects.toMatchObject({
      name: "RefusedError",
      code: "token_unknown",
    });
});

test("a signed token needs the creation key, and its join URL alone resizes and deletes it", async () => {
  const keys = join(createTemporaryFolder(), "new.keys");
  writeFileSync(keys, `team ${KEY}\n`);
  const server = await serve({ "new-key": keys });
  const client = new DiscoveryClient(server);
  const admin = new DiscoveryClient(server, { key: KEY });
  await expect(client.create({ size: 3, signed: true })).rejects.toMatchObject({ code: "key_required" });
  await expect(admin.create({ size: 1, signed: true, members: ["a=http://a:1"] })).rejects.toThrow(
    "cannot list members",
  );
  const { url } = await admin.create({
    size: 2,
    signed: true,
    label: "a",
    clientPort: 4001,
    foundingWindowMs: 5000,
  });
  const { url: bare, key } = readJoinUrl(url);
  const token = new SignedToken(
    createTokenService(bare, NO_TLS),
    must(key, () => "not signed"),
  );
  const { time = 0, foundUntil } = (await token.read()).descriptor ?? {};
  expect(foundUntil).toBe(time + 5000);

  await expect(client.resize(url, 3)).rejects.toMatchObject({ code: "incomplete" });
  const members = [1, 2].map((n) => ({ ...member(n), id: `a${n}`, clientUrls: [], isLearner: false }));
  const readCluster = () => Promise.resolve({ clusterId: "c1", members, isLeader: true });
  await reportCluster({ token, readCluster, memory: openReportMemory(token.key.token), date: Date.now });
  await expect(client.resize(bare, 3)).rejects.toMatchObject({ code: "bad_secret" });
  await expect(client.resize(url, 1)).rejects.toThrow("quorate resize");
  expect(await client.resize(url, 5)).toEqual({ size: 5, missing: 3 });
  expect(await admin.show(url)).toMatchObject({ size: 5, label: "a", client_port: 4001 });
  await expect(client.resize((await admin.create({ size: 1 })).url, 3)).rejects.toThrow("quorate adopt");

  await expect(client.delete(bare)).rejects.toMatchObject({ code: "refused_by_service" });
  await client.delete(url);
  await expect(token.read()).rejects.toMatchObject({ code: "token_deleted" });
});

test("no method sends or quotes the secret of a join URL, even of a damaged one", async () => {
  const seen: string[] = [];
  const listener = createServer((request, response) => {
    seen.push(JSON.stringify([request.url, request.headers]));
    request.on("data", (chunk) => seen.push(String(chunk)));
    request.on("end", () => response.writeHead(400).end());
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void listener.close());
  await once(listener, "listening");
  const host = `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const client = new DiscoveryClient(`http://${host}`, { key: KEY });
  const key = new TokenKey();
  const joinUrl = formatJoinUrl(`http://${host}`, key);
  for (const url of [joinUrl, ...damageJoinUrl(joinUrl).map(([, text]) => text)]) {
    const results = await Promise.allSettled([
      ...(["status", "domain", "waitUntilComplete", "show", "delete"] as const).map((name) =>
        client[name](url),
      ),
      client.register(url, member(1)),
      client.extend(url, 1000),
      client.resize(url, 3),
      Promise.resolve().then(() => new DiscoveryClient(url).create({ size: 1, signed: true })),
    ]);
    seen.push(inspect(results, { depth: 9 }));
  }
  expect(seen.join()).toContain(`${key.token}?signed`);
  expect(seen.filter((text) => revealsSecret(text, key.reveal()))).toEqual([]);
});

test("a signed token is created and deleted despite a rate limit of one request a second", async () => {
  const client = new DiscoveryClient(await serve({ "rate-limit": "1" }));
  const { url } = await client.create({ size: 1, signed: true });
  await expect(client.delete(url)).resolves.toBeUndefined();
});

test.each([{ "retry-after": "3600" }, {}])(
  "a signed request is not repeated after 429 with %o",
  async (headers) => {
    let count = 0;
    const listener = createServer((_request, response) => {
      count++;
      response.writeHead(429, headers).end();
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void listener.close());
    await once(listener, "listening");
    const client = new DiscoveryClient(`http://127.0.0.1:${(listener.address() as AddressInfo).port}`);
    await expect(client.create({ size: 3, signed: true })).rejects.toMatchObject({
      code: "service_unavailable",
    });
    expect(count).toBe(1);
  },
);

test("a founding window that outlasts the token gives a warning", async () => {
  const client = new DiscoveryClient(await serve({ "token-ttl": "1h" }));
  const create = (foundingWindowMs: number) => client.create({ size: 1, signed: true, foundingWindowMs });
  expect((await create(7_200_000)).warning).toContain("before its founding window ends");
  expect((await create(3_600_000)).warning).toBeUndefined();
});

test("a signed token is not created while the clocks disagree", async () => {
  const methods: unknown[] = [];
  const listener = createServer(({ method }, response) => {
    methods.push(method);
    response.writeHead(404, { date: new Date(0).toUTCString() }).end('{"cause":"unknown"}');
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void listener.close());
  await once(listener, "listening");
  const client = new DiscoveryClient(`http://127.0.0.1:${(listener.address() as AddressInfo).port}`);
  await expect(client.create({ size: 3, signed: true })).rejects.toMatchObject({ code: "wrong_clock" });
  expect(methods).toEqual(["GET"]);
});

test("an unreachable service fails a request, but only a signal ends a wait", async () => {
  const server = `http://127.0.0.1:${await getFreePort()}`;
  const client = new DiscoveryClient(server);
  const failure: unknown = await client.create({ size: 1 }).catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(EnvironmentError);
  expect(failure).toMatchObject({ code: "unreachable" });

  const stop = new AbortController();
  const onRetry = (reason: string): void => stop.abort(new Error(`gave up: ${reason}`));
  await expect(client.waitUntilComplete(`${server}/t`, { signal: stop.signal, onRetry })).rejects.toThrow(
    /^gave up: .*connection refused/,
  );
});

test("every method rejects with the reason of its signal", async () => {
  const client = new DiscoveryClient(await serve(), { key: KEY });
  const { url } = await client.create({ size: 1 });
  const { url: joinUrl } = await client.create({ size: 1, signed: true });
  const options = { signal: AbortSignal.abort("no longer needed") };
  const results = await Promise.allSettled([
    client.create({ size: 1 }, options),
    client.status(url, options),
    client.domain(url, options),
    client.register(url, member(1), options),
    client.waitUntilComplete(url, options),
    client.list({}, options),
    client.show("0123456789ab", options),
    client.extend(url, 1000, options),
    client.create({ size: 1, signed: true }, options),
    client.resize(joinUrl, 3, options),
    client.delete(joinUrl, options),
    client.delete(url, options),
  ]);
  expect(results).toEqual(results.map(() => ({ status: "rejected", reason: "no longer needed" })));
});

test("the TLS files apply to creating a token and to registering", async () => {
  const { caFile, issue } = makeAuthority();
  const { certFile, keyFile } = issue("service", 1, "IP:127.0.0.1");
  const server = await serve({
    "listen-http": "https://127.0.0.1:0",
    "cert-file": certFile,
    "key-file": keyFile,
    "trusted-ca-file": caFile,
    "client-cert-auth": "true",
  });
  await expect(new DiscoveryClient(server, { tls: { caFile } }).create({ size: 1 })).rejects.toThrow(
    "certificate",
  );
  const client = new DiscoveryClient(server, { tls: { caFile, certFile, keyFile } });
  const { url } = await client.create({ size: 1 });
  expect(await client.register(url, member(1))).toMatchObject({ members: [member(1)] });
});
