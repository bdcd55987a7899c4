/** Those who wait until this member has applied an entry. */
import { RPC_ERRORS, type RpcError } from "../../wire/proto/rpc-error.ts";

interface Waiting {
  readonly index: number;
  /** Monotonic milliseconds. */
  readonly deadline: number;
  readonly late: RpcError;
  readonly resolve: () => void;
  readonly reject: (error: RpcError) => void;
}

export class AppliedWaits {
  private waiting: Waiting[] = [];

  /** Resolves when the entry of `index` is applied. @throws RpcError stopped; `late` when the time is up. */
  wait(index: number, timeoutMs: number, late: RpcError): Promise<void> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ index, late, deadline: performance.now() + timeoutMs, resolve, reject });
    });
  }

  /** Time has passed, or something was applied. */
  look(applied: number): void {
    if (this.waiting.length === 0) return;
    const now = performance.now();
    const open: Waiting[] = [];
    for (const each of this.waiting) {
      if (each.index <= applied) each.resolve();
      else if (each.deadline <= now) each.reject(each.late);
      else open.push(each);
    }
    this.waiting = open;
  }

  stop(): void {
    for (const { reject } of this.waiting.splice(0)) reject(RPC_ERRORS.stopped);
  }
}
