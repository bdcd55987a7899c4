/**
 * The v2 store's counters. `/v2/stats/store` is part of snapshots, whereas the metrics start at zero in each process.
 * Pure. Source: etcd `server/etcdserver/api/v2store/{stats,metrics}.go`.
 */

/** The fields of `/v2/stats/store`, in etcd's order. */
export const STAT_NAMES = [
  "getsSuccess",
  "getsFail",
  "setsSuccess",
  "setsFail",
  "deleteSuccess",
  "deleteFail",
  "updateSuccess",
  "updateFail",
  "createSuccess",
  "createFail",
  "compareAndSwapSuccess",
  "compareAndSwapFail",
  "compareAndDeleteSuccess",
  "compareAndDeleteFail",
  "expireCount",
  "watchers",
] as const;
export type StatName = (typeof STAT_NAMES)[number];
export type Stats = Record<StatName, number>;

export type WriteOperation = "set" | "delete" | "update" | "create" | "compareAndSwap" | "compareAndDelete";

export interface OperationCount {
  readonly succeeded: number;
  readonly failed: number;
}

/** Counters since the start of the process. The numbers in `Stats`, by contrast, are saved with the store. */
export interface V2StoreMetrics {
  readonly reads: Readonly<Record<"get" | "getRecursive", OperationCount>>;
  readonly writes: Readonly<Record<WriteOperation, OperationCount>>;
  readonly expires: number;
  readonly watchRequests: number;
  /** The number of open watches. */
  readonly watchers: number;
}

/** Counts an operation both for the metrics and in the saved statistics. */
class Count implements OperationCount {
  succeeded = 0;
  failed = 0;
  readonly #success: StatName;
  readonly #failure: StatName;

  constructor(name: "gets" | "sets" | Exclude<WriteOperation, "set">) {
    this.#success = `${name}Success`;
    this.#failure = `${name}Fail`;
  }

  add(ok: boolean, stats: Stats): void {
    stats[ok ? this.#success : this.#failure] += 1;
    if (ok) this.succeeded += 1;
    else this.failed += 1;
  }
}

export class Statistics {
  /** Saved and recovered with the store. */
  readonly stats = emptyStats();
  readonly #reads = { get: new Count("gets"), getRecursive: new Count("gets") };
  readonly #writes = {
    set: new Count("sets"),
    create: new Count("create"),
    update: new Count("update"),
    delete: new Count("delete"),
    compareAndSwap: new Count("compareAndSwap"),
    compareAndDelete: new Count("compareAndDelete"),
  };
  #expires = 0;
  #watchRequests = 0;

  countRead(recursive: boolean, ok: boolean): void {
    (recursive ? this.#reads.getRecursive : this.#reads.get).add(ok, this.stats);
  }

  countWrite(write: WriteOperation, ok: boolean): void {
    this.#writes[write].add(ok, this.stats);
  }

  /** Counts a write that failed because its parent is a file. etcd counts it twice, the first time always as a set. */
  countWriteBelowFile(write: WriteOperation): void {
    this.stats.setsFail += 1;
    this.#writes[write].failed += 1;
  }

  countExpiry(): void {
    this.stats.expireCount += 1;
    this.#expires += 1;
  }

  countWatchRequest(): void {
    this.#watchRequests += 1;
  }

  recover(saved: Stats): void {
    Object.assign(this.stats, saved);
  }

  getMetrics(watchers: number): V2StoreMetrics {
    return {
      reads: this.#reads,
      writes: this.#writes,
      expires: this.#expires,
      watchRequests: this.#watchRequests,
      watchers,
    };
  }
}

export function emptyStats(): Stats {
  return Object.fromEntries(STAT_NAMES.map((name) => [name, 0])) as Stats;
}

export function renderStats(stats: Stats): string {
  return `{${STAT_NAMES.map((name) => `"${name}":${stats[name]}`).join(",")}}`;
}
