/** Parses an endpoint of a v3 client. Source: etcd `client/v3/internal/endpoint/endpoint.go`. */
import { decodeZone } from "#lib/ipv6-zone.ts";
import type { DialTarget } from "./dial-target.ts";

/** gRPC's default, with or without TLS. */
const DEFAULT_PORT = 443;

/**
 * Parses an endpoint into a target whose `text` always has a scheme.
 * @param endpoint `http://HOST:PORT`, `https://HOST:PORT`, `HOST:PORT`, `unix://PATH` or `unixs://PATH`
 * @param isSecure Whether an endpoint without a scheme uses TLS.
 */
export function parseGrpcTarget(endpoint: string, isSecure: boolean): DialTarget {
  const [, scheme, rest = ""] = /^(?:([a-z]+):\/\/)?(.*)$/s.exec(endpoint.trim()) ?? [];
  const secure =
    scheme === "https" || scheme === "unixs" || (isSecure && scheme !== "http" && scheme !== "unix");
  const socketPath = scheme?.startsWith("unix") ? rest : /^unix:(.*)/s.exec(rest)?.[1];
  if (socketPath !== undefined)
    return { text: `${secure ? "unixs" : "unix"}://${socketPath}`, secure, host: "", port: 0, socketPath };
  // The form `dns:///HOST:PORT` leaves a leading slash.
  const address = rest.replaceAll(/^\/|\/+$/g, "");
  const [, host = address, port = DEFAULT_PORT] = /^(.*):(\d+)$/.exec(address) ?? [];
  return {
    text: `${secure ? "https" : "http"}://${address}`,
    secure,
    host: decodeZone(host.replace(/^\[(.*)\]$/, "$1")),
    port: Number(port),
    socketPath,
  };
}
