/** Turns DNS queries into replies, without any sockets. It tries the cache (answer-cache.ts) and then the registry. */

import { randomInt } from "node:crypto";
import { identifyNetwork } from "#lib/limits/client.ts";
import { InFlightLimit } from "#lib/limits/in-flight-limit.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { ClusterChange } from "../registry/change-listeners.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { getDnsLabel } from "../rules/dns-label.ts";
import type { RRset } from "../rules/dns-records.ts";
import { isHashedLabel, isWithin, normalizeDnsName } from "../rules/domain-name.ts";
import type { Discovery } from "../service/service.ts";
import { AnswerCache, createScopes, type Scopes, UNCHANGING } from "./answer-cache.ts";
import { buildClusterRecords, listClusterNames, type Site } from "./cluster-records.ts";
import { findFirstExpiry, type LookupOutcome, lookup, type ZonePart } from "./lookup.ts";
import { LookupQueues } from "./lookup-queues.ts";
import { MessageWriter, type Section } from "./message.ts";
import { getChildLabel, getParentDomain } from "./name.ts";
import { FLAG, MESSAGE_BYTES_MAX, OPCODE, OPT_BYTES, RCODE, type Rcode, TYPE } from "./protocol.ts";
import { checkQuery, type DnsQuery, readQuery, readQuestionLabels, UNUSABLE_LABEL } from "./query.ts";
import { RecordCache } from "./record-cache.ts";
import { buildEmptyReply, buildReply, type DnsAnswer, type DnsReply, getReplyBytesMax } from "./reply.ts";
import { isTransferable } from "./transferable.ts";
import { TruncationBudget } from "./truncation-budget.ts";
import { buildSoa, buildZones, findZone, toSoaSerial, type Zone, type ZoneOptions } from "./zone.ts";

/** A zone transfer builds the records of this many clusters at a time. */
const CLUSTERS_PER_TURN = 8;

export type Transport = "udp" | "tcp";

export type ClusterSource = Pick<
  Discovery,
  "index" | "findByLabel" | "findByDomain" | "hasDomainBelow" | "all" | "onChange"
>;

/** Plain values, which can be sent to another thread. */
export interface ResponderSettings extends ZoneOptions {
  /** The port in `_etcd-client` records. */
  readonly clientPort: number;
  /** Shares cache invalidation between threads. At least one thread must receive the registry's changes. */
  readonly scopes?: Scopes;
}

export interface ResponderOptions extends ResponderSettings {
  readonly discovery: ClusterSource;
}

export interface ResponderStats {
  /** Queries answered from the cache. */
  readonly hits: number;
  /** Queries that needed a lookup. */
  readonly misses: number;
  /** The current size of the cache. */
  readonly bytes: number;
}

interface ClusterPart extends ZonePart {
  readonly origin: string;
}

interface LookupResult {
  readonly outcome: LookupOutcome;
  /** When the first token that the outcome depends on expires. */
  readonly expiresAt?: number;
}

/**
 * The maximum number of queries that wait for the registry. Further queries from busy networks get SERVFAIL, which
 * resolvers retry.
 */
const PENDING_MAX = 4096;

export class Responder {
  /** Longest name first. */
  readonly zones: readonly Zone[];
  readonly #options: ResponderOptions;
  readonly #source: ClusterSource;
  readonly #answers: AnswerCache;
  readonly #records = new RecordCache();
  readonly #queues = new LookupQueues();
  readonly #truncations = new TruncationBudget();
  readonly #unsubscribe: () => void;
  #hits = 0;
  #misses = 0;
  readonly #pending = new InFlightLimit(PENDING_MAX);

