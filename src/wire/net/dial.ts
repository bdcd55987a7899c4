/** One HTTP/1.1 request to another member: plain, TLS or through a socket file; headers leave as they are written. */
import type { Agent, ClientRequest, IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { Agent as TlsAgent, request as tlsRequest } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { joinHostPort } from "../../lib/host-port.ts";
import { withoutZone } from "../../lib/ipv6-zone.ts";
import { http } from "../../lib/node-http.ts";
import type { PeerUrl } from "./peer-url.ts";

/** TLS of connections to other members: asked for each connection anew, so that renewed certificates come into use. */
export type ConnectTls = () => ConnectionOptions;

/** Idle connections kept to one address: as many as there are posters. */
const IDLE_SOCKETS_MAX = 4;
/** The other side closes connections that were silent for 5 s: one that is nearly so old is not used again. */
const IDLE_MS = 4_000;
/** TCP keep-alive, as etcd's. */
const KEEP_ALIVE_MS = 30_000;

/** Connections that are used again; without, each request has its own. */
export class Pool {
  readonly plain: Agent;
  readonly tls: TlsAgent;

  constructor() {
    const options = {
      keepAlive: true,
      keepAliveMsecs: KEEP_ALIVE_MS,
      maxFreeSockets: IDLE_SOCKETS_MAX,
      timeout: IDLE_MS,
    };
    this.plain = new http.Agent(options);
    this.tls = new TlsAgent(options);
  }

  close(): void {
    this.plain.destroy();
    this.tls.destroy();
  }
}

export interface Dial {
  readonly url: PeerUrl;
  readonly path: string;
  readonly method: "GET" | "POST";
  readonly headers: OutgoingHttpHeaders;
  readonly tls: ConnectTls | undefined;
  /** Until the connection stands, TLS included. */
  readonly dialTimeoutMs: number;
  readonly pool: Pool | undefined;
}

/**
 * Begins a request; the caller writes the body and ends it, and listens for `response` and `error`. Redirects are
 * answers like others. An error may come after the response: the caller listens on both.
 */
export function dial({ url, path, method, headers, tls, dialTimeoutMs, pool }: Dial): ClientRequest {
  const where =
    url.socketPath === undefined ? { host: url.host, port: url.port } : { socketPath: url.socketPath };
  const common = { ...where, path, method, headers: { Host: hostOf(url), ...headers } };
  const outgoing = url.secure
    ? tlsRequest({ ...tls?.(), ...common, agent: pool?.tls ?? false })
    : http.request({ ...common, agent: pool?.plain ?? false });
  outgoing.on("socket", (socket) => {
    if (!socket.connecting && outgoing.reusedSocket) return;
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    socket.setNoDelay(true);
    const timer = setTimeout(() => {
      outgoing.destroy(new Error(`no connection to ${url.text} within ${dialTimeoutMs} ms`));
    }, dialTimeoutMs);
    const settle = (): void => clearTimeout(timer);
    socket.once(url.secure ? "secureConnect" : "connect", settle);
    socket.once("close", settle);
  });
  return outgoing;
}

function hostOf(url: PeerUrl): string {
  if (url.socketPath !== undefined) return url.socketPath;
  return joinHostPort(withoutZone(url.host), url.port);
}

/** The answer's head. Rejects where none comes. What goes wrong later, the response tells. */
export function responseOf(outgoing: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.on("response", resolve);
    outgoing.on("error", reject);
  });
}

/** The same bytes as what the core knows: a Buffer is another class, with other habits (`slice`). */
export function plainBytes({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}
