/** A complete proxy: how it finds and remembers members, and how it stops. */

import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { lastingResolver } from "#lib/resolver.ts";
import { type MemberRequest, requestMember } from "#net/client/http-client.ts";
import { ConnectionPool } from "#net/client/http-request.ts";
import type { Proxy } from "#node/proxy/start.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTestAuthority, listTlsFlags } from "../authority.ts";
import { type FakeMember, findUnusedUrl, openMember } from "./support.ts";
import { newDataDir, openCluster, start, text } from "./whole-proxy.ts";

test("the proxy finds the members through any live peer, and saves their URLs", async () => {
  const dead = await findUnusedUrl();
  const member = await openCluster("got", {}, [{ id: 2, peerURLs: [dead] }]);
  const proxy = await start([await findUnusedUrl(), dead, member.url]);
  expect(await text(proxy)).toBe("got");
  const file = join(proxy.dataDir, "proxy", "cluster");
  expect(readFileSync(file, "utf8")).toBe(
    `{"PeerURLs":${JSON.stringify([member.url, dead].toSorted())},"ClusterID":"cdf818194e3a8c32","Voters":2,"Names":{"${member.url}":"m1"}}`,
  );
  const log = proxy.lines.join("");
  for (const msg of [
    "v2 API proxy starting",
    "proxy using peer URLS",
    "failed to get cluster response",
    "proxy updated peer URLs",
    "endpoints found",
    "v2 proxy started listening on client requests",
  ]) {
    expect(log).toContain(`"msg":"${msg}"`);
  }
});

