/** The process and the network of one front end. It can be paused, killed or cut off, and any call can be delayed or lost. */
import type { Timers } from "#discovery/registry/etcd/timers.ts";
import { createUnavailableError, EtcdError } from "#etcd-api/client/etcd-error.ts";
import type {
  HeldLock,
  KeyEvent,
  KeySpan,
  Keyspace,
  RangeQuery,
  RangeResult,
  Txn,
  TxnResult,
} from "#etcd-api/client/keyspace.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { VirtualTime } from "../virtual-time.ts";
import { listWrites, type MemoryEtcd } from "./memory-etcd.ts";

/** The planned delays and faults of one call. If no field is set, the call succeeds. */
export interface CallPlan {
  /** When etcd applies the request, even if the call has failed by then. */
  readonly arrivesMs?: number | "never";
  /** When the call fails. Its response is lost. */
  readonly failsMs?: number;
  readonly error?: EtcdError;
}

export class Machine implements Keyspace, Timers {
  plan: (txn: Txn) => CallPlan = () => ({});
  latencyMs: () => number = () => 1;
  pausedUntil = 0;
  cutUntil = 0;
  failedCalls = 0;
  readonly lifetime = new AbortController();
  readonly #time: VirtualTime;
  readonly #etcd: MemoryEtcd;
  #watch: { state: "open" | "silent" | "broken"; wake: () => void } = { state: "open", wake() {} };

  constructor(time: VirtualTime, etcd: MemoryEtcd) {
    this.#time = time;
    this.#etcd = etcd;
    etcd.listeners.add(() => this.#watch.wake());
  }

  now(): number {
    return this.#time.now;
  }

  after(ms: number, run: () => void): () => void {
    const fire = (): void => {
      if (this.now() < this.pausedUntil) cancel = this.#time.after(this.pausedUntil - this.now(), fire);
      else if (!this.lifetime.signal.aborted) run();
    };
    let cancel = this.#time.after(ms, fire);
    return () => cancel();
  }

  nextTurn(): Promise<void> {
    return new Promise((resolve) => void this.after(0, resolve));
  }

  range(query: RangeQuery, timeoutMs: number): Promise<RangeResult> {
    return this.#call({ compare: [], success: [{ type: "range", ...query }] }, timeoutMs, () =>
      this.#etcd.range(query),
    );
  }

  txn(txn: Txn, timeoutMs: number): Promise<TxnResult> {
    return this.#call(txn, timeoutMs, () => this.#etcd.txn(txn));
  }

  async *watch(
    span: KeySpan,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<readonly KeyEvent[]> {
    this.#watch = { state: "open", wake() {} };
    const watch = this.#watch;
    for (let next = startRevision; ;) {
      await new Promise<void>((resolve) => void this.after(2 * this.latencyMs(), resolve));
      if (signal.aborted) return;
      if (watch.state === "broken" || this.now() < this.cutUntil)
        throw createUnavailableError("the watch broke");
      const woken = new Promise<void>((resolve) => (watch.wake = resolve));
      if (watch.state === "open") {
        const events = this.#etcd.listEventsFrom(span, next);
        next = Math.max(next, this.#etcd.revision + 1);
        await new Promise<void>((resolve) => void this.after(this.latencyMs(), resolve));
        yield events;
      }
      await woken;
    }
  }

  /** Makes the current watch go silent or break. Later watches are not affected. */
  failWatch(state: "silent" | "broken"): void {
    this.#watch.state = state;
    this.#watch.wake();
  }

  /** The lease is never renewed, so a slow holder loses the lock without noticing. */
  tryLock(key: string, ttlSeconds: number, timeoutMs: number): Promise<HeldLock | undefined> {
    const txn: Txn = { compare: [{ key, modRevision: 0 }], success: [{ type: "put", key, value: "" }] };
    return this.#call(txn, timeoutMs, () => {
      const { succeeded, revision } = this.#etcd.txn(txn);
      if (!succeeded) return undefined;
      const fence = { key, modRevision: revision };
      const expire = (): void =>
        void this.#etcd.txn({ compare: [fence], success: [{ type: "delete", key }] });
      this.#time.after(ttlSeconds * 1000, expire);
      return { fence, lost: this.lifetime.signal, release: () => this.nextTurn().then(expire) };
    });
  }

  close(): void {}

  #call<T>(txn: Txn, timeoutMs: number, apply: () => T): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const plan: CallPlan = this.now() < this.cutUntil ? { arrivesMs: "never" } : this.plan(txn);
    const { arrivesMs = this.latencyMs(), failsMs } = plan;
    const cancel = this.after(failsMs ?? timeoutMs, () => {
      this.failedCalls++;
      reject(
        plan.error ??
          new EtcdError(listWrites(txn).length > 0 ? "unknown" : "unavailable", RPC_ERRORS.timeout),
      );
    });
    const arrive = (): void => {
      try {
        const result = apply();
        if (failsMs === undefined) this.after(this.latencyMs(), () => resolve(result));
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        reject(error);
      }
    };
    if (arrivesMs !== "never") this.#time.after(arrivesMs, arrive);
    return promise.finally(cancel);
  }
}
