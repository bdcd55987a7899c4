/**
 * The way to a server outside the cluster, directly or through a proxy. Like Go, we tunnel only TLS, because few proxies
 * allow other tunnels. A plain request goes to the proxy itself, with the whole URL as its path.
 */
import type { Socket } from "node:net";
import { chooseTrust } from "../pki/trust.ts";
import { buildBasicAuthHeader, type DialOptions, dial, type ProxyDialOptions } from "./dial.ts";
import { toDialTarget } from "./dial-target.ts";

export interface Route {
  /** Goes before the request's path. */
  readonly pathPrefix: string;
  /** To be added to the request's headers. */
  readonly headers: Readonly<Record<string, string>>;
  /** Opens a connection that is ready for the request. */
  readonly connect: () => Promise<Socket>;
  /** How to connect to the server. Undefined if the route leads through a proxy. */
  readonly direct?: DialOptions | undefined;
}

export function routeRequest(url: URL, { proxy, ...options }: ProxyDialOptions): Route {
  const target = toDialTarget(url);
  if (proxy === undefined || target.secure)
    return {
      pathPrefix: "",
      headers: {},
      direct: proxy === undefined ? options : undefined,
      connect: () => dial(target, { ...options, proxy }),
    };
  return {
    pathPrefix: url.origin,
    headers: buildBasicAuthHeader("Proxy-Authorization", proxy),
    connect: () => dial(toDialTarget(proxy), { ...options, tls: chooseTrust }),
  };
}
