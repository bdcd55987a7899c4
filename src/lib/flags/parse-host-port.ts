/** Parses the address of a listener. */
import { isIP } from "node:net";
import type { HostPort } from "../host-port.ts";

/** Parses `HOST:PORT`, with IPv6 addresses in brackets. An empty host means all addresses. */
export function parseHostPort(given: string): HostPort {
  const match = /^(?:\[([^\]]+)\]|([^:[\]/]*)):(\d{1,5})$/.exec(given);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) throw new Error("expected HOST:PORT, or [ADDRESS]:PORT for IPv6");
  const [, ipv6, name] = match;
  if (ipv6 !== undefined && isIP(ipv6) !== 6) throw new Error("expected an IPv6 address in the brackets");
  if (name !== undefined && !/^[A-Za-z0-9._-]*$/.test(name))
    throw new Error("expected a host name or address");
  return { host: ipv6 ?? (name === "" ? "::" : (name ?? "")), port };
}
