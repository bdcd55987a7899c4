/** Parses a member's endpoint as clients specify it. Pure. Source: etcd `client/v3/internal/endpoint/endpoint.go`. */
import { decodeZone, withoutZone } from "../../lib/ipv6-zone.ts";

export interface EndpointUrl {
  /** `host:port`, `unix:/path` */
  readonly target: string;
  /** The host without an IPv6 zone. Empty for a Unix socket. */
  readonly host: string;
  readonly isSecure: boolean;
}

/**
 * @param url `http://HOST:PORT`, `https://HOST:PORT`, `HOST:PORT`, `unix://PATH`, `unixs://PATH`
 * @param isSecure Whether a URL without a scheme means TLS.
 */
export function readEndpoint(url: string, isSecure: boolean): EndpointUrl {
  const [, scheme = "", rest = url] = /^([a-z]+):\/\/(.*)$/s.exec(url.trim()) ?? [];
  const isUnix = scheme === "unix" || scheme === "unixs";
  const address = rest.replace(/\/+$/, "");
  return {
    target: isUnix ? `unix:${rest}` : address,
    host: isUnix ? "" : withoutZone(/^\[?([^\]]*?)\]?:\d+$/.exec(address)?.[1] ?? ""),
    isSecure:
      scheme === "https" || scheme === "unixs" || (scheme !== "http" && scheme !== "unix" && isSecure),
  };
}

/** Converts a target to options for `net.connect`. */
export function addressOf(target: string): { host: string; port: number } | { path: string } {
  if (target.startsWith("unix:")) return { path: target.slice("unix:".length) };
  const [, host = target, port = "0"] = /^(.*):(\d+)$/.exec(target) ?? [];
  return { host: decodeZone(host.replace(/^\[(.*)\]$/, "$1")), port: Number(port) };
}
