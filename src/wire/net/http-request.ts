/** One HTTP request on a connection of its own, straight or through a proxy, until the head of its answer is there. */
import type { IncomingMessage, OutgoingHttpHeaders, RequestOptions } from "node:http";
import { request as requestSecure } from "node:https";
import type { Socket } from "node:net";
import {
  type ConnectionOptions,
  checkServerIdentity,
  type PeerCertificate,
  type SecureContextOptions,
} from "node:tls";
import { urlToHttpOptions } from "node:url";
import { withoutZone } from "../../lib/ipv6-zone.ts";
import { http } from "../../lib/node-http.ts";
import { socketHost } from "./zoned-url.ts";

export interface Route {
  /** For the server, not for the proxy. */
  readonly tls: Pick<SecureContextOptions, "ca" | "cert" | "key">;
  /** Of an HTTP proxy; user and password in it are shown to it. */
  readonly proxyUrl: URL | undefined;
}

export interface Outgoing {
  readonly method: string;
  /** Of a form. */
  readonly body: string | undefined;
  readonly signal: AbortSignal;
}

const CONNECT_TIMEOUT_MS = 5000;

/** Rejects where no answer begins. What goes wrong later, the answer tells. */
export async function sendRequest(
  url: URL,
  { method, body, signal }: Outgoing,
  { tls, proxyUrl }: Route,
): Promise<IncomingMessage> {
  const headers = body === undefined ? {} : { "Content-Type": "application/x-www-form-urlencoded" };
  const options = { method, headers, signal };
  if (url.protocol === "https:") {
    // A tunnel only where the service speaks TLS, as Go does: few proxies allow others.
    const tunnel = proxyUrl === undefined ? {} : { socket: await openTunnel(url, proxyUrl, signal) };
    return exchange(url, { ...options, ...tls, ...tunnel, checkServerIdentity: checkHost }, body);
  }
  if (proxyUrl === undefined) return exchange(url, options, body);
  const path = `${url.origin}${url.pathname}${url.search}`;
  const forProxy = { path, auth: null, headers: { ...headers, ...proxyHeaders(proxyUrl, url.host) } };
  return exchange(proxyUrl, { ...options, ...forProxy }, body);
}

const checkHost = (host: string, shown: PeerCertificate): Error | undefined =>
  checkServerIdentity(withoutZone(host), shown);

async function openTunnel({ hostname, port }: URL, proxyUrl: URL, signal: AbortSignal): Promise<Socket> {
  const path = `${hostname}:${port === "" ? 443 : port}`;
  const headers = proxyHeaders(proxyUrl, path);
  const answer = await exchange(proxyUrl, { method: "CONNECT", path, auth: null, headers, signal });
  const { socket, statusCode, statusMessage } = answer;
  if (statusCode === 200) return socket;
  socket.destroy();
  throw new Error(`the proxy does not connect to ${path}: ${statusCode} ${statusMessage}`);
}

function proxyHeaders({ username, password }: URL, host: string): Readonly<Record<string, string>> {
  if (username === "") return { Host: host };
  const user = Buffer.from(`${decodeURIComponent(username)}:${decodeURIComponent(password)}`);
  return { Host: host, "Proxy-Authorization": `Basic ${user.toString("base64")}` };
}

function exchange(
  url: URL,
  options: Omit<RequestOptions, "headers"> & ConnectionOptions & { readonly headers: OutgoingHttpHeaders },
  body?: string,
): Promise<IncomingMessage> {
  const isSecure = url.protocol === "https:";
  const outgoing = (isSecure ? requestSecure : http.request)({
    ...urlToHttpOptions(url),
    // One that was kept open may end just when it is used again, and a registration with it.
    agent: false,
    ...options,
    hostname: socketHost(url),
    headers: { Host: url.host, ...options.headers },
  });
  const timer = setTimeout(() => {
    outgoing.destroy(new Error(`no connection within ${CONNECT_TIMEOUT_MS / 1000}s`));
  }, CONNECT_TIMEOUT_MS);
  outgoing.once("close", () => clearTimeout(timer));
  outgoing.once("socket", (socket) => {
    socket.once(isSecure ? "secureConnect" : "connect", () => {
      clearTimeout(timer);
      // Not sooner: where a handshake fails, it is the write that would be told of.
      outgoing.end(body);
    });
  });
  return new Promise((resolve, reject) => {
    outgoing.once(options.method === "CONNECT" ? "connect" : "response", resolve);
    outgoing.on("error", reject);
  });
}
