/** Registers clusters with quorate and copies their records, so that all DNS servers serve the same zone. */
import { createHash } from "node:crypto";
import type { Resolver } from "node:dns/promises";
import { EnvironmentError } from "#lib/errors.ts";
import { createResolver } from "./resolver.ts";
import type { Quorate } from "./servers/quorate.ts";

export interface Target {
  /** Without the final dot. */
  readonly name: string;
  readonly port: number;
  readonly address: string;
}

export interface Service {
  /** `_etcd-server._tcp.DOMAIN`, without the final dot. */
  readonly name: string;
  readonly targets: readonly Target[];
}

export interface PublishedZone {
  readonly origin: string;
  readonly services: readonly Service[];
  /** All records in the form of a master file, if a peer needs more than those of `services`. */
  readonly file?: string;
}

export const MEMBERS = 3;
const PEER_PORT = 2380;
const TTL_SECONDS = 300;

/** etcd's member id: the first 8 bytes of SHA-1 over peer URL and discovery URL (etcd `membership/member.go`). */
export function computeMemberId(peerUrl: string, discoveryUrl: string): string {
  const digest = createHash("sha1").update(peerUrl).update(discoveryUrl).digest();
  return digest.readBigUInt64BE().toString(16);
}

/** Registers one member as etcd does. @throws EnvironmentError when it is rejected. */
export async function register(discoveryUrl: string, name: string, address: string): Promise<void> {
  const peerUrl = `http://${address}:${PEER_PORT}`;
  const response = await fetch(`${discoveryUrl}/${computeMemberId(peerUrl, discoveryUrl)}?prevExist=false`, {
    method: "PUT",
    body: new URLSearchParams({ value: `${name}=${peerUrl}` }),
  });
  if (!response.ok)
    throw new EnvironmentError(
      "benchmark_failed",
      `PUT ${name}: ${response.status} ${await response.text()}`,
    );
}

/** Fills quorate with `count` clusters of three and reads back what it publishes for them. */
export async function publish(quorate: Quorate, count: number): Promise<PublishedZone> {
  const resolver = createResolver(quorate.dnsPort);
  const services: Service[] = [];
  for (let cluster = 0; cluster < count; cluster++) {
    const discoveryUrl = await (await fetch(`${quorate.url}/new?size=${MEMBERS}`)).text();
    for (let member = 0; member < MEMBERS; member++) {
      await register(discoveryUrl, `infra${member}`, `10.${cluster >> 8}.${cluster & 255}.${10 + member}`);
    }
    const name = `_etcd-server._tcp.${(await (await fetch(`${discoveryUrl}?domain`)).text()).trim()}`;
    services.push({ name, targets: await readBack(resolver, name) });
  }
  return { origin: quorate.zone, services };
}

/** Resolves a service's targets, sorted by name. */
async function readBack(resolver: Resolver, service: string): Promise<Target[]> {
  const records = await resolver.resolveSrv(service);
  const targets = await Promise.all(
    records.map(async ({ name, port }) => ({ name, port, address: (await resolver.resolve4(name)).join() })),
  );
  return targets.toSorted((a, b) => a.name.localeCompare(b.name));
}

/** Checks a DNS server against the zone. @throws EnvironmentError if its answers for the first ten services differ. */
export async function checkAnswers(port: number, zone: PublishedZone, program: string): Promise<void> {
  const resolver = createResolver(port);
  for (const { name, targets } of zone.services.slice(0, 10)) {
    const got = await readBack(resolver, name);
    if (targets.length !== MEMBERS || JSON.stringify(got) !== JSON.stringify(targets)) {
      throw new EnvironmentError("benchmark_failed", `${program} answers ${JSON.stringify(got)} for ${name}`);
    }
  }
}

/** Formats the zone as a master file (RFC 1035 §5.1). */
export function formatZoneFile({ origin, services, file }: PublishedZone): string {
  if (file !== undefined) return file;
  const records = services.flatMap(({ name, targets }) =>
    targets.flatMap((target) => [
      `${name}. ${TTL_SECONDS} IN SRV 0 1 ${target.port} ${target.name}.`,
      `${target.name}. ${TTL_SECONDS} IN A ${target.address}`,
    ]),
  );
  return [
    `${origin}. ${TTL_SECONDS} IN SOA ns.${origin}. hostmaster.${origin}. 1 3600 600 86400 60`,
    `${origin}. ${TTL_SECONDS} IN NS ns.${origin}.`,
    `ns.${origin}. ${TTL_SECONDS} IN A 127.0.0.1`,
    ...records,
    "",
  ].join("\n");
}

/** Returns the lines of dnsperf's query file: equal numbers of SRV and A queries, shuffled. */
export function listQueries({ services }: PublishedZone): string[] {
  const lines = services.flatMap(({ name, targets }) =>
    targets.flatMap((target) => [`${name} SRV`, `${target.name} A`]),
  );
  // A stride that shares no factor with the number of lines visits each line once, far from its neighbours.
  let stride = Math.max(1, Math.floor(lines.length * 0.618));
  while (greatestCommonDivisor(stride, lines.length) !== 1) stride++;
  return lines.map((_line, at) => lines[(at * stride) % lines.length] ?? "");
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}
