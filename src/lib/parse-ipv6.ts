/** Reads an IPv6 address in one pass. With `isValid` and `process`, ipaddr.js would parse it three times. */
import ipaddr from "ipaddr.js";

/** `isIPv4MappedAddress` would compare with every special range. */
const MAPPED = ipaddr.IPv6.parseCIDR("::ffff:0:0/96");

/** Returns undefined for any other text, and an IPv4 address for one that is mapped, such as `::ffff:10.0.1.10`. */
export function parseIpv6(text: string): ipaddr.IPv4 | ipaddr.IPv6 | undefined {
  try {
    const address = ipaddr.IPv6.parse(text);
    return address.match(MAPPED) ? address.toIPv4Address() : address;
  } catch {
    return undefined;
  }
}