  /** @throws UsageError for an invalid zone, domain or name server. */
  constructor(options: ResponderOptions) {
    this.#options = options;
    this.#source = options.discovery;
    this.#answers = new AnswerCache(options.scopes ?? createScopes(createRandomSeed()));
    this.zones = buildZones(options);
    this.#unsubscribe = options.discovery.onChange((change) => this.#invalidate(change), {
      onReset: () => this.#answers.invalidateAll(),
    });
  }

  /**
   * Builds the reply to a message. The message may contain any bytes, and must not change until the reply is ready. The
   * caller owns the reply.
   * @param from The source address of the query.
   * @returns a promise only if the registry is needed. It rejects if the registry cannot be read.
   */
  respond(message: Uint8Array, transport: Transport, from?: string): DnsReply | Promise<DnsReply> {
    const query = readQuery(message);
    if (query === undefined) return undefined;
    const errorRcode = checkQuery(query);
    if (errorRcode !== RCODE.NOERROR) return buildEmptyReply(query, message, errorRcode);
    if (query.opcode === OPCODE.NOTIFY) {
      // A primary has nothing to fetch, so it only acknowledges a NOTIFY (RFC 1996 §3.10).
      return this.findZoneByName(readQuestionLabels(message).join(".")) === undefined
        ? buildEmptyReply(query, message, RCODE.NOTAUTH)
        : buildEmptyReply(query, message, RCODE.NOERROR, FLAG.AA);
    }
    const bytesMax = getReplyBytesMax(query, transport === "udp");
    if (query.type === TYPE.AXFR || query.type === TYPE.IXFR) {
      return this.#respondTransfer(query, message, bytesMax, transport);
    }

    const cached = this.#answers.find(message, query.questionEnd);
    if (cached !== undefined) {
      this.#hits++;
      return buildReply(cached, query, message, bytesMax, toSoaSerial(this.#source.index));
    }
    const name = readQuestionLabels(message).join(".");
    const zone = findZone(this.zones, name);
    if (zone === undefined) return buildEmptyReply(query, message, RCODE.REFUSED);
    this.#misses++;
    return this.#lookUp(query, message, bytesMax, zone, name, transport, from);
  }

  findZoneByName(name: string): Zone | undefined {
    const lower = name.toLowerCase();
    return this.zones.find((zone) => zone.name === lower);
  }

  getSoa(zone: Zone): Extract<RRset, { type: "SOA" }> {
    return buildSoa(zone, this.#source.index);
  }

  /**
   * Yields a snapshot of a zone without its SOA record, and without the sets that a secondary could reject.
   * This lists the addresses of all clusters, so it is only for secondaries.
   * @param onDamaged Called for each token that is left out because its records cannot be built.
   */
  async *listZoneRecords(
    zone: Zone,
    onDamaged?: (cluster: TokenCluster, error: unknown) => void,
  ): AsyncIterable<RRset> {
    yield* zone.records;
    yield* zone.delegations;
    // A token and a domain can have the same name. Send only one of them, because a secondary would merge their
    // records.
    const origins = new Set<string>();
    let count = 0;
    for await (const cluster of this.#source.all()) {
      if (++count % CLUSTERS_PER_TURN === 0) await ownLane.nextTurn();
      let parts: readonly ClusterPart[] = [];
      try {
        parts = this.#buildParts(zone, cluster);
      } catch (error) {
        onDamaged?.(cluster, error);
      }
      for (const { origin, records } of parts) {
        if (isContested(zone, origin)) {
          if (origins.has(origin) || (origin !== cluster.domain && (await this.#source.findByDomain(origin))))
            continue;
          origins.add(origin);
        }
        yield* records.filter(isTransferable);
      }
    }
  }

  listRecords(cluster: TokenCluster): readonly RRset[] {
    return this.zones.flatMap((zone) => this.#buildParts(zone, cluster).flatMap(({ records }) => records));
  }

  /** Returns the cluster's own domain if it is served, or else the token's name in the first `--dns-zone`. */
  getDomain(cluster: TokenCluster): string | undefined {
    const { domain } = cluster;
    if (domain !== undefined && findZone(this.zones, domain)?.holdsDomains === true) return domain;
    const zone = this.findZoneByName(normalizeDnsName(this.#options.zones[0] ?? "") ?? "");
    return zone && getOrigin(cluster, zone);
  }

  get stats(): ResponderStats {
    return { hits: this.#hits, misses: this.#misses, bytes: this.#answers.bytes };
  }

  close(): void {
    this.#unsubscribe();
  }

  /** Over UDP, IXFR gets the current SOA so that the client retries over TCP (RFC 1995 §2), and AXFR is invalid. */
  #respondTransfer(query: DnsQuery, message: Uint8Array, bytesMax: number, transport: Transport): DnsReply {
    // transfer.ts handles permitted TCP transfers before they get here.
    if (transport !== "udp") return buildEmptyReply(query, message, RCODE.REFUSED);
    if (query.type === TYPE.AXFR) return buildEmptyReply(query, message, RCODE.FORMERR);
    const name = readQuestionLabels(message).join(".");
    const zone = this.findZoneByName(name);
    if (zone === undefined) return buildEmptyReply(query, message, RCODE.NOTAUTH);
    const answer = encode(query, message, RCODE.NOERROR, { answer: [buildSoa(zone, 0)] });
    return buildReply(answer, query, message, bytesMax, toSoaSerial(this.#source.index));
  }

  #lookUp(
    query: DnsQuery,
    message: Uint8Array,
    bytesMax: number,
    zone: Zone,
    name: string,
    transport: Transport,
    from: string | undefined,
  ): DnsReply | Promise<DnsReply> {
    const label = name === zone.name ? undefined : getChildLabel(name, zone.name);
    const scope = this.#getScope(zone, label);
    const generation = this.#answers.getGeneration(scope);
    const cacheAndReply = ({ outcome, expiresAt }: LookupResult): DnsReply => {
      const answer = encodeOutcome(query, message, zone, outcome);
      this.#answers.put(
        answer,
        query.questionEnd,
        scope,
        generation,
        outcome.type === "nameError",
        expiresAt,
      );
      return buildReply(answer, query, message, bytesMax, toSoaSerial(this.#source.index));
    };
    if (scope === UNCHANGING)
      return cacheAndReply({ outcome: lookup(buildFixedPart(zone), name, query.type) });
    const network = identifyNetwork(from ?? "");
    // Only UDP queries are queued here. TCP clients already take turns through their lanes.
    const isQueued = transport === "udp" && from !== undefined;
    // Reply with TC rather than an error. The source address may be forged, and its real owner can then retry over TCP.
    if (isQueued && this.#queues.isFull(network))
      return this.#truncations.take() ? buildEmptyReply(query, message, RCODE.NOERROR, FLAG.TC) : undefined;
    if (!this.#pending.take(network)) return buildEmptyReply(query, message, RCODE.SERVFAIL);
    const lookUp = (): Promise<LookupResult> =>
      this.#lookUpInRegistry(zone, name, label, query.type, generation);
    return (isQueued ? this.#queues.run(network, lookUp) : lookUp())
      .then(cacheAndReply)
      .finally(() => this.#pending.release(network));
  }

  async #lookUpInRegistry(
    zone: Zone,
    name: string,
    label: string | undefined,
    type: number,
    generation: number,
  ): Promise<LookupResult> {
    const domains = zone.holdsDomains ? listCandidateDomains(zone, name) : [];
    const loadParts = (method: "findByLabel" | "findByDomain", key: string): Promise<readonly ZonePart[]> =>
      this.#records.get(`${zone.name} ${method} ${key}`, generation, async () => {
        const cluster = await this.#source[method](key);
        return cluster === undefined ? [] : this.#buildParts(zone, cluster);
      });
    const [labelled, ...owned] = await Promise.all([
      zone.holdsTokens && label !== undefined ? loadParts("findByLabel", label) : [],
      ...domains.map((domain) => loadParts("findByDomain", domain)),
    ]);
    // The owner of a domain takes precedence over a custom token with the same name.
    const isOwned = owned[domains.indexOf(`${label}.${zone.name}`)]?.length;
    const found = (isOwned ? owned : [labelled, ...owned]).flat();
    const expiresAt = findFirstExpiry(found);
    const outcome = lookup(joinParts([buildFixedPart(zone), ...found]), name, type);
    // A name also exists if a cluster owns a domain below it.
    if (outcome.type === "nameError" && domains.length > 0 && (await this.#source.hasDomainBelow(name))) {
      return { outcome: { type: "noData" }, expiresAt };
    }
    return { outcome, expiresAt };
  }

  /** Returns a cluster's records in a zone: those below its label and those in its own domain. */
  #buildParts(zone: Zone, cluster: TokenCluster): readonly ClusterPart[] {
    const { clientPort } = this.#options;
    // Drop records that would replace the zone's own: a member's ID or a custom token can match the name of a child
    // zone or a name server.
    const isAllowed = ({ name, type }: RRset): boolean =>
      findZone(this.zones, name.toLowerCase()) === zone && (type === "TXT" || !zone.taken.has(name));
    const buildPart = (origin: string, labels: Site["labels"]): ClusterPart => ({
      origin,
      records: buildClusterRecords(cluster, { origin, labels, taken: zone.taken, clientPort }).filter(
        isAllowed,
      ),
      names: listClusterNames(origin, cluster.srvName),
      expiresAt: cluster.expiresAt,
    });
    const parts: ClusterPart[] = [];
    const origin = zone.holdsTokens ? getOrigin(cluster, zone) : undefined;
    if (origin !== undefined) parts.push(buildPart(origin, "id"));
    const { domain } = cluster;
    if (zone.holdsDomains && domain !== undefined && findZone(this.zones, domain) === zone) {
      parts.push(buildPart(domain, "name"));
    }
    return parts;
  }

  /**
   * Returns the cache scope of a name. A zone that holds custom domains is a single scope, because there are few
   * domains, and one domain can affect the names of another.
   */
  #getScope(zone: Zone, label: string | undefined): number {
    if (zone.holdsDomains) return this.#answers.getScope(zone.name);
    return label === undefined || label === UNUSABLE_LABEL ? UNCHANGING : this.#answers.getScope(label);
  }

  #invalidate({ before, after }: ClusterChange): void {
    const cluster = after ?? before;
    const label = cluster && getDnsLabel(cluster);
    const domain = cluster?.domain;
    for (const zone of this.zones) {
      const isOwned = domain !== undefined && findZone(this.zones, domain) === zone;
      if (isOwned || (zone.holdsTokens && label !== undefined))
        this.#answers.invalidate(this.#getScope(zone, label));
    }
  }
}

/** Returns 32 random bits for a hash function, so that an attacker cannot choose inputs that collide. */
export function createRandomSeed(): number {
  return randomInt(2 ** 32);
}

/** Whether both a custom token and a cluster's own domain can have this name. */
function isContested(zone: Zone, origin: string): boolean {
  const isShared = zone.holdsTokens && zone.holdsDomains && getParentDomain(origin) === zone.name;
  return isShared && !isHashedLabel(getChildLabel(origin, zone.name));
}

function getOrigin(cluster: TokenCluster, zone: Zone): string | undefined {
  const label = getDnsLabel(cluster);
  return label && `${label}.${zone.name}`;
}

/** Returns the records that do not depend on clusters. `buildReply` fills in the SOA serial. */
function buildFixedPart(zone: Zone): ZonePart {
  return { records: [buildSoa(zone, 0), ...zone.records], names: [...zone.taken] };
}

function joinParts(parts: readonly ZonePart[]): ZonePart {
  return { records: parts.flatMap((part) => part.records), names: parts.flatMap((part) => part.names) };
}

/**
 * Returns the domains in the zone whose clusters could have records at a name: the name itself, its parent
 * (`infra0.DOMAIN`) and its grandparent (`_etcd-server._tcp.DOMAIN`).
 */
function listCandidateDomains(zone: Zone, name: string): readonly string[] {
  if (name.includes(UNUSABLE_LABEL)) return [];
  return [name, getParentDomain(name), getParentDomain(getParentDomain(name))].filter((domain) =>
    isWithin(domain, zone.name),
  );
}

function encodeOutcome(query: DnsQuery, message: Uint8Array, zone: Zone, outcome: LookupOutcome): DnsAnswer {
  if (outcome.type === "success")
    return encode(query, message, RCODE.NOERROR, {
      answer: [outcome.answer],
      additional: outcome.additional,
    });
  const rcode = outcome.type === "nameError" ? RCODE.NXDOMAIN : RCODE.NOERROR;
  return encode(query, message, rcode, { authority: [buildSoa(zone, 0)] });
}

/** Encodes an answer, or SERVFAIL if the records exceed the largest possible message. */
function encode(
  query: DnsQuery,
  message: Uint8Array,
  rcode: Rcode,
  { answer = [], authority = [], additional = [] }: Partial<Record<Section, readonly RRset[]>>,
): DnsAnswer {
  const flags = rcode === RCODE.SERVFAIL ? FLAG.QR : FLAG.QR | FLAG.AA;
  const header = { id: 0, flags, opcode: OPCODE.QUERY, rcode };
  const writer = new MessageWriter(header, MESSAGE_BYTES_MAX - OPT_BYTES);
  writer.echoQuestion(message, query.questionEnd);
  const fits =
    answer.every((set) => writer.add("answer", set)) &&
    authority.every((set) => writer.add("authority", set));
  if (!fits) return encode(query, message, RCODE.SERVFAIL, {});
  const additionalAt = writer.length;
  for (const set of additional) if (!writer.add("additional", set)) break;
  // A small buffer from Node's pool would keep its whole slab in memory for as long as the answer is cached.
  const wire = Buffer.allocUnsafeSlow(writer.length);
  wire.set(writer.finish());
  return { wire, additionalAt, serialAt: writer.serialAt };
}
