/** The streaming layer of the HTTP/1.1 client: one request, with headers sent exactly as given. */

import type {
  Agent,
  ClientRequest,
  ClientRequestArgs,
  IncomingMessage,
  OutgoingHttpHeaders,
} from "node:http";
import type { Socket } from "node:net";
import { getErrorCode } from "#lib/errors.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { http } from "#lib/node-http.ts";
import { type DialOptions, getReadyEvent, openSocket, TCP_KEEP_ALIVE_MS } from "./dial.ts";
import { type DialTarget, formatHostHeader } from "./dial-target.ts";

export interface RequestOptions extends DialOptions {
  readonly target: DialTarget;
  readonly method: string;
  readonly path: string;
  /** A list alternates names and values, and must include Host. */
  readonly headers: OutgoingHttpHeaders | string[];
  /** Without a pool, the request gets its own connection. */
  readonly pool?: ConnectionPool | undefined;
  /** An established connection to use instead of a new one. A pool prefers its idle connections. */
  readonly socket?: Socket | undefined;
  /** Called when a new connection is ready. */
  readonly onConnect?: (socket: Socket) => void;
  readonly signal?: AbortSignal;
  /** The limit for the response's headers; Node's default if absent. */
  readonly headerBytesMax?: number;
}

/** The idle connections to keep for each target. The Raft pipeline runs this many requests at a time. */
const IDLE_SOCKETS_MAX = 4;
/** Members close peer connections after 5 s of silence, so an older connection is not worth trying. */
const IDLE_MS = 4_000;

/** Node passes the arguments of a request on to its agent. */
type AgentArgs = ClientRequestArgs & { readonly request: RequestOptions };

const BaseAgent: typeof Agent = http.Agent;

/** Keeps idle connections for reuse. Requests that share a pool must use the same TLS settings. */
export class ConnectionPool extends BaseAgent {
  constructor(idleSocketsMax = IDLE_SOCKETS_MAX, idleMs = IDLE_MS) {
    super({
      keepAlive: true,
      keepAliveMsecs: TCP_KEEP_ALIVE_MS,
      maxFreeSockets: idleSocketsMax,
      timeout: idleMs,
    });
  }

  override getName({ request }: AgentArgs): string {
    return request.target.text;
  }

  override createConnection({ request }: AgentArgs): Socket {
    return request.socket ?? connect(request);
  }

  /** Whether a request that starts now would reuse a connection. */
  hasIdle(target: DialTarget): boolean {
    return this.freeSockets[target.text]?.some(({ destroyed }) => !destroyed) === true;
  }

  close(): void {
    this.destroy();
  }
}

/**
 * Starts a request. The caller writes the body and ends the request, and must handle errors on both the request and its
 * response.
 */
export function startRequest(request: RequestOptions): ClientRequest {
  const { target, method, path, headers, pool, socket, signal } = request;
  const args: AgentArgs = {
    request,
    method,
    path,
    headers: Array.isArray(headers) ? headers : { Host: formatHostHeader(target), ...headers },
    signal,
    maxHeaderSize: request.headerBytesMax,
  };
  if (pool !== undefined) args.agent = pool;
  else args.createConnection = () => socket ?? connect(request);
  return http.request(args);
}

/** Whether a request may have failed only because the server had closed the pool's idle connection. */
export function isStaleConnection(request: ClientRequest, error: unknown): boolean {
  return request.reusedSocket && getErrorCode(error) === "ECONNRESET";
}

function connect(request: RequestOptions): Socket {
  const socket = openSocket(request.target, request);
  return socket.once(getReadyEvent(request.target), () => request.onConnect?.(socket));
}

/**
 * Fails the request if its connection moves no data for `ms`. The last quarter of that time is an `IoTimeout`, so a pause
 * of this process is not mistaken for silence.
 * @param handshakeMs Replaces `ms` until the TLS handshake is complete.
 */
export function limitSilence(request: ClientRequest, ms: number, handshakeMs: number): void {
  request.once("socket", (socket) => {
    let rest: IoTimeout | undefined;
    const readCounters = (): string =>
      [socket.connecting, socket.bytesRead, socket.bytesWritten, socket.writableLength].join();
    const watch = (limitMs = ms): void => {
      rest?.clear();
      socket.setTimeout(0.75 * limitMs);
    };
    const onQuiet = (): void => {
      const before = readCounters();
      rest?.clear();
      rest = new IoTimeout((socket.timeout ?? 0) / 3, () => {
        if (readCounters() === before) request.destroy(new Error(`no progress for ${ms} ms`));
        else socket.setTimeout(socket.timeout ?? 0);
      });
    };
    watch(socket.connecting ? handshakeMs : ms);
    socket.on("timeout", onQuiet).once("secureConnect", watch);
    request.once("close", () => {
      rest?.clear();
      socket.off("timeout", onQuiet).off("secureConnect", watch);
    });
  });
}

/** Resolves when the response's headers arrive, whatever its status. */
export function waitForResponse(request: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request.on("response", resolve);
    request.on("error", reject);
    // Without this listener, Node ends the request after a 101 with neither a response nor an error.
    request.on("upgrade", (_response, socket) => {
      socket.destroy();
      reject(new Error("the server switched protocols without being asked"));
    });
  });
}

/**
 * Sends the body once the socket is connected, and waits for the response. If it wrote earlier, a failed handshake
 * would be reported as EPROTO instead of its real cause.
 */
export function finishRequest(request: ClientRequest, body?: Uint8Array | string): Promise<IncomingMessage> {
  if (request.reusedSocket) return waitForResponse(request.end(body));
  request.once("socket", (socket) => {
    if (socket.connecting)
      socket.once("encrypted" in socket ? "secureConnect" : "connect", () => request.end(body));
    else request.end(body);
  });
  return waitForResponse(request);
}
