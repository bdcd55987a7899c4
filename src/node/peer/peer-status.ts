/** Whether any connection to a peer works, and since when (etcd `rafthttp/peer_status.go`). */
import { formatId } from "#wire/proto/member-id.ts";
import { type DebouncedLog, debouncedLog } from "./debounced-log.ts";
import type { TransportContext } from "./transport-context.ts";

export class PeerStatus {
  readonly #context: TransportContext;
  readonly #id: bigint;
  readonly #log: DebouncedLog;
  #since: number | undefined = undefined;

  constructor(context: TransportContext, id: bigint) {
    this.#context = context;
    this.#id = id;
    this.#log = debouncedLog(context.logger);
  }

  /** A `performance.now()` time, or undefined while no connection works. */
  get activeSince(): number | undefined {
    return this.#since;
  }

  activate(): void {
    if (this.#since !== undefined) return;
    this.#since = performance.now();
    this.#context.stats.counters(this.#id).active = true;
    this.#log("info", "peer became active", { "peer-id": formatId(this.#id) });
  }

  /** The arguments form etcd's message: `failed to ACTION ID on SOURCE (REASON)`. */
  deactivate(action: string, source: string, reason: string): void {
    const error = `failed to ${action} ${formatId(this.#id)} on ${source} (${reason})`;
    if (this.#since === undefined) {
      this.#context.logger.debug("peer deactivated again", { "peer-id": formatId(this.#id), error });
      return;
    }
    this.stop();
    this.#context.stats.counters(this.#id).disconnected += 1;
    this.#log("warn", "peer became inactive (message send to peer failed)", {
      "peer-id": formatId(this.#id),
      error,
    });
  }

  stop(): void {
    this.#since = undefined;
    this.#context.stats.counters(this.#id).active = false;
  }
}
