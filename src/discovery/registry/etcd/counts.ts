/**
 * The size of the registry, for metrics. Counting keys would take time in proportion to the tokens, so each front end adds
 * its own changes to one shared key. A crash loses the last second of them, which a daily recount corrects.
 */
import { parseJsonObject } from "#lib/json-object.ts";
import type { Pair } from "#wire/etcd/keyspace.ts";
import type { StoreStats } from "../store.ts";
import { scanTokens } from "./scan.ts";
import { isUncertain, type StoreLink } from "./store-link.ts";
import { clusterIn, type TokenRecord } from "./token-record.ts";

const RECOUNT_INTERVAL_MS = 24 * 3_600_000;
const NONE: StoreStats = { clusters: 0, complete: 0, members: 0, bytes: 0 };

interface Sized {
  readonly record: TokenRecord | undefined;
  readonly bytes: number;
}

export class Counts {
  readonly #link: StoreLink;
  #stored = NONE;
  #unsaved = NONE;
  #saving: Promise<void> | undefined;

  constructor(link: StoreLink) {
    this.#link = link;
  }

  /** Needs no call, so that metrics work during an outage. The changes of other front ends appear within two probes. */
  get current(): StoreStats {
    const { clusters, complete, members, bytes } = sum(this.#stored, this.#unsaved);
    return {
      clusters: Math.max(0, clusters),
      complete: Math.max(0, complete),
      members: Math.max(0, members),
      bytes: Math.max(0, bytes),
    };
  }

  replaced(before: Sized, after: Sized | undefined): void {
    this.#unsaved = sum(sum(this.#unsaved, sizeOf(after)), sizeOf(before), -1);
  }

  probed(pair: Pair | undefined): void {
    if (this.#saving === undefined) this.#stored = parseCounts(pair);
  }

  /** Starts a save or joins the running one. Never rejects, because the next call tries again. */
  save(): Promise<void> {
    this.#saving ??= this.#save(this.#unsaved).finally(() => {
      this.#saving = undefined;
    });
    return this.#saving;
  }

  /** Also saves the changes that the running save does not include. Never rejects. */
  async flush(): Promise<void> {
    await this.#saving;
    await this.save();
  }

  async #save(changes: StoreStats): Promise<void> {
    if (Object.values(changes).every((count) => count === 0)) return;
    try {
      await this.#add(changes);
    } catch (error) {
      if (!isUncertain(error)) return;
    }
    this.#stored = sum(this.#stored, changes);
    this.#unsaved = sum(this.#unsaved, changes, -1);
  }

  /** Counts all tokens if that is due. The caller holds the housekeeping lock. */
  async recount(now: number, lost: AbortSignal): Promise<void> {
    const { range, layout } = this.#link;
    await this.save();
    const { pairs, revision } = await range({ key: layout.counts });
    const believed = parseCounts(pairs[0]);
    if (Math.abs(now - believed.countedAt) < RECOUNT_INTERVAL_MS) return;
    let counted = NONE;
    for await (const { record, pair } of scanTokens(range, layout, revision)) {
      if (lost.aborted) return;
      counted = sum(counted, sizeOf({ record, bytes: pair.value.length }));
    }
    await this.#add(sum(counted, believed, -1), now);
  }

  #add(changes: StoreStats, countedAt?: number): Promise<void> {
    return this.#link.modify(this.#link.layout.counts, (pair) => {
      const stored = parseCounts(pair);
      return { ...sum(stored, changes), countedAt: countedAt ?? stored.countedAt };
    });
  }
}

function parseCounts(pair: Pair | undefined): StoreStats & { readonly countedAt: number } {
  const fields = parseJsonObject(pair?.value ?? "{}");
  const read = (name: string): number => (typeof fields?.[name] === "number" ? fields[name] : 0);
  return {
    clusters: read("clusters"),
    complete: read("complete"),
    members: read("members"),
    bytes: read("bytes"),
    countedAt: read("countedAt"),
  };
}

function sizeOf(sized: Sized | undefined): StoreStats {
  const cluster = clusterIn(sized?.record);
  return {
    clusters: cluster === undefined ? 0 : 1,
    complete: cluster?.sealedIndex === undefined ? 0 : 1,
    members: cluster?.members.length ?? 0,
    bytes: sized?.bytes ?? 0,
  };
}

function sum(a: StoreStats, b: StoreStats, sign = 1): StoreStats {
  return {
    clusters: a.clusters + sign * b.clusters,
    complete: a.complete + sign * b.complete,
    members: a.members + sign * b.members,
    bytes: a.bytes + sign * b.bytes,
  };
}
