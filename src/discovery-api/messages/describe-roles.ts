/** The phrase with which pages and commands count a cluster's machines. Pure. */
import { plural } from "#lib/plural.ts";

/** Returns `3 members`, or `3 members, 2 proxies`. */
export function describeRoles(members: number, proxies: number): string {
  return plural(members, "member") + (proxies === 0 ? "" : `, ${plural(proxies, "proxy", "proxies")}`);
}
