/** Starts an HTTP request to a server outside the cluster, directly or through a proxy. */
import type { ClientRequest, OutgoingHttpHeaders } from "node:http";
import { chooseTrust } from "../pki/trust.ts";
import { buildBasicAuthHeader, dial } from "./dial.ts";
import { toDialTarget } from "./dial-target.ts";
import { type RequestOptions, startRequest } from "./http-request.ts";

export interface RoutedRequest extends RequestOptions {
  readonly headers: OutgoingHttpHeaders;
  /** Undefined for a direct connection. The URL may contain credentials. */
  readonly proxy: URL | undefined;
}

/**
 * Starts the request, which the caller must end.
 * @param origin The server's scheme, host and port, which a proxy needs in order to find it.
 */
export async function routeRequest(origin: string, request: RoutedRequest): Promise<ClientRequest> {
  const { target, proxy, path, headers } = request;
  if (proxy === undefined) return startRequest(request);
  if (target.secure) return startRequest({ ...request, socket: await dial(target, request) });
  // Like Go, we tunnel only TLS, because few proxies allow other tunnels.
  return startRequest({
    ...request,
    target: toDialTarget(proxy),
    tls: chooseTrust,
    path: origin + path,
    headers: { ...headers, ...buildBasicAuthHeader("Proxy-Authorization", proxy) },
  });
}
