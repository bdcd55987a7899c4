/** Programs that find the cluster through DNS. They know nothing but the records, which they cache for their TTL. */
import type { RRset } from "#discovery/rules/dns/dns-records.ts";
import { DOMAIN, type Endpoint, getAddress, getMachine, type Scheme } from "./etcd.ts";
import type { World } from "./world.ts";

export const SHARED_NAME = `client.${DOMAIN}`;
/** The zone's limit for caching that a name has no records. */
const NEGATIVE_TTL_MS = 2000;

export interface SrvEndpoint extends Endpoint {
  readonly target: string;
}

export class Resolver {
  readonly #world: World;
  readonly #cache: Map<string, { readonly set: RRset | undefined; readonly until: number }> | undefined;

  constructor(world: World, hasCache: boolean) {
    this.#world = world;
    this.#cache = hasCache ? new Map() : undefined;
  }

  /** Returns the records of both schemes, those with TLS first, as etcd's `client/pkg/srv` does. */
  listSrv(service = "_etcd-client"): SrvEndpoint[] {
    return (["https", "http"] as const).flatMap((scheme) => {
      const set = this.#query(`${service}${scheme === "https" ? "-ssl" : ""}._tcp.${DOMAIN}`);
      return (set?.type === "SRV" ? set.data : []).flatMap(({ target, port }) =>
        this.listAddresses(target).map((address) => ({ scheme, address, port, target })),
      );
    });
  }

  listAddresses(name: string): readonly string[] {
    if (!name.endsWith(DOMAIN)) return [getAddress(getMachine(name))];
    const set = this.#query(name);
    return set?.type === "A" ? set.data : [];
  }

  /** While the service is down, a secondary name server has its last records. */
  #query(name: string): RRset | undefined {
    const { service, time } = this.#world;
    const cached = this.#cache?.get(name);
    if (cached !== undefined && time.now < cached.until) return cached.set;
    const set = service.query(name);
    this.#cache?.set(name, { set, until: time.now + (set ? set.ttl * 1000 : NEGATIVE_TTL_MS) });
    return set;
  }
}

export class Client {
  /** `SRV`, or the host name in its configuration. */
  readonly name: string;
  /** A client without TLS has no CA, and one with TLS does not fall back. */
  #scheme: Scheme = "http";
  #port = 2379;
  readonly #resolver: Resolver;

  constructor(name: string, resolver: Resolver) {
    this.name = name;
    this.#resolver = resolver;
  }

  /** Its operator sets the scheme and the port to those that the records have now. */
  configure(records: readonly SrvEndpoint[]): void {
    const addresses = this.name === "SRV" ? undefined : this.#resolver.listAddresses(this.name);
    const record = records.find(({ address }) => addresses?.includes(address) ?? true);
    this.#scheme = record?.scheme ?? this.#scheme;
    this.#port = record?.port ?? this.#port;
  }

  /** Returns the endpoints over which it spreads its requests. */
  listEndpoints(): readonly Endpoint[] {
    const scheme = this.#scheme;
    if (this.name !== "SRV")
      return this.#resolver
        .listAddresses(this.name)
        .map((address) => ({ scheme, address, port: this.#port }));
    // Go's client takes the scheme of its first endpoint for all of them.
    const records = this.#resolver.listSrv();
    return records[0]?.scheme === scheme ? records.map((record) => ({ ...record, scheme })) : [];
  }
}
