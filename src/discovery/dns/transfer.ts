/**
 * Zone transfers over TCP. IXFR (RFC 1995) sends the changes since the secondary's serial, condensed into one
 * difference. If the registry no longer knows them, it sends the whole zone, as AXFR (RFC 5936) does. A change during a
 * transfer has a higher serial, so its NOTIFY triggers another transfer.
 */
import { Packet } from "dns2";
import type { Logger } from "pino";
import { assert } from "#lib/assert.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { Networks } from "#lib/networks.ts";
import type { RegistryChanges, RegistryVersion, RegistryView } from "../registry/journal.ts";
import type { Token } from "../rules/cluster.ts";
import type { PublishedCluster, RRset } from "../rules/dns/dns-records.ts";
import { hasOnlyHostLabels, isHashedLabel, plainLabelToToken } from "../rules/dns/domain-name.ts";
import { hashToken } from "../rules/hash-token.ts";
import type { LiveTokens } from "../service/live-tokens.ts";
import { MessageWriter, POINTER_REACH } from "./message.ts";
import { CLASS, FLAG, MESSAGE_BYTES_MAX, OPCODE, OPT_BYTES, RCODE, TYPE } from "./protocol.ts";
import { type DnsQuery, readQuery } from "./query.ts";
import { buildEmptyReply, writeOpt } from "./reply.ts";
import type { Responder } from "./responder.ts";
import { buildSoa, getChildLabel, getParentDomain, toSoaSerial, type Zone } from "./zone.ts";

/** The maximum number of concurrent transfers. Further requests get SERVFAIL, which secondaries retry. */
const TRANSFERS_MAX = 10;
/** Up to this many changed tokens are always sent as a difference. More only are if most tokens have not changed. */
const FEW_TOKENS = 1000;
/** A message is sent after this long even if it is not full, because both ends close an idle connection. */
const MESSAGE_MS_MAX = 2000;

export interface TransferOptions {
  readonly responder: Pick<Responder, "findZoneByName" | "getSoa" | "buildParts">;
  readonly tokens: Pick<LiveTokens, "readVersion" | "checkReady">;
  /** The networks that may transfer zones. */
  readonly allowed: Networks;
  readonly logger: Logger;
}

/** A store's error needs no token, because it says where the record is. */
type OnOmitted = (error: unknown, token?: Token) => void;

interface TransferPlan {
  readonly type: "axfr" | "ixfr";
  readonly serial: number;
  /** The records in sending order, a few sets at a time. */
  readonly parts: readonly (AsyncIterable<readonly RRset[]> | Iterable<readonly RRset[]>)[];
}

export class ZoneTransfers {
  readonly #options: TransferOptions;
  readonly #logRejection = createThrottledLog((fields, msg) => this.#options.logger.warn(fields, msg));
  readonly #logDamage = createThrottledLog((fields, msg) => this.#options.logger.warn(fields, msg));
  #running = 0;
  /** The number of successful transfers, by what they sent: the whole zone or a difference. */
  readonly completed = { axfr: 0, ixfr: 0 };
  /** How often a transfer has skipped a damaged token. */
  omittedTokens = 0;

  constructor(options: TransferOptions) {
    this.#options = options;
  }

  /** Answers a TCP query, or returns undefined if it is not a transfer request. */
  answer(message: Uint8Array, from: string): Uint8Array | AsyncIterable<Uint8Array> | undefined {
    const { responder, allowed } = this.#options;
    const query = readQuery(message);
    // The responder rejects invalid queries.
    if (query?.problem !== RCODE.NOERROR || query.opcode !== OPCODE.QUERY || query.class !== CLASS.IN)
      return undefined;
    if (query.type !== TYPE.AXFR && query.type !== TYPE.IXFR) return undefined;

    const zone = responder.findZoneByName(query.name);
    if (!allowed.has(from)) {
      const cure = "allow the client with --dns-secondary or --dns-allow-transfer";
      this.#logRejection({ from, zone: zone?.name, cure }, "refused a zone transfer");
      return buildEmptyReply(query, message, RCODE.REFUSED);
    }
    if (zone === undefined) return buildEmptyReply(query, message, RCODE.NOTAUTH);
    const soa = responder.getSoa(zone);
    const serial = query.type === TYPE.IXFR ? readClientSerial(message) : undefined;
    if (serial !== undefined && countSerialsBehind(serial, soa.data[0]?.serial ?? 0) <= 0)
      return buildUpToDateReply(query, zone, soa);
    if (this.#running >= TRANSFERS_MAX) return buildEmptyReply(query, message, RCODE.SERVFAIL);
    return this.#stream(query, zone, from, serial);
  }

  /** @param since The secondary's serial, if it accepts a difference. */
  async *#stream(query: DnsQuery, zone: Zone, from: string, since?: number): AsyncGenerator<Uint8Array> {
    this.#running++;
    const startedAt = performance.now();
    try {
      const { type, serial, parts } = await this.#plan(zone, since);
      let writer = startMessage(query, zone.name);
      let sentAt = performance.now();
      let records = 0;
      let bytes = 0;
      const finish = (): Uint8Array => {
        const message = finishMessage(writer, query);
        bytes += message.length;
        writer = startMessage(query);
        sentAt = performance.now();
        return message;
      };
      for (const part of parts) {
        for await (const sets of part) {
          // Names beyond a pointer's reach cannot be referred to, so a fuller message would repeat them.
          const isDue = writer.length >= POINTER_REACH || performance.now() - sentAt > MESSAGE_MS_MAX;
          // The first message needs two records, from which the secondary tells the type of the transfer.
          if (records > 1 && isDue) yield finish();
          for (const set of sets) {
            records += set.data.length;
            if (writer.add("answer", set)) continue;
            yield finish();
            const fits = writer.add("answer", set);
            assert(
              fits,
              () => `${set.data.length} ${set.type} records of ${set.name} do not fit in one message`,
            );
          }
        }
      }
      yield finish();
      this.completed[type]++;
      const tookMs = Math.round(performance.now() - startedAt);
      const fields = { zone: zone.name, to: from, type, since, serial, records, bytes, tookMs };
      this.#options.logger.info(fields, "transferred a zone");
    } catch (error) {
      // The registry may have been closed during a long transfer. Report that as a shutdown.
      this.#options.tokens.checkReady();
      throw error;
    } finally {
      this.#running--;
    }
  }

