/**
 * HTTP/1.1 requests to members over connections that are used again. Source: etcd `client/pkg/transport`
 * `NewTimeoutTransport`, `server/proxy/httpproxy/proxy.go`.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { callbackify } from "node:util";
import { joinHostPort } from "../../lib/host-port.ts";
import { withoutZone } from "../../lib/ipv6-zone.ts";
import { http } from "../../lib/node-http.ts";
import { holdToDeadlines } from "../../wire/net/deadlines.ts";
import type { DialTarget } from "../../wire/net/dial-target.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";
import { connectTo } from "./connect.ts";

/** Idle connections kept to one member. */
const IDLE_CONNECTIONS_MAX = 128;
/** An idle one is closed after this. */
const IDLE_MS = 90_000;
/** Bytes of an answer's head, as Go's transport takes them. */
const HEADER_BYTES_MAX = 10 * 1024 * 1024;

export interface UpstreamOptions {
  readonly tls: ClientTls;
  readonly dialTimeoutMs: number;
  /** A write has to be taken within this time; 0: whenever. */
  readonly writeTimeoutMs: number;
  /** An answer has to go on within this time; 0: whenever, as watches need it. */
  readonly readTimeoutMs: number;
}

export interface Outbound {
  readonly method: string;
  readonly target: string;
  /** Names and values in turns. */
  readonly headers: readonly string[];
  readonly body: Buffer | undefined;
  /** Breaks the request off. */
  readonly signal: AbortSignal;
}

export interface Upstream {
  /** Resolves with the head of the answer, whatever its status. Rejects when there is none. */
  send(url: DialTarget, outbound: Outbound): Promise<IncomingMessage>;
  close(): void;
}

export function createUpstream(options: UpstreamOptions): Upstream {
  const pools = new Map<string, MemberAgent>();
  const poolOf = (url: DialTarget): MemberAgent => {
    let pool = pools.get(url.text);
    if (pool === undefined) {
      pool = new MemberAgent(url, options);
      pools.set(url.text, pool);
    }
    return pool;
  };
  return {
    async send(url, outbound) {
      const pool = poolOf(url);
      try {
        return await sendOver(pool, outbound);
      } catch (error) {
        // The member had closed the idle connection while the request was on its way: that says nothing of the member.
        if (!(error instanceof StaleConnectionError)) throw error;
        return sendOver(undefined, outbound, pool);
      }
    },
    close() {
      for (const pool of pools.values()) pool.destroy();
    },
  };
}

/** An idle connection turned out to be closed. */
class StaleConnectionError extends Error {}

/** @param fresh Makes a connection for this request alone, where no pool is given. */
function sendOver(
  pool: MemberAgent | undefined,
  { method, target, headers, body, signal }: Outbound,
  fresh?: MemberAgent,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const outgoing: ClientRequest = http.request({
      method,
      path: target,
      headers: headers as unknown as string[],
      signal,
      maxHeaderSize: HEADER_BYTES_MAX,
      ...(pool === undefined
        ? { createConnection: (_options, done) => fresh?.createConnection({}, done) }
        : { agent: pool }),
    });
    outgoing.once("response", resolve);
    outgoing.on("error", (error: NodeJS.ErrnoException) => {
      const isStale = outgoing.reusedSocket && (error.code === "ECONNRESET" || error.code === "EPIPE");
      reject(isStale ? new StaleConnectionError(error.message, { cause: error }) : error);
    });
    outgoing.end(body);
  });
}

/** Connections to one member. */
class MemberAgent extends http.Agent {
  readonly #url: DialTarget;
  readonly #options: UpstreamOptions;

  constructor(url: DialTarget, options: UpstreamOptions) {
    super({ keepAlive: true, maxFreeSockets: IDLE_CONNECTIONS_MAX, timeout: IDLE_MS });
    this.#url = url;
    this.#options = options;
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, socket: Duplex) => void,
  ): Duplex | null | undefined {
    const { tls, dialTimeoutMs, writeTimeoutMs, readTimeoutMs } = this.#options;
    const open = async (): Promise<Duplex> => {
      const socket = await connectTo(this.#url, { tls, dialTimeoutMs, protocols: ["http/1.1"] });
      // As in Go, silence counts on idle connections, too.
      holdToDeadlines(socket, { writeMs: writeTimeoutMs, readMs: readTimeoutMs, reading: () => true });
      return socket;
    };
    const callback = callbackify(open);
    callback((error, socket) => done?.(error, socket));
    return undefined;
  }
}

/** What stands in the Host header of a request that came without one. */
export function hostOf({ host, port, socketPath }: DialTarget): string {
  return socketPath ?? joinHostPort(withoutZone(host), port);
}
