/** Follows the delegation of a discovery service's zone. */

import type { ServedZone } from "#discovery-api/messages/about.ts";
import { describeLookupFailure } from "#lib/resolver.ts";
import type { DelegationFacts } from "../assess/delegation.ts";
import { openTimedResolver, queryOverTcp, queryServer } from "../dns-query.ts";
import { resolveHost } from "../resolve-host.ts";
import { hasAuthority, queryZone } from "./zone.ts";

/** The most addresses of one name server that are queried. */
const ADDRESSES_MAX = 8;

/** Queries this machine's resolver, the parent zone, and each name server over both UDP and TCP. */
export async function queryDelegation(zone: ServedZone, timeoutMs: number): Promise<DelegationFacts> {
  const resolver = await openTimedResolver(timeoutMs);
  const [resolverFailure, observed] = await Promise.all([
    resolver.resolveSoa(zone.name).then(
      () => undefined,
      (failure: unknown) => describeLookupFailure(zone.name, failure),
    ),
    queryZone(zone.name, { names: { https: zone.name, http: zone.name }, resolver, timeoutMs }),
  ]);
  const delegated = observed?.name === zone.name ? observed.servers : [];
  // Query the service's own name servers even if they are not delegated to, so that the same run also finds a closed
  // port.
  const own = await Promise.all(
    zone.name_servers
      .filter(({ name }) => delegated.every((each) => each.name !== name))
      .map(async ({ name, addresses }) => {
        const found = addresses.length > 0 ? addresses : await resolveHost(name);
        return (found.length > 0 ? found.slice(0, ADDRESSES_MAX) : [""]).map((address) => ({
          name,
          address,
        }));
      }),
  );
  const servers = await Promise.all(
    [...delegated, ...own.flat()].map(async ({ name, address }) => {
      const [udp = false, tcp = false] = await Promise.all(
        (address === "" ? [] : [queryServer, queryOverTcp]).map(async (query) =>
          hasAuthority(await query(address, zone.name, "SOA", timeoutMs)),
        ),
      );
      return { name, address, udp, tcp };
    }),
  );
  return { zone, observed, resolverFailure, servers };
}
