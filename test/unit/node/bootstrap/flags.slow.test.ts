/** Starts whole members from their bootstrap flags, and checks what their clients and their discovery service see. */
import { once } from "node:events";
import { createServer as createHttp2Server, type IncomingHttpHeaders } from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { startMember } from "#node/start.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";
import { startRecordingProxy } from "#test/support/recording-proxy.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { startService } from "#test/unit/discovery/support/start-service.ts";
import { createTestAuthority } from "../authority.ts";

const reserveUrl = async (): Promise<string> => `http://127.0.0.1:${await getFreePort()}`;

/** Reserves a node's ports. Each start has an empty data directory, and ends with the test at the latest. */
async function prepareNode(name: string) {
  const url = await reserveUrl();
  const peerUrl = await reserveUrl();
  const lines: string[] = [];
  const start = (...flags: readonly string[]) => {
    const config = buildNodeConfig(
      `--name=${name}`,
      "--enable-v2",
      "--unsafe-no-fsync",
      `--data-dir=${createTemporaryFolder()}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      ...flags,
    );
    const ended = new AbortController();
    const logger = createLogger("warn", (line) => lines.push(line));
    const starting = startMember(config, logger, ended.signal);
    const settled = starting.catch(() => undefined);
    onTestFinished(async () => {
      ended.abort();
      const member = await settled;
      if (member !== undefined && "stop" in member) await member.stop();
    });
    return starting;
  };
  return { url, peerUrl, start, readLog: () => lines.join("") };
}

async function readCluster({ url }: { readonly url: string }) {
  const response = await fetch(`${url}/v2/members`);
  const { members } = (await response.json()) as { members: unknown[] };
  return { id: response.headers.get("X-Etcd-Cluster-Id"), members };
}

test("the member list has --name, --initial-advertise-peer-urls and --advertise-client-urls", async () => {
  const node = await prepareNode("infra0");
  const [peerUrl, clientUrl] = [await reserveUrl(), await reserveUrl()];
  await node.start(`--initial-advertise-peer-urls=${peerUrl}`, `--advertise-client-urls=${clientUrl}`);
  expect((await readCluster(node)).members).toMatchObject([
    { name: "infra0", peerURLs: [peerUrl], clientURLs: [clientUrl] },
  ]);
});

test("--initial-cluster-token decides the ID of a cluster with the same peer URLs", async () => {
  const peerUrl = await reserveUrl();
  const found = async (token: string) => {
    const node = await prepareNode("a");
    await node.start(`--initial-advertise-peer-urls=${peerUrl}`, `--initial-cluster-token=${token}`);
    return (await readCluster(node)).id;
  };
  const blue = await found("blue");
  expect(await found("blue")).toBe(blue);
  expect(await found("green")).not.toBe(blue);
});

test("with --initial-cluster-state=existing, a node joins the members in --initial-cluster", async () => {
  const [a, b] = [await prepareNode("a"), await prepareNode("b")];
  await a.start();
  const body = JSON.stringify({ peerURLs: [b.peerUrl], isLearner: true });
  expect((await fetch(`${a.url}/v3/cluster/member/add`, { method: "POST", body })).status).toBe(200);
  await b.start(`--initial-cluster=a=${a.peerUrl},b=${b.peerUrl}`, "--initial-cluster-state=existing");
  expect((await readCluster(b)).id).toBe((await readCluster(a)).id);
});

test("with --initial-election-tick-advance=false, a new cluster waits for a whole election timeout", async () => {
  const [a, b] = [await prepareNode("a"), await prepareNode("b")];
  const flags = [`--initial-cluster=a=${a.peerUrl},b=${b.peerUrl}`, "--election-timeout=3000"];
  const startedAt = performance.now();
  await Promise.all([a, b].map((node) => node.start(...flags, "--initial-election-tick-advance=false")));
  expect((await readCluster(a)).members).toHaveLength(2);
  // A slow machine can only make this take longer.
  expect(performance.now() - startedAt).toBeGreaterThan(2800);
});

test("a node registers with --discovery through --discovery-proxy", async () => {
  const { admin } = await startService();
  const { url } = await admin.create({ size: 1 });
  const proxy = await startRecordingProxy();
  await (await prepareNode("a")).start(`--discovery=${url}`, `--discovery-proxy=${proxy.url}`);
  expect((await admin.show(url)).members).toMatchObject([{ name: "a" }]);
  expect(proxy.requests).toContain(`PUT ${new URL(url).host}`);
});

test("--discovery-fallback decides whether a late node exits or becomes a proxy", async () => {
  const { admin } = await startService();
  const { url } = await admin.create({ size: 1 });
  const [founder, late] = [await prepareNode("a"), await prepareNode("b")];
  await founder.start(`--discovery=${url}`);
  await expect(late.start(`--discovery=${url}`, "--discovery-fallback=exit")).rejects.toThrow("is full");
  // From this version on, the default is to exit.
  await late.start(`--discovery=${url}`, "--discovery-fallback=proxy", "--cluster-version=3.6");
  expect((await admin.show(url)).members).toMatchObject([{ role: "member" }, { name: "b", role: "proxy" }]);
});

/** Starts a service that also has an HTTPS address, and creates a token for one member. */
async function startSecureService({ requiresCertificate = false } = {}) {
  const files = await (await createTestAuthority()).issue("both");
  const { admin, urls } = await startService([
    "--listen-http=http://127.0.0.1:0,https://127.0.0.1:0",
    `--cert-file=${files.certFile}`,
    `--key-file=${files.keyFile}`,
    ...(requiresCertificate ? ["--client-cert-auth", `--trusted-ca-file=${files.caFile}`] : []),
  ]);
  const { url } = await admin.create({ size: 1 });
  return {
    files,
    host: new URL(urls[1] ?? "").host,
    token: new URL(url).pathname.slice(1),
    listMembers: async () => (await admin.show(url)).members,
  };
}

test("--discovery-cacert, --discovery-cert and --discovery-key also apply to a discovery URL", async () => {
  const { files, host, token, listMembers } = await startSecureService({ requiresCertificate: true });
  await (await prepareNode("a")).start(
    `--discovery=https://${host}/${token}`,
    `--discovery-cacert=${files.caFile}`,
    `--discovery-cert=${files.certFile}`,
    `--discovery-key=${files.keyFile}`,
  );
  expect(await listMembers()).toMatchObject([{ name: "a" }]);
});

