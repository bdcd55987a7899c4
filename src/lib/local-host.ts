/** Says whether a host means the machine of whoever uses it. Pure. */
import ipaddr from "ipaddr.js";
import { withoutBrackets } from "./host-port.ts";

/**
 * Recognizes every spelling, such as `LOCALHOST`, `etcd.localhost` (RFC 6761) or `[::ffff:127.0.0.1]`. Other names are
 * not resolved.
 * @param host A name or an IP address, with or without brackets.
 */
function classifyHost(host: string): "loopback" | "wildcard" | undefined {
  // Look at the text first, because ipaddr.js is slow to reject a name, and this runs for each request.
  if (!host.includes(":") && !/^(?:127|0)(?:\.\d+){3}$/.test(host))
    return /(?:^|\.)localhost\.?$/i.test(host) ? "loopback" : undefined;
  const text = withoutBrackets(host);
  if (!ipaddr.isValid(text)) return undefined;
  const address = ipaddr.process(text);
  if (address.range() === "loopback") return "loopback";
  return address.toByteArray().every((byte) => byte === 0) ? "wildcard" : undefined;
}

export const isLoopbackHost = (host: string): boolean => classifyHost(host) === "loopback";

/** Whether a listener on this host takes connections to all addresses. */
export const isWildcardHost = (host: string): boolean => classifyHost(host) === "wildcard";

/** Whether a connection to this host stays on its machine, as one to a wildcard address does too. */
export const isLocalHost = (host: string): boolean => classifyHost(host) !== undefined;

/** Returns the host of an http or https URL as it is written, or an empty string for a socket or any other text. */
export function findHttpHost(url: string): string {
  return /^https?:\/\/(\[[^\]]*\]|[^:/?#]*)/i.exec(url)?.[1] ?? "";
}
