/**
 * The records that secondaries get: all of a zone, or the difference between two of its versions. They depend only on
 * the stored tokens and never on the time, so an expired token stays until it is deleted, which raises the serial.
 */
import { ownLane } from "#lib/limits/scheduler.ts";
import type { OnDamaged, RegistryChanges, RegistryVersion, RegistryView } from "../registry/journal.ts";
import type { PublishedCluster, RRset } from "../rules/dns-records.ts";
import { isHashedLabel, isHostLabel, plainLabelToToken } from "../rules/domain-name.ts";
import type { Responder } from "./responder.ts";
import { getChildLabel, getParentDomain, type Zone } from "./zone.ts";

/** BIND's default `max-records-per-type`. This many records of up to 530 bytes also fit in one message. */
const SET_RECORDS_MAX = 100;
/** A transfer builds the records of this many clusters at a time. */
const CLUSTERS_PER_TURN = 8;

/** Its generators yield a list of record sets for each cluster, even an empty one, so that callers notice the time pass. */
export class ZoneContents {
  readonly #zone: Zone;
  readonly #responder: Pick<Responder, "buildParts">;
  readonly #onDamaged: OnDamaged;
  #clusters = 0;

  /** @param onDamaged Called for each token that is left out because its records cannot be built. */
  constructor(zone: Zone, responder: Pick<Responder, "buildParts">, onDamaged: OnDamaged) {
    this.#zone = zone;
    this.#responder = responder;
    this.#onDamaged = onDamaged;
  }

  /** Yields the whole zone, without its SOA record. */
  async *listAll(version: RegistryVersion): AsyncGenerator<readonly RRset[]> {
    yield [...this.#zone.records, ...this.#zone.delegations];
    for await (const cluster of version.all(this.#onDamaged)) {
      const sets: RRset[] = [];
      for (const [origin, records] of this.#buildParts(cluster)) {
        const mayBeHidden = origin !== cluster.domain && this.#isContested(origin);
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
      // The old view is read last, because it is the one that notices when the journal has moved on.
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
      this.#onDamaged(cluster.token, error);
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
  return set.type !== "SRV" || set.data.every(({ target }) => target.split(".").every(isHostLabel));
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
