/** A resolver that queries a single DNS server on loopback. */
import { Resolver } from "node:dns/promises";

export function createResolver(port: number): Resolver {
  const resolver = new Resolver({ timeout: 1000, tries: 2 });
  resolver.setServers([`127.0.0.1:${port}`]);
  return resolver;
}