test("a node registers with --discovery-token at the first of --discovery-endpoints that answers", async () => {
  const { url, admin } = await startService();
  const token = await admin.create({ size: 1 });
  await (await prepareNode("a")).start(
    `--discovery-token=${new URL(token.url).pathname.slice(1)}`,
    `--discovery-endpoints=http://127.0.0.1:1,${url}`,
  );
  expect((await admin.show(token.url)).members).toMatchObject([{ name: "a" }]);
});

test("--discovery-insecure-transport=false forces TLS, and only --discovery-insecure-skip-tls-verify accepts any CA", async () => {
  const { host, token, listMembers } = await startSecureService();
  const flags = [
    `--discovery-token=${token}`,
    `--discovery-endpoints=${host}`,
    "--discovery-insecure-transport=false",
  ];
  const careful = await prepareNode("careful");
  void careful.start(...flags);
  await expect.poll(careful.readLog).toContain("certificate");
  await (await prepareNode("careless")).start(...flags, "--discovery-insecure-skip-tls-verify");
  expect(await listMembers()).toMatchObject([{ name: "careless" }]);
});

/** Starts a node that uses the server as its v3 discovery service, and returns the server's end of the connection. */
async function connectNodeTo(server: Server, ...flags: readonly string[]): Promise<Socket> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  void (await prepareNode("a")).start("--discovery-token=T", `--discovery-endpoints=${endpoint}`, ...flags);
  const [socket] = (await once(server, "connection")) as [Socket];
  onTestFinished(() => {
    server.close();
    socket.destroy();
  });
  return socket;
}

test("the login has the deadline --discovery-dial-timeout, and other calls have --discovery-request-timeout", async () => {
  stopClock();
  const readFirstCall = async (...flags: string[]) => {
    const server = createHttp2Server();
    const called = once(server, "stream");
    await connectNodeTo(
      server,
      "--discovery-dial-timeout=200s",
      "--discovery-request-timeout=300s",
      ...flags,
    );
    const [, headers] = (await called) as [unknown, IncomingHttpHeaders];
    return [headers[":path"], headers["grpc-timeout"]];
  };
  expect(await readFirstCall()).toEqual(["/etcdserverpb.KV/Range", "300000m"]);
  expect(await readFirstCall("--discovery-user=a", "--discovery-password=b")).toEqual([
    "/etcdserverpb.Auth/Authenticate",
    "200000m",
  ]);
});

/** The bytes that begin these HTTP/2 frames (RFC 9113 §4.1), in hex. The length of the headers varies, so it is left out. */
const FRAME = {
  settings: "000000040000000000",
  firstHeaders: "010400000001",
  ping: "000008060000000000",
  pingAck: "000008060100000000",
};

test("a node pings a silent service after --discovery-keepalive-time, and leaves after --discovery-keepalive-timeout", async () => {
  stopClock("setTimeout", "clearTimeout", "setInterval", "clearInterval");
  // Node's HTTP/2 server would answer the pings.
  const socket = await connectNodeTo(
    createServer(),
    "--discovery-keepalive-time=60s",
    "--discovery-keepalive-timeout=20s",
    "--discovery-request-timeout=1h",
  );
  const chunks = socket.setEncoding("hex")[Symbol.asyncIterator]();
  /** Returns all that the node sends up to the awaited frame, or "closed". */
  const exchange = async (sent: string, awaited: string): Promise<string> => {
    socket.write(sent, "hex");
    let received = "";
    while (!received.includes(awaited)) {
      const chunk = await chunks.next().catch(() => undefined);
      if (chunk === undefined || chunk.done) return "closed";
      received += String(chunk.value);
    }
    return received;
  };
  // The answer to our own ping shows that the node has sent all that was due.
  const readAfter = async (ms: number): Promise<string> => {
    await vi.advanceTimersByTimeAsync(ms);
    return exchange(FRAME.ping + "ff".repeat(8), FRAME.pingAck);
  };
  await exchange(FRAME.settings, FRAME.firstHeaders);
  expect(await readAfter(59_999)).not.toContain(FRAME.ping);
  expect(await readAfter(1)).toContain(FRAME.ping);
  expect(await readAfter(19_999)).toContain(FRAME.pingAck);
  expect(await readAfter(1)).toBe("closed");
});
