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

export type Write = "set" | "delete" | "update" | "create" | "compareAndSwap" | "compareAndDelete";
export type Operation = "get" | Write;

export interface OperationCount {
  readonly succeeded: number;
  readonly failed: number;
}

/** Counted since the start of the process, unlike `stats()`, whose numbers are part of the saved store. */
export interface StoreMetrics {
  readonly reads: Readonly<Record<"get" | "getRecursive", OperationCount>>;
  readonly writes: Readonly<Record<Write, OperationCount>>;
  readonly expires: number;
  readonly watchRequests: number;
  /** The number of open watches. */
  readonly watchers: number;
}

const SUCCEEDED = {
  get: "getsSuccess",
  set: "setsSuccess",
  delete: "deleteSuccess",
  update: "updateSuccess",
  create: "createSuccess",
  compareAndSwap: "compareAndSwapSuccess",
  compareAndDelete: "compareAndDeleteSuccess",
} as const satisfies Record<Operation, StatName>;
const FAILED = {
  get: "getsFail",
  set: "setsFail",
  delete: "deleteFail",
  update: "updateFail",
  create: "createFail",
  compareAndSwap: "compareAndSwapFail",
  compareAndDelete: "compareAndDeleteFail",
} as const satisfies Record<Operation, StatName>;

class Count implements OperationCount {
  succeeded = 0;
  failed = 0;

  add(ok: boolean): void {
    if (ok) this.succeeded += 1;
    else this.failed += 1;
  }
}

export class Statistics {
  /** Saved and recovered with the store. */
  readonly stats = emptyStats();
  readonly #reads = { get: new Count(), getRecursive: new Count() };
  readonly #writes = {
    set: new Count(),
    create: new Count(),
    update: new Count(),
    delete: new Count(),
    compareAndSwap: new Count(),
    compareAndDelete: new Count(),
  };
  #expires = 0;
  #watchRequests = 0;

  read(recursive: boolean, ok: boolean): void {
    this.stats[ok ? SUCCEEDED.get : FAILED.get] += 1;
    (recursive ? this.#reads.getRecursive : this.#reads.get).add(ok);
  }

  write(write: Write, ok: boolean): void {
    this.stats[ok ? SUCCEEDED[write] : FAILED[write]] += 1;
    this.#writes[write].add(ok);
  }

  /** etcd counts a failed write below a file twice, the first time always as a set. */
  belowFile(write: Write): void {
    this.stats.setsFail += 1;
    this.#writes[write].add(false);
  }

  expired(): void {
    this.stats.expireCount += 1;
    this.#expires += 1;
  }

  watchRequested(): void {
    this.#watchRequests += 1;
  }

  recover(saved: Stats): void {
    Object.assign(this.stats, saved);
  }

  metrics(watchers: number): StoreMetrics {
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