  /** Chooses between a difference (RFC 1995 §4) and the whole zone (RFC 5936 §2.2). */
  async #plan(zone: Zone, since: number | undefined): Promise<TransferPlan> {
    const { responder, tokens } = this.#options;
    const onDamaged: OnOmitted = (error, token) => {
      this.omittedTokens++;
      const fields = { zone: zone.name, "token-hash": token && hashToken(token), error };
      this.#logDamage(fields, "left a damaged token out of a zone transfer");
    };
    const contents = new ZoneContents(zone, responder, onDamaged);
    const version = await tokens.readVersion(onDamaged);
    const serial = toSoaSerial(version.index);
    const soa = [[buildSoa(zone, serial)]];
    const changes =
      since === undefined
        ? undefined
        : await findChanges(version, version.index - countSerialsBehind(since, serial));
    if (since === undefined || changes === undefined)
      return { type: "axfr", serial, parts: [soa, contents.listAll(version), soa] };
    const deleted = contents.listDifference("deleted", changes, version);
    const added = contents.listDifference("added", changes, version);
    return { type: "ixfr", serial, parts: [soa, [[buildSoa(zone, since)]], deleted, soa, added, soa] };
  }
}

/** Returns undefined if the changes are not known, or if the whole zone is less work, as after a mass expiry. */
async function findChanges(version: RegistryVersion, since: number): Promise<RegistryChanges | undefined> {
  const changes = since < version.index ? await version.findChanges(since) : undefined;
  if (changes === undefined || changes.tokens.size <= FEW_TOKENS) return changes;
  return changes.tokens.size < (await version.countTokens()) / 2 ? changes : undefined;
}

/** Builds the reply for a client that is up to date (RFC 1995 §2). */
function buildUpToDateReply(query: DnsQuery, zone: Zone, soa: RRset): Uint8Array {
  const writer = startMessage(query, zone.name);
  writer.add("answer", soa);
  return finishMessage(writer, query);
}

/**
 * Starts one message of a transfer.
 * @param zone Set only for the first message, which repeats the question.
 */
function startMessage(query: DnsQuery, zone?: string): MessageWriter {
  const flags = FLAG.QR | FLAG.AA | (query.flags & FLAG.RD);
  const header = { id: query.id, flags, opcode: OPCODE.QUERY, rcode: RCODE.NOERROR };
  const writer = new MessageWriter(header, MESSAGE_BYTES_MAX - OPT_BYTES);
  if (zone !== undefined) writer.writeQuestion(zone, query.type);
  return writer;
}

function finishMessage(writer: MessageWriter, query: DnsQuery): Uint8Array {
  const message = writer.finish();
  if (!query.edns) return message;
  const withOpt = Buffer.allocUnsafe(message.length + OPT_BYTES);
  withOpt.set(message);
  writeOpt(withOpt, message.length, query, RCODE.NOERROR, 0);
  return withOpt;
}

/** Returns the serial in an IXFR query's authority section, if there is one (RFC 1995 §3). The query must be valid. */
function readClientSerial(message: Uint8Array): number | undefined {
  return Packet.parse(Buffer.from(message)).authorities[0]?.serial;
}

/** Returns how far the client is behind us, in RFC 1982 arithmetic. It is negative if the client is ahead. */
function countSerialsBehind(client: number, ours: number): number {
  return (ours - client) | 0;
}

// ---- the records
// The records that secondaries get: all of a zone, or the difference between two of its versions. They depend only on
// the stored tokens and never on the time, so an expired token stays until it is deleted, which raises the serial.

