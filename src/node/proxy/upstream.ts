/**
 * A proxy's connections to members. Nothing is sent on a new connection until its member has confirmed the cluster.
 * Source: etcd `client/pkg/transport` `NewTimeoutTransport`, `server/proxy/httpproxy/proxy.go`.
 */
import type { ClientRequest } from "node:http";
import type { Socket } from "node:net";
import { assert } from "#lib/assert.ts";
import { lastingResolver } from "#lib/resolver.ts";
import { dial } from "#net/client/dial.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import { ConnectionPool, type RequestOptions, startRequest } from "#net/client/http-request.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { enforceDeadlines } from "#net/server/deadlines.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import type { OwnCluster } from "./own-cluster.ts";
import { SpareConnections } from "./spare-connections.ts";

/** The limit on idle connections to each member. */
const IDLE_CONNECTIONS_MAX = 128;
/** The defaults of Go's HTTP transport. */
const IDLE_MS = 90_000;
const HANDSHAKE_MS = 10_000;
const HEADER_BYTES_MAX = 10 * 1024 * 1024;
/** If a connection is not ready after this time, the next member is tried as well. RFC 8305 §5 has the same delay. */
const ATTEMPT_DELAY_MS = 250;

export interface UpstreamOptions {
  readonly tls: ClientTls;
  readonly dialTimeoutMs: number;
  /** The longest time that a write may stall; 0 means no limit. */
  readonly writeTimeoutMs: number;
  /** The longest pause in a response; 0 means no limit, which watches need. */
  readonly readTimeoutMs: number;
}

export type ProxiedCluster = Pick<OwnCluster, "endpoints" | "verify" | "explain">;

export interface Connection {
  readonly endpoint: Endpoint;
  readonly socket: Socket;
}

export interface ConnectOptions {
  readonly cluster: ProxiedCluster;
  readonly candidates: Iterable<Endpoint>;
  readonly protocol: "h2" | "http/1.1";
  /** Called for each endpoint that fails before another one has succeeded. */
  readonly onFailure: (endpoint: Endpoint, error: unknown) => void;
}

export class Upstream {
  readonly #pool = new ConnectionPool(IDLE_CONNECTIONS_MAX, IDLE_MS);
  readonly #options: UpstreamOptions;
  /** The open connections, with their client URLs. */
  readonly #sockets = new Map<Socket, string>();
  readonly #spares = new WeakMap<Endpoint, SpareConnections>();

  constructor(options: UpstreamOptions) {
    this.#options = options;
  }

  /**
   * Returns the first connection that is established and verified, or undefined if all candidates fail. The attempts
   * overlap, so a silent member does not hold up the others.
   */
  connect({ cluster, candidates, protocol, onFailure }: ConnectOptions): Promise<Connection | undefined> {
    const { promise, resolve } = Promise.withResolvers<Connection | undefined>();
    const waiting = [...candidates];
    let running = 0;
    let isDone = false;
    let timer: NodeJS.Timeout | undefined;
    const attemptNext = async (): Promise<void> => {
      clearTimeout(timer);
      const endpoint = waiting.shift();
      if (endpoint === undefined) {
        if (running === 0) resolve(undefined);
        return;
      }
      running++;
      // A distant member may always need more than ATTEMPT_DELAY_MS. Another member would then win every race, and the proxy
      // would never get a connection to reuse for this endpoint. So allow twice the time that it took last.
      timer = setTimeout(() => void attemptNext(), Math.max(ATTEMPT_DELAY_MS, 2 * endpoint.connectMs));
      const startedAtMs = performance.now();
      try {
        const socket = await this.#open(endpoint, protocol, cluster);
        endpoint.connectMs = performance.now() - startedAtMs;
        endpoint.forgetFailure();
        if (isDone) return void socket.destroy();
        isDone = true;
        clearTimeout(timer);
        cluster.endpoints.prefer(endpoint);
        resolve({ endpoint, socket });
      } catch (error) {
        running--;
        endpoint.fail(error);
        if (isDone) return;
        onFailure(endpoint, error);
        void attemptNext();
      }
    };
    void attemptNext();
    return promise;
  }