test.each(["localhost", "127.0.0.1", "0.0.0.0"])(
  "the proxy does not forward to itself if a member advertises its port on %s",
  async (host) => {
    const own = await findUnusedUrl();
    const advertised = own.replace("127.0.0.1", host);
    const member = await openCluster("got", { clientURLs: [advertised] });
    const proxy = await start([member.url], [`--listen-client-urls=${own}`]);
    expect(await text(proxy, "/v2/config/local/proxy")).toMatch(/^\{"endpoints":\[\],.*has no client URL/);
    expect(proxy.lines.find((line) => line.includes("--advertise-client-urls"))).toContain(advertised);
  },
);

test.each([
  [["http://localhost:9"], true],
  [["http://localhost:9", "http://192.0.2.1:9"], false],
])("the proxy warns about a remote member with the client URLs %j: %s", async (clientURLs, warns) => {
  const member = await openCluster("got", { peerURLs: ["http://192.0.2.1:2380"], clientURLs });
  const proxy = await start([member.url]);
  expect(proxy.lines.join("").includes("--advertise-client-urls")).toBe(warns);
});

test("the proxy closes a watch at an unhealthy member, and sends the next one to another member", async () => {
  vi.spyOn(Math, "random").mockReturnValue(0.999);
  let isHealthy = true;
  const first = await openMember(({ url }, outgoing) => {
    if (url === "/watch") outgoing.write("first");
    else outgoing.writeHead(isHealthy ? 200 : 503).end('{"health":"false","reason":"RAFT NO LEADER"}');
  });
  const member = await openCluster("", { clientURLs: [first.url, (await openCluster("second")).url] });
  const proxy = await start([member.url], ["--proxy-refresh-interval=50"]);
  const watch = await fetch(`${proxy.clientUrls[0]}/watch`);
  isHealthy = false;
  await expect(watch.text()).rejects.toThrow("terminated");
  expect(await text(proxy, "/watch")).toBe("second");
  expect(proxy.lines.find((line) => line.includes("proxy left a member"))).toContain(
    `${first.url} fails its health check (RAFT NO LEADER)`,
  );
});

test("new connections return to the preferred member once it is healthy, and established ones keep theirs", async () => {
  vi.spyOn(Math, "random").mockReturnValue(0.999);
  let status = 200;
  const first = await openMember((_incoming, outgoing) => outgoing.writeHead(status).end("first"));
  const member = await openCluster("", { clientURLs: [first.url, (await openCluster("second")).url] });
  const { clientUrls, lines } = await start([member.url], ["--proxy-refresh-interval=50"]);
  const pool = new ConnectionPool();
  onTestFinished(() => pool.destroy());
  const read = async (options = {}): Promise<string> =>
    (
      await requestMember(
        clientUrls[0] ?? "",
        { method: "GET", path: "/a" },
        { timeoutMs: 60_000, ...options },
      )
    ).body;
  expect(await read({ pool })).toBe("first");
  status = 503;
  // Until then, the other member can only have won a race for one request, which does not bind the connection.
  await expect.poll(() => lines.join("")).toContain("not forwarding to an unhealthy member");
  expect(await read({ pool })).toBe("second");
  const logged = lines.length;
  status = 200;
  await expect.poll(() => lines.slice(logged).join("")).toContain("new connections to its preferred member");
  expect([await read(), await read({ pool })]).toEqual(["first", "second"]);
});

test("the proxy prefers its saved peer URLs to its flags", async () => {
  const member = await openCluster();
  const first = await start([member.url]);
  await first.close(0);
  const flags = ["--discovery=http://127.0.0.1:9/token"];
  const again = await start([await findUnusedUrl()], flags, first.dataDir);
  expect(await text(again)).toBe("got");
  expect([first.asked(), again.asked()]).toEqual([1, 0]);
  expect(again.lines.join("")).toContain(
    "discovery token ignored since the proxy has already been initialized; valid cluster file found",
  );
});

test("a restarted proxy refuses another cluster at its peer URL, unless its file has no ID or another origin", async () => {
  const member = await openCluster();
  const restart = async (saved: object, origin?: string): Promise<string> => {
    const dataDir = newDataDir();
    mkdirSync(join(dataDir, "proxy"));
    writeFileSync(join(dataDir, "proxy/cluster"), JSON.stringify({ PeerURLs: [member.url], ...saved }));
    return text(await start([member.url], [], dataDir, origin));
  };
  const refusal = /cluster 7 answers: .* cluster cdf818194e3a8c32; .* delete \S+\/proxy\/cluster, and/;
  expect(await restart({ ClusterID: "7" })).toMatch(refusal);
  expect(await restart({ ClusterID: "7", Origin: "a" }, "a")).toMatch(refusal);
  expect(await restart({ ClusterID: "7", Origin: "a" })).toMatch(refusal);
  expect(member.seen.filter(({ line }) => line !== "GET /members")).toEqual([]);
  expect(await restart({ ClusterID: "7", Origin: "a" }, "b")).toBe("got");
  expect(await restart({})).toBe("got");
});

test("a restarted proxy only follows a new cluster at its addresses if the names in its file match, or are missing", async () => {
  const members: object[] = [];
  const openPeer = async (id: number): Promise<string> => {
    const { url } = await openMember((incoming, outgoing) => {
      outgoing
        .setHeader("X-Etcd-Cluster-Id", "9")
        .end(incoming.url === "/members" ? JSON.stringify(members) : "got");
    });
    members.push({ id, name: `m${id}`, peerURLs: [url], clientURLs: [url] });
    return url;
  };
  const [first, second] = [await openPeer(1), await openPeer(2)];
  const restart = async (Names?: object): Promise<string> => {
    const dataDir = newDataDir();
    mkdirSync(join(dataDir, "proxy"));
    writeFileSync(
      join(dataDir, "proxy/cluster"),
      JSON.stringify({ PeerURLs: [first, second], ClusterID: "7", Names }),
    );
    return text(await start([], [], dataDir));
  };
  expect(await restart({ [first]: "ours1", [second]: "ours2" })).toMatch(/have other names.* delete /);
  expect(await restart({ [first]: "m1", [second]: "m2" })).toBe("got");
  expect(await restart()).toBe("got");
});

test("the proxy starts while no member responds, and finds one that starts later", async () => {
  const member = await openCluster();
  let isUp = false;
  const [listener] = member.server.listeners("request");
  member.server.removeAllListeners("request");
  member.server.on("request", (incoming, outgoing) => {
    if (isUp) (listener as (...args: unknown[]) => void)(incoming, outgoing);
    else incoming.socket.destroy();
  });
  const proxy = await start([member.url], ["--proxy-refresh-interval=50"]);
  expect(await text(proxy)).toContain(
    `zero endpoints currently available: this proxy cannot tell yet which cluster is its own: the peer URL ${member.url} does not answer`,
  );
  isUp = true;
  await expect.poll(() => text(proxy), { interval: 20 }).toBe("got");
});

test("the proxy works even if it cannot write its cluster file", async () => {
  const member = await openCluster();
  const dataDir = newDataDir();
  mkdirSync(join(dataDir, "proxy", "cluster.bak"), { recursive: true });
  const proxy = await start([member.url], [], dataDir);
  expect(await text(proxy)).toBe("got");
  expect(proxy.lines.join("")).toContain("proxy failed to write cluster file");
});

test("a truncated body gets the same error as from etcd's proxy", async () => {
  const member = await openCluster();
  const proxy = await start([member.url]);
  const socket = connect(Number(new URL(proxy.clientUrls[0] ?? "").port), "127.0.0.1");
  let answer = "";
  socket.setEncoding("utf8").on("data", (chunk: string) => {
    answer += chunk;
  });
  socket.end("PUT /v2/keys/a HTTP/1.1\r\nHost: q\r\nContent-Length: 9\r\n\r\nabc");
  await new Promise((resolve) => socket.once("close", resolve));
  expect(answer).toContain("HTTP/1.1 500 Internal Server Error\r\nContent-Type: application/json\r\n");
  expect(answer).toContain('{"message":"httpproxy: failed to read request body: unexpected EOF"}');
});

test("a closed proxy stops listening and closes its connections to the members", async () => {
  const member = await openCluster();
  const proxy = await start([member.url]);
  await text(proxy);
  await proxy.close(1000);
  await expect(text(proxy)).rejects.toThrow("fetch failed");
  await expect.poll(() => member.sockets.size, { interval: 5 }).toBe(0);
});

test("the proxy reports a listen port that is in use", async () => {
  const member = await openCluster();
  const first = await start([member.url]);
  await expect(start([member.url], [`--listen-client-urls=${first.clientUrls[0]}`])).rejects.toThrow(
    "the port is in use",
  );
});

test("the proxy serves TLS, and prefers HTTP/1.1 to HTTP/2", async () => {
  const authority = makeAuthority();
  const { certFile, keyFile } = authority.issue("proxy");
  const member = await openCluster();
  const flags = [
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    "--listen-client-urls=https://127.0.0.1:0",
  ];
  const proxy = await start([member.url], [...flags, "--advertise-client-urls=https://127.0.0.1:1"]);
  const socket = connectTls({
    port: Number(new URL(proxy.clientUrls[0] ?? "").port),
    host: "127.0.0.1",
    ca: readFileSync(authority.caFile),
    ALPNProtocols: ["h2", "http/1.1"],
  });
  onTestFinished(() => {
    socket.destroy();
  });
  await new Promise((resolve) => socket.once("secureConnect", resolve));
  expect(socket.alpnProtocol).toBe("http/1.1");
});

test("the proxy only trusts a peer with --peer-trusted-ca-file or --peer-auto-tls", async () => {
  const { caFile, issue } = makeAuthority();
  const { certFile, keyFile } = issue("peer");
  const member = await openCluster();
  const keyPair = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const peer = createTlsServer(keyPair, (socket) => member.server.emit("connection", socket));
  await once(peer.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void peer.close());
  const peerUrls = [`https://127.0.0.1:${(peer.address() as AddressInfo).port}`];

  expect(await text(await start(peerUrls))).not.toBe("got");
  expect(await text(await start(peerUrls, [`--peer-trusted-ca-file=${caFile}`]))).toBe("got");
  expect(await text(await start(peerUrls, ["--peer-auto-tls"]))).toBe("got");
});

test("the proxy connects to members with its client TLS flags, or with its peer flags if it has none", async () => {
  const trusted = await (await createTestAuthority()).issue("trusted");
  const foreign = await (await createTestAuthority()).issue("foreign");
  const secure = await openCluster();
  const keyPair = { cert: readFileSync(trusted.certFile), key: readFileSync(trusted.keyFile) };
  const server = createTlsServer(keyPair, (socket) => secure.server.emit("connection", socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const member = await openCluster("", {
    clientURLs: [`https://127.0.0.1:${(server.address() as AddressInfo).port}`],
  });
  const connects = async (...flags: string[]) => (await text(await start([member.url], flags))) === "got";

  expect(await connects(...listTlsFlags("--peer-", trusted))).toBe(true);
  expect(await connects(...listTlsFlags("--peer-", trusted), `--trusted-ca-file=${foreign.caFile}`)).toBe(
    false,
  );
  expect(await connects(...listTlsFlags("--peer-", foreign), ...listTlsFlags("--", trusted))).toBe(true);
  expect(await connects("--peer-auto-tls")).toBe(false);
  expect(await connects("--auto-tls")).toBe(true);
});

test("the proxy applies --proxy=readonly to both HTTP versions, and applies --cors", async () => {
  const member = await openCluster();
  const [url = ""] = (await start([member.url], ["--proxy=readonly", "--cors=http://good.test:80"]))
    .clientUrls;
  expect((await fetch(url, { method: "PUT" })).status).toBe(501);
  const session = connectHttp2(url);
  onTestFinished(() => session.destroy());
  expect(await once(session.request().resume(), "response")).toContainEqual(
    expect.objectContaining({ "grpc-message": expect.stringContaining("read-only") }),
  );
  const { headers } = await fetch(url, { headers: { origin: "http://good.test:80" } });
  expect(headers.get("access-control-allow-origin")).toBe("http://good.test:80");
});

test("the proxy gives up on a silent member after --proxy-read-timeout", async () => {
  const silent = await openMember(() => undefined);
  const member = await openCluster("", { clientURLs: [silent.url] });
  expect(await text(await start([member.url], ["--proxy-read-timeout=1"]))).toContain(
    "unable to get response",
  );
});

describe("with the clock stopped, the proxy", () => {
  beforeEach(() => stopClock("setTimeout", "clearTimeout", "setInterval", "clearInterval"));

  /** A refresh could time out while a test advances the clock. */
  const RARELY = "--proxy-refresh-interval=3600000";

  async function send({ clientUrls: [url = ""] }: Proxy, path: string, body?: string): Promise<string> {
    const request: MemberRequest =
      body === undefined ? { method: "GET", path } : { method: "PUT", path, body };
    return (await requestMember(url, request, { timeoutMs: 3_600_000 })).body;
  }

  /** Opens a cluster with two client URLs. The proxy tries this one first, and the other one works. */
  async function openClusterWith(url: string): Promise<FakeMember> {
    vi.spyOn(Math, "random").mockReturnValue(0.999);
    return openCluster("", { clientURLs: [url, (await openCluster()).url] });
  }

  /** Returns the endpoints that the proxy would use. */
  async function listEndpointsAfter(proxy: Proxy, ms: number): Promise<string> {
    await vi.advanceTimersByTimeAsync(ms);
    return send(proxy, "/v2/config/local/proxy");
  }

  test("avoids a failed member for --proxy-failure-wait", async () => {
    // It passes its health check, which would otherwise keep the proxy away for longer.
    const { url: dead } = await openMember(({ url, socket }, outgoing) =>
      url?.startsWith("/health") ? outgoing.end() : socket.destroy(),
    );
    const member = await openClusterWith(dead);
    const proxy = await start([member.url], [RARELY, "--proxy-failure-wait=9000"]);
    expect(await send(proxy, "/v2/keys/a")).toBe("got");
    expect(await listEndpointsAfter(proxy, 8999)).not.toContain(dead);
    expect(await listEndpointsAfter(proxy, 1)).toContain(dead);
  });

  test("asks for the members again after --proxy-refresh-interval", async () => {
    const member = await openCluster();
    const proxy = await start([member.url], ["--proxy-refresh-interval=90000"]);
    const asked = new Promise<number>((resolve) =>
      member.server.on("request", ({ url }) => url === "/members" && resolve(performance.now())),
    );
    const startedAt = performance.now();
    for (const ms of [45_000, 44_999, 1]) await listEndpointsAfter(proxy, ms);
    expect((await asked) - startedAt).toBe(90_000);
  });

  test("gives up connecting to a member after --proxy-dial-timeout", async () => {
    const url = "http://slow.test:2379";
    const member = await openClusterWith(url);
    const proxy = await start([member.url], [RARELY, "--proxy-dial-timeout=9000"]);
    // A connection over loopback never hangs, so let the lookup of the member's name hang instead.
    const dialing = Promise.withResolvers<void>();
    vi.spyOn(lastingResolver, "addresses").mockImplementation(() => new Promise(() => dialing.resolve()));
    const response = send(proxy, "/v2/keys/a");
    await dialing.promise;
    expect(await listEndpointsAfter(proxy, 8999)).toContain(url);
    expect(await listEndpointsAfter(proxy, 1)).not.toContain(url);
    expect(await response).toBe("got");
  });

  test("gives up on a request that its member does not read after --proxy-write-timeout", async () => {
    const isWriting = Promise.withResolvers<void>();
    const stalled = createServer((socket) => {
      onTestFinished(() => void socket.destroy());
      socket.once("data", (bytes) => {
        if (bytes.includes("GET /health")) socket.end("HTTP/1.1 200 OK\r\n\r\n");
        else {
          socket.pause();
          isWriting.resolve();
        }
      });
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void stalled.close());
    await once(stalled, "listening");
    const url = `http://127.0.0.1:${(stalled.address() as AddressInfo).port}`;
    const member = await openClusterWith(url);
    const proxy = await start([member.url], [RARELY, "--proxy-write-timeout=15000"]);
    // The body is too large for the kernel's buffers.
    const response = send(proxy, "/v2/keys/a", "v".repeat(30 * 2 ** 20));
    await isWriting.promise;
    // Each turn of the event loop moves at least 64 KiB, until those buffers are full.
    for (let turns = 0; turns < 1000; turns++) await nextTurn();
    let hasEnded = false;
    void response.then(() => (hasEnded = true));
    await listEndpointsAfter(proxy, 14_999);
    expect(hasEnded).toBe(false);
    // The deadline is checked in steps of a fifth. Any client can send a body that etcd stops reading, so the member stays.
    expect(await listEndpointsAfter(proxy, 3001)).toContain(url);
    expect(await response).toContain("write: i/o timeout; the request may still take effect");
  });
});
