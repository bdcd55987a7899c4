/** Promises that wait for this member to apply an entry. */
import { RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";

interface Waiting {
  readonly index: number;
  /** Monotonic milliseconds. */
  readonly deadline: number;
  readonly resolve: () => void;
  readonly reject: (error: RpcError) => void;
}

export class AppliedWaits {
  #waiting: Waiting[] = [];

  /** Resolves when the entry at `index` is applied. @throws RpcError stopped, timeoutWaitApplied */
  wait(index: number, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ index, deadline: performance.now() + timeoutMs, resolve, reject });
    });
  }

  /** Settles the waits that are complete or have timed out. Call on each tick and after entries were applied. */
  settle(applied: number): void {
    if (this.#waiting.length === 0) return;
    const now = performance.now();
    const open: Waiting[] = [];
    for (const each of this.#waiting) {
      if (each.index <= applied) each.resolve();
      else if (each.deadline <= now) each.reject(RPC_ERRORS.timeoutWaitApplied);
      else open.push(each);
    }
    this.#waiting = open;
  }

  stop(): void {
    for (const { reject } of this.#waiting.splice(0)) reject(RPC_ERRORS.stopped);
  }
}