/** BIND's default `max-records-per-type`. This many records of up to 530 bytes also fit in one message. */
const SET_RECORDS_MAX = 100;
/** A transfer builds the records of this many clusters at a time. */
const CLUSTERS_PER_TURN = 8;

/** Its generators yield a list of record sets for each cluster, even an empty one, so that callers notice the time pass. */
export class ZoneContents {
  readonly #zone: Zone;
  readonly #responder: Pick<Responder, "buildParts">;
  readonly #onDamaged: OnOmitted;
  #clusters = 0;

  /** @param onDamaged Called for each token that is left out because its records cannot be built. */
  constructor(zone: Zone, responder: Pick<Responder, "buildParts">, onDamaged: OnOmitted) {
    this.#zone = zone;
    this.#responder = responder;
    this.#onDamaged = onDamaged;
  }

  /** Yields the whole zone, without its SOA record. */
  async *listAll(version: RegistryVersion): AsyncGenerator<readonly RRset[]> {
    yield [...this.#zone.records, ...this.#zone.delegations];
    for await (const cluster of version.all()) {
      const sets: RRset[] = [];
      for (const [origin, records] of this.#buildParts(cluster)) {
        const mayBeHidden = origin !== cluster.settings.domain && this.#isContested(origin);
        if (!mayBeHidden || (await version.findByDomain(origin)) === undefined) sets.push(...records);
      }
      yield sets;
      await this.#takeTurns();
    }
  }

  /** Yields the records that the changes have deleted or added. It only holds one token's records at a time. */
  async *listDifference(
    kind: "deleted" | "added",
    { tokens, before }: RegistryChanges,
    after: RegistryView,
  ): AsyncGenerator<readonly RRset[]> {
    const contested = new Set<string>();
    for (const token of tokens) {
      // Old journal entries can be dropped during a transfer. Only a read of the old view notices that, so it comes last.
      const newParts = this.#buildParts(await after.find(token));
      const oldParts = this.#buildParts(await before.find(token));
      const sets: RRset[] = [];
      for (const origin of new Set([...oldParts.keys(), ...newParts.keys()])) {
        if (contested.has(origin)) continue;
        let newSets = newParts.get(origin) ?? [];
        let oldSets = oldParts.get(origin) ?? [];
        if (this.#isContested(origin)) {
          contested.add(origin);
          newSets = await this.#findContestedSets(after, origin);
          oldSets = await this.#findContestedSets(before, origin);
        }
        sets.push(...(kind === "deleted" ? subtract(oldSets, newSets) : subtract(newSets, oldSets)));
      }
      yield sets;
      await this.#takeTurns();
    }
  }

  /** Whether both a custom token and a cluster's own domain can have this name. The domain then hides the token. */
  #isContested(origin: string): boolean {
    const { holdsTokens, holdsDomains, name } = this.#zone;
    const isShared = holdsTokens && holdsDomains && getParentDomain(origin) === name;
    return isShared && !isHashedLabel(getChildLabel(origin, name));
  }

  async #findContestedSets(view: RegistryView, origin: string): Promise<readonly RRset[]> {
    const token = plainLabelToToken(getChildLabel(origin, this.#zone.name));
    const cluster = (await view.findByDomain(origin)) ?? (token && (await view.find(token)));
    return this.#buildParts(cluster).get(origin) ?? [];
  }

  /** Returns the sets that a cluster sends to secondaries, by the name that they are below. */
  #buildParts(cluster: PublishedCluster | undefined): ReadonlyMap<string, readonly RRset[]> {
    if (cluster === undefined) return new Map();
    try {
      const parts = this.#responder.buildParts(this.#zone, cluster);
      return new Map(parts.map(({ origin, records }) => [origin, records.filter(isTransferable)]));
    } catch (error) {
      this.#onDamaged(error, cluster.token);
      return new Map();
    }
  }

  async #takeTurns(): Promise<void> {
    if (++this.#clusters % CLUSTERS_PER_TURN === 0) await ownLane.nextTurn();
  }
}

/**
 * Whether secondaries will accept the set. One unacceptable set makes BIND reject the whole zone, and its `check-names`
 * requires an SRV target to be a host name, which excludes underscores. A set is either sent whole or left out, because
 * members that saw only some of their peers would bootstrap the wrong cluster.
 */
function isTransferable(set: RRset): boolean {
  if (set.data.length > SET_RECORDS_MAX) return false;
  return set.type !== "SRV" || set.data.every(({ target }) => hasOnlyHostLabels(target));
}

/** Returns the records of `sets` that `others` lacks. A record with another TTL counts as another record. */
function subtract(sets: readonly RRset[], others: readonly RRset[]): RRset[] {
  const toKey = ({ name, type, ttl }: RRset, value: unknown): string =>
    JSON.stringify([name, type, ttl, value]);
  const known = new Set(others.flatMap((set) => set.data.map((value) => toKey(set, value))));
  return sets
    .map((set) => ({ ...set, data: set.data.filter((value) => !known.has(toKey(set, value))) }) as RRset)
    .filter(({ data }) => data.length > 0);
}
