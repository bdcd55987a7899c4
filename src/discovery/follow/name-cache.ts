/**
 * Looks up the members' host names with the system's resolver, and remembers their last addresses.
 *
 * Node runs only two such lookups at once, and cannot cancel one. So this runs one at a time, which leaves the other to the
 * rest of the service, such as its connection to the store.
 */
import { LRUCache } from "lru-cache";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { normalizeAddress } from "#lib/networks.ts";
import { parseIpv6 } from "#lib/parse-ipv6.ts";
import { resolveWithSystem } from "#lib/resolver.ts";

/** Beyond this, the name that was asked for least recently is forgotten, even if it is waiting. */
const NAMES_MAX = 20_000;
/** Further addresses of a name are dropped. */
const ADDRESSES_MAX = 16;
/** Longer than a look, and shorter than the pause before the next one. */
const FRESH_MS = 5000;
const BACKOFF = { minMs: 1000, maxMs: 10 * 60_000 };
/** Callers wait until this long after a name has joined the queue. Then they get its last addresses. */
const WAIT_MS = 500;
/** Lookups that are quicker than this count as equally quick. */
const QUICK_MS = 10;
/** The queue is sorted again after this long. */
const BATCH_MS = 250;

/** Its times are from `performance.now`. */
interface Entry {
  readonly name: string;
  addresses?: readonly string[];
  /** When the name may be looked up again. */
  dueAt: number;
  /** In a row. */
  failures: number;
  /** How long its last lookup took. */
  costMs?: number;
  /** How often it was asked for while it has been waiting. */
  asks: number;
  /** Set while it waits or is looked up. */
  wait?: PromiseWithResolvers<void> | undefined;
}

export class NameCache {
  readonly #resolve: typeof resolveWithSystem;
  readonly #queue = new Set<Entry>();
  readonly #entries = new LRUCache<string, Entry>({
    max: NAMES_MAX,
    dispose: (entry) => this.#queue.delete(entry),
  });
  /** How long the last lookup in each domain took. A name server that is down affects all names of its domain. */
  readonly #domainCosts = new LRUCache<string, number>({ max: 1000 });
  #isRunning = false;

  constructor(resolve = resolveWithSystem) {
    this.#resolve = resolve;
  }

  /** Returns the addresses in their shortest form, or undefined if none is known yet. @param name In lower case. */
  async lookUp(name: string): Promise<readonly string[] | undefined> {
    const entry = this.#entries.get(name) ?? { name, dueAt: 0, failures: 0, asks: 0 };
    if (performance.now() < entry.dueAt) return entry.addresses;
    entry.asks++;
    if (entry.wait === undefined) {
      entry.wait = Promise.withResolvers();
      setTimeout(entry.wait.resolve, WAIT_MS).unref();
      this.#entries.set(name, entry);
      this.#queue.add(entry);
      if (!this.#isRunning) void this.#run();
    }
    await entry.wait.promise;
    return entry.addresses;
  }

  /** Serves the most callers in the least time, so names that time out come last, but their turn does come. */
  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#queue.size > 0) {
      const ranked = Array.from(this.#queue, (entry) => {
        const costMs = entry.costMs ?? this.#domainCosts.get(getDomain(entry.name)) ?? 0;
        return { entry, rank: entry.asks / Math.max(QUICK_MS, costMs) };
      });
      const until = performance.now() + BATCH_MS;
      // Among equals, the newest is first, so that a backlog does not hold up a new cluster.
      for (const { entry } of ranked.toReversed().toSorted((a, b) => b.rank - a.rank)) {
        if (this.#queue.delete(entry)) await this.#refresh(entry);
        if (performance.now() > until) break;
      }
    }
    this.#isRunning = false;
  }

  async #refresh(entry: Entry): Promise<void> {
    const startedAt = performance.now();
    const found = await this.#resolve(entry.name).catch(() => []);
    const now = performance.now();
    if (found.length > 0) entry.addresses = [...new Set(found.map(shorten))].slice(0, ADDRESSES_MAX);
    entry.failures = found.length > 0 ? 0 : entry.failures + 1;
    entry.dueAt = now + (computeBackoffMs(entry.failures, BACKOFF) || FRESH_MS);
    entry.costMs = now - startedAt;
    this.#domainCosts.set(getDomain(entry.name), entry.costMs);
    entry.asks = 0;
    entry.wait?.resolve();
    entry.wait = undefined;
  }
}

function getDomain(name: string): string {
  return name.slice(name.indexOf(".") + 1);
}

function shorten(address: string): string {
  const plain = normalizeAddress(address);
  return (plain.includes(":") && parseIpv6(plain)?.toString()) || plain;
}