  /**
   * Returns an endpoint for which `startRequest` needs no new connection, if it is called at once. An idle connection
   * was verified when it was opened, so it is good even if its member cannot be verified now.
   */
  findIdle(endpoints: Endpoints, client: Socket): Pick<Connection, "endpoint"> | undefined {
    for (const endpoint of endpoints.listFor(client)) {
      if (this.#pool.hasIdle(endpoint.url)) {
        endpoints.prefer(endpoint);
        return { endpoint };
      }
      if (endpoint.problem === undefined) break;
    }
    return undefined;
  }

  /** Returns an HTTP/2 connection to the first candidate that was opened and verified in advance, if there is one. */
  takeSpare(cluster: ProxiedCluster, [endpoint]: readonly Endpoint[]): Connection | undefined {
    if (endpoint === undefined || endpoint.problem !== undefined) return undefined;
    const spares = this.#spares.getOrInsertComputed(
      endpoint,
      () => new SpareConnections((count) => this.#openSpares(endpoint, count, cluster)),
    );
    const socket = spares.take();
    if (socket === undefined) return undefined;
    cluster.endpoints.prefer(endpoint);
    return { endpoint, socket };
  }

  /** Call it when a connection has broken, because the idle ones to that member have probably broken too. */
  closeIdle({ text }: DialTarget): void {
    for (const socket of this.#pool.freeSockets[text] ?? []) socket.destroy();
  }

  /** @param options Without a `socket` from `connect`, the request uses an idle connection. */
  startRequest(options: Omit<RequestOptions, "pool">): ClientRequest {
    const { socket, target } = options;
    assert(
      socket !== undefined || this.#pool.hasIdle(target),
      () => `no verified connection to ${target.text}`,
    );
    const request = startRequest({ ...options, pool: this.#pool, headerBytesMax: HEADER_BYTES_MAX });
    // Another request has freed a connection in the meantime, and the pool has taken that one.
    if (request.reusedSocket) socket?.destroy();
    return request;
  }

  /** Closes the connections to one client URL, or to all. */
  disconnect(reason: string, target?: DialTarget): void {
    for (const [socket, url] of this.#sockets)
      if (target === undefined || url === target.text) socket.destroy(new Error(reason));
  }

  close(): void {
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  async #open(endpoint: Endpoint, protocol: string, cluster: ProxiedCluster): Promise<Socket> {
    const { writeTimeoutMs: writeMs, readTimeoutMs: readMs } = this.#options;
    const socket = await this.#dial(endpoint, protocol);
    await verifyOrClose([socket], endpoint, cluster);
    if (socket.destroyed) throw socket.errored ?? new Error("the member has closed the connection");
    // Like Go, apply the read deadline to idle connections as well.
    if (protocol !== "h2") enforceDeadlines(socket, { writeMs, readMs, reading: () => true });
    return socket;
  }

  async #openSpares(endpoint: Endpoint, count: number, cluster: ProxiedCluster): Promise<readonly Socket[]> {
    const dialed = await Promise.allSettled(Array.from({ length: count }, () => this.#dial(endpoint, "h2")));
    const sockets = dialed.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
    await verifyOrClose(sockets, endpoint, cluster);
    return sockets;
  }

  async #dial({ url }: Endpoint, protocol: string): Promise<Socket> {
    const { tls, dialTimeoutMs } = this.#options;
    const socket = await dial(url, {
      tls: () => ({ ...tls.options(), ALPNProtocols: [protocol] }),
      resolver: lastingResolver,
      dialTimeoutMs,
      handshakeTimeoutMs: HANDSHAKE_MS,
    });
    this.#sockets.set(socket, url.text);
    return socket.on("error", () => socket.destroy()).once("close", () => this.#sockets.delete(socket));
  }
}

/** Verifies the member behind established connections. @throws The error of `verify`, after closing them. */
async function verifyOrClose(
  sockets: readonly Socket[],
  endpoint: Endpoint,
  cluster: ProxiedCluster,
): Promise<void> {
  try {
    await cluster.verify(endpoint);
  } catch (error) {
    for (const socket of sockets) socket.destroy();
    throw error;
  }
}
