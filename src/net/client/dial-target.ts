/** The address to connect to for a URL. Source: etcd `client/pkg/types/urls.go`. */
import { joinHostPort, withoutBrackets } from "#lib/host-port.ts";
import { decodeZone, withoutZone } from "#lib/ipv6-zone.ts";
import { getSocketHost, ZonedUrl } from "./zoned-url.ts";

/** In etcd's `unix` and `unixs` schemes, host and port name a socket file: `unix://localhost:2380`. */
export interface DialTarget {
  /** The original URL. */
  readonly text: string;
  readonly secure: boolean;
  /** Name or address, IPv6 without brackets; empty for a socket file. */
  readonly host: string;
  readonly port: number;
  /** Path of a socket file; undefined for TCP. */
  readonly socketPath: string | undefined;
}

/** Parses a member's URL. @returns undefined if it has an unknown scheme, no port, or a path. */
export function parseDialTarget(text: string): DialTarget | undefined {
  const unix = /^unix(s?):\/\/([^?#]+)$/.exec(text);
  if (unix !== null) {
    return { text, secure: unix[1] === "s", host: "", port: 0, socketPath: unix[2] ?? "" };
  }
  // The URL class drops default ports, so the required port is read from the text.
  const tcp = /^(https?):\/\/(?:\[([^\]/?#@]+)\]|([^/?#@:[\]]+)):(\d{1,5})$/.exec(text);
  if (tcp === null || !ZonedUrl.canParse(text)) return undefined;
  const port = Number(tcp[4]);
  if (port > 65_535) return undefined;
  return {
    text,
    secure: tcp[1] === "https",
    host: tcp[3] ?? decodeZone(tcp[2] ?? ""),
    port,
    socketPath: undefined,
  };
}

/**
 * Returns the target for an http or https URL. Unlike `parseDialTarget`, it ignores the path and accepts a default
 * port.
 */
export function toDialTarget(url: URL): DialTarget {
  const secure = url.protocol === "https:";
  const text = url instanceof ZonedUrl ? url.addZone(url.origin) : url.origin;
  return {
    text,
    secure,
    host: getSocketHost(url),
    port: Number(url.port || (secure ? 443 : 80)),
    socketPath: undefined,
  };
}

/** The value of the Host header. */
export function formatHostHeader({ host, port, socketPath }: DialTarget): string {
  return socketPath ?? joinHostPort(withoutZone(host), port);
}

/** gRPC's default, with or without TLS. */
const DEFAULT_PORT = 443;

/**
 * Parses an endpoint of a v3 client. Source: etcd `client/v3/internal/endpoint/endpoint.go`.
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
    host: decodeZone(withoutBrackets(host)),
    port: Number(port),
    socketPath,
  };
}
