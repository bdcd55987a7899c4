/** The response to `GET /about`: the settings of a service that `quorate doctor` checks from outside. Pure. */

export interface About {
  /** The start of each discovery URL that this client would get, without a trailing slash. */
  readonly url: string;
  /** Whether the service runs with `--public`. */
  readonly public: boolean;
  /** Whether the service obtains its certificate through ACME, and therefore needs port 80. */
  readonly acme: boolean;
  /** The operator's email address. */
  readonly contact?: string | undefined;
  /** Empty if DNS is disabled. */
  readonly zones: readonly ServedZone[];
}

/** All names are in lower case, without a trailing dot. */
export interface ServedZone {
  readonly name: string;
  /** Only a name server inside the zone has `addresses`, which the parent zone needs as glue. */
  readonly name_servers: readonly { readonly name: string; readonly addresses: readonly string[] }[];
}

/** Lists the name servers inside a zone that have no address there. A zone with such a server is invalid. */
export function listAddresslessServers(zone: ServedZone): readonly string[] {
  return zone.name_servers
    .filter(({ name, addresses }) => addresses.length === 0 && `.${name}`.endsWith(`.${zone.name}`))
    .map(({ name }) => name);
}

/** Returns the records that the parent zone needs, in zone-file syntax. */
export function formatDelegationRecords(zone: ServedZone): readonly string[] {
  return zone.name_servers.flatMap(({ name, addresses }) => [
    `${zone.name}. IN NS ${name}.`,
    ...addresses.map((address) => `${name}. IN ${address.includes(":") ? "AAAA" : "A"} ${address}`),
  ]);
}
