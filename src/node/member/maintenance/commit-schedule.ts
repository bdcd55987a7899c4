/**
 * Commits the backend a while after the first change (`--backend-batch-interval`) or after many changes
 * (`--backend-batch-limit`). The WAL makes changes durable. A commit only shortens the replay after a restart.
 */
import type { Backend } from "#node/storage/backend/backend.ts";

export interface CommitScheduleOptions {
  readonly intervalMs: number;
  readonly limit: number;
}

export class CommitSchedule {
  readonly #options: CommitScheduleOptions;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(options: CommitScheduleOptions) {
    this.#options = options;
  }

  /** Call whenever the backend may have changed. */
  changed(backend: Backend): void {
    const { changes } = backend;
    if (changes >= this.#options.limit) this.#commit(backend);
    else if (changes > 0) this.#timer ??= setTimeout(() => this.#commit(backend), this.#options.intervalMs);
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
