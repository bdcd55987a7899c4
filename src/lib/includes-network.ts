/** Pure. */
import ipaddr from "ipaddr.js";

/**
 * Whether a client's network is one of the ranges, or lies within a wider one.
 * @param ranges In CIDR notation.
 * @param network An IPv4 /24 or an IPv6 /48. Other text, such as the name of a key, lies within no range.
 */
export function includesNetwork(ranges: readonly string[], network: string): boolean {
  if (ranges.includes(network)) return true;
  if (!ipaddr.isValidCIDR(network)) return false;
  const [address, bits] = ipaddr.parseCIDR(network);
  return ranges
    .filter((range) => !range.endsWith(`/${bits}`) && range.includes(":") === network.includes(":"))
    .some((range) => address.match(ipaddr.parseCIDR(range)));
}
