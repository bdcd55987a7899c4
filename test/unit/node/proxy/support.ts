/** Fake members whose responses the test chooses, and a proxy in front of them. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { MemoryBudget, PROXY_LIMITS } from "#lib/limits/memory-budget.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { Listener } from "#net/server/listener.ts";
import { HostAndOriginPolicy } from "#node/api/http/host-and-origin.ts";
import { Endpoints } from "#node/proxy/endpoints.ts";
import { createProxyMetrics, type ProxyMetrics } from "#node/proxy/metrics.ts";
import { createForward } from "#node/proxy/reverse.ts";
import { createHandler } from "#node/proxy/start.ts";
import { Tunnels } from "#node/proxy/tunnel.ts";
import { type ProxiedCluster, Upstream, type UpstreamOptions } from "#node/proxy/upstream.ts";
import { getFreePort } from "#test/support/ports.ts";

export interface FakeMember {
  readonly url: string;
  readonly server: Server;
  /** The requests received. */
  readonly seen: { readonly line: string; readonly headers: readonly string[]; readonly body: string }[];
  readonly sockets: Set<Socket>;
}

export async function openMember(
  respond: (incoming: IncomingMessage, outgoing: ServerResponse) => void,
): Promise<FakeMember> {
  const seen: FakeMember["seen"] = [];
  const sockets = new Set<Socket>();
  const server = createServer((incoming, outgoing) => {
    const chunks: Buffer[] = [];
    incoming.on("data", (chunk: Buffer) => chunks.push(chunk));
    incoming.on("end", () => {
      const line = `${incoming.method} ${incoming.url}`;
      seen.push({ line, headers: incoming.rawHeaders, body: Buffer.concat(chunks).toString() });
      respond(incoming, outgoing);
    });
  });
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, server, seen, sockets };
}

/** Returns a URL at which nothing listens. */
export async function findUnusedUrl(): Promise<string> {
  return `http://127.0.0.1:${await getFreePort()}`;
}

export interface TestProxy {
  readonly url: string;
  readonly port: number;
  readonly metrics: ProxyMetrics;
  readonly tunnels: Tunnels;
  readonly upstream: Upstream;
  readonly endpoints: Endpoints;
  readonly budget: MemoryBudget;
  /** Members that failed, in order. */
  readonly failed: string[];
}

export interface TestProxyOptions extends Partial<Omit<UpstreamOptions, "tls">> {
  readonly isReadonly?: boolean;
  /** Without it, every member belongs to the cluster. */
  readonly verify?: ProxiedCluster["verify"];
}

export async function openProxy(urls: readonly string[], options: TestProxyOptions = {}): Promise<TestProxy> {
  const failed: string[] = [];
  const logger = createLogger("info", (line) => {
    const { msg, endpoint } = JSON.parse(line) as { msg: string; endpoint: string };
    if (msg === "marked endpoint unavailable") failed.push(endpoint);
  });
  // With this number, the shuffle keeps the order.
  const endpoints = new Endpoints({ failureWaitMs: 3_600_000, logger, random: () => 0.999 });
  endpoints.update(urls.map((url) => ({ peerUrls: [], clientUrls: [url] })));
  const { verify = () => Promise.resolve() } = options;
  const cluster = { endpoints, verify, explain: () => ({ problem: "100% lost", advice: "look again" }) };
  const { isReadonly = false } = options;
  const tls = { options: () => ({}) };
  const timeouts = { dialTimeoutMs: 30_000, writeTimeoutMs: 60_000, readTimeoutMs: 0, ...options };
  const upstream = new Upstream({ tls, ...timeouts });
  const metrics = createProxyMetrics();
  const tunnels = new Tunnels({
    isWithheld: false,
    cluster,
    upstream,
    isReadonly,
    logger: silentLogger,
  });
  const onRequest = createHandler({
    forward: createForward({ cluster, upstream, metrics, logger: silentLogger }),
    cluster,
    access: new HostAndOriginPolicy(["*"], []),
    metrics,
    isReadonly,
    logger: silentLogger,
  });
  const budget = new MemoryBudget(PROXY_LIMITS, silentLogger);
  const listener = await Listener.open({
    address: { host: "127.0.0.1", port: 0 },
    namedBy: "--test",
    plain: true,
    tls: undefined,
    limits: {
      headerBytesMax: 16_384,
      headerCountMax: 100,
      connectionsMax: 100,
      headersMs: 10_000,
      requestMs: 10_000,
      checkMs: 1000,
      keepAliveMs: 10_000,
      stalledMs: 0,
      readMs: 0,
      writeMs: 0,
    },
    budget,
    onRequest,
    onHttp2: tunnels.take,
    onRejected: () => undefined,
    logger: silentLogger,
  });
  onTestFinished(async () => {
    tunnels.close();
    upstream.close();
    await listener.close(0);
  });
  const [url = ""] = listener.urls;
  return { url, port: Number(new URL(url).port), metrics, tunnels, upstream, endpoints, budget, failed };
}

/** Writes bytes and reads until the other side closes. */
export async function exchange(port: number, bytes: string): Promise<string> {
  const socket = connect(port, "127.0.0.1");
  onTestFinished(() => {
    socket.destroy();
  });
  let text = "";
  socket.setEncoding("latin1").on("data", (chunk: string) => {
    text += chunk;
  });
  socket.on("error", () => undefined);
  socket.write(bytes, "latin1");
  return new Promise((resolve) => socket.once("close", () => resolve(text)));
}
