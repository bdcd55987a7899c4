/**
 * When the backend commits: some time after the first change, or when there are many (`--backend-batch-interval`,
 * `--backend-batch-limit`). The log makes changes durable; commits only say from where on it has to be read again.
 */
import type { Backend } from "../storage/backend/backend.ts";

export interface CommitScheduleOptions {
  readonly intervalMs: number;
  readonly limit: number;
}

export class CommitSchedule {
  private readonly options: CommitScheduleOptions;
  private timer: NodeJS.Timeout | undefined = undefined;

  constructor(options: CommitScheduleOptions) {
    this.options = options;
  }

  /** To be called when something may have been put. */
  changed(backend: Backend): void {
    const { changes } = backend;
    if (changes >= this.options.limit) this.commit(backend);
    else if (changes > 0) this.timer ??= setTimeout(() => this.commit(backend), this.options.intervalMs);
  }

  /** What is not committed stays so. Before another backend takes the place of this one. */
  stop(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
  }

  private commit(backend: Backend): void {
    this.stop();
    backend.commit();
  }
}
