/**
 * The state that all channels to one peer share: its URLs, its counters, and whether any connection works (etcd
 * `rafthttp/peer_status.go`).
 */

import { formatId } from "#etcd-api/proto/member-id.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { type DialTarget } from "#net/client/dial-target.ts";
import { type PeerCounters } from "./counters.ts";
import { createDebouncedLog, type DebouncedLog } from "./debounced-log.ts";
import { type FollowerStats } from "./follower-stats.ts";
import type { TransportContext } from "./transport-context.ts";
import { UrlPicker } from "./url-picker.ts";

export class PeerLink {
  readonly context: TransportContext;
  readonly id: bigint;
  readonly picker: UrlPicker<DialTarget>;
  /** Undefined for a sender that is not in our configuration yet. */
  readonly followerStats: FollowerStats | undefined;
  /** The log fields that name both ends. */
  readonly about: LogFields;
  readonly #log: DebouncedLog;
  #since: number | undefined = undefined;

  constructor(context: TransportContext, id: bigint, urls: readonly DialTarget[], stats?: FollowerStats) {
    this.context = context;
    this.id = id;
    this.picker = new UrlPicker(urls);
    this.followerStats = stats;
    this.about = { "local-member-id": formatId(context.id), "remote-peer-id": formatId(id) };
    this.#log = createDebouncedLog(context.logger);
  }

  get counters(): PeerCounters {
    return this.context.stats.getCounters(this.id);
  }

  /** The `performance.now()` time at which the peer became reachable, or undefined while no connection works. */
  get activeSince(): number | undefined {
    return this.#since;
  }

  activate(): void {
    if (this.#since !== undefined) return;
    this.#since = performance.now();
    this.counters.active = true;
    this.#log("info", MSG.peerActive, { "peer-id": formatId(this.id) });
  }

  /** Marks the peer as unreachable. The arguments form etcd's log message: `failed to ACTION ID on SOURCE (REASON)`. */
  deactivate(action: string, source: string, reason: string): void {
    const error = `failed to ${action} ${formatId(this.id)} on ${source} (${reason})`;
    if (this.#since === undefined) {
      this.context.logger.debug({ "peer-id": formatId(this.id), error }, "peer deactivated again");
      return;
    }
    this.stop();
    this.counters.disconnected += 1;
    this.#log("warn", MSG.peerInactive, {
      "peer-id": formatId(this.id),
      error,
    });
  }

  stop(): void {
    this.#since = undefined;
    this.counters.active = false;
  }
}
