/**
 * Commits the backend a while after the first change (`--backend-batch-interval`) or after many changes
 * (`--backend-batch-limit`). The WAL makes changes durable. A commit only shortens the replay after a restart.
 */

import { type V3Config } from "#etcd/config/v3-config.ts";
import type { Backend } from "#etcd/storage/backend.ts";

type Limits = Pick<V3Config, "batchIntervalMs" | "batchLimit">;

export class CommitSchedule {
  readonly #limits: Limits;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Call whenever the backend may have changed. */
  onChange(backend: Backend): void {
    const { changes } = backend;
    if (changes >= this.#limits.batchLimit) this.#commit(backend);
    else if (changes > 0)
      this.#timer ??= setTimeout(() => this.#commit(backend), this.#limits.batchIntervalMs);
  }

  /** Cancels the scheduled commit. Call before the backend is replaced. */
  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #commit(backend: Backend): void {
    this.stop();
    backend.commit();
  }
}
