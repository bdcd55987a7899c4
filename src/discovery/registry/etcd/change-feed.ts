/**
 * The single watch of a front end. It delivers every change once and in order, including the front end's own changes.
 */

import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { KeyEvent } from "#etcd-api/client/keyspace.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { StoreLink } from "./store-link.ts";
import { backOff } from "./timers.ts";

/**
 * A watch that is behind and has delivered nothing for this many probes is restarted. After twice as many probes, the
 * feed stops.
 */
const SILENT_PROBES_MAX = 2;
/**
 * A feed that is more revisions behind than this stops, and the front end reads the current state instead. etcd would put
 * up to 1,000 revisions into one message, each with two versions of a whole token. Source: etcd `watchBatchMaxRevs`.
 */
const BEHIND_REVISIONS_MAX = 250;
/** A running watch may be that far behind for one probe, because other users of the cluster also add revisions. */
const BEHIND_MS_MAX = 1500;
/** The maximum time that a request waits for the watch to deliver the change that the request has made. */
const CATCH_UP_MS = 500;
const READ_MS = 2000;

export class ChangeFeed {
  readonly #link: StoreLink;
  readonly #deliver: (events: readonly KeyEvent[]) => void;
  readonly #waiting = new Map<() => void, number>();
  #watch: AbortController | undefined;
  #revision = 0;
  #silentProbes = 0;
  /** When a probe last found the feed not far behind. */
  #nearAt = 0;

  constructor(link: StoreLink, deliver: (events: readonly KeyEvent[]) => void) {
    this.#link = link;
    this.#deliver = deliver;
  }

  /** False before `start`, after `stop`, and when the missing changes cannot be delivered. */
  get isRunning(): boolean {
    return this.#watch !== undefined;
  }

  /** All changes up to this revision have been delivered. */
  get revision(): number {
    return this.#revision;
  }

  /** Delivers the changes after `revision`. */
  start(revision: number): void {
    this.stop();
    this.#revision = revision;
    this.#watch = new AbortController();
    void this.#follow(this.#watch.signal);
  }

  stop(): void {
    this.#watch?.abort();
    this.#watch = undefined;
  }

  /** Detects a watch that has died silently or is far behind. @param updated The revision of the last change, from a linearizable read. */
  check(updated: number): void {
    if (!this.isRunning) return;
    const now = this.#link.timers.now();
    if (!this.#isFarBehind(updated)) this.#nearAt = now;
    else if (now - this.#nearAt > BEHIND_MS_MAX) return this.stop();
    if (updated <= this.#revision) this.#silentProbes = 0;
    else if (++this.#silentProbes === SILENT_PROBES_MAX) this.start(this.#revision);
    else if (this.#silentProbes >= 2 * SILENT_PROBES_MAX) this.stop();
  }

  #isFarBehind(updated: number): boolean {
    return updated - this.#revision > BEHIND_REVISIONS_MAX;
  }

  /** Resolves when `revision` has been delivered, or after CATCH_UP_MS. */
  waitFor(revision: number): Promise<void> {
    if (revision <= this.#revision) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        this.#waiting.delete(end);
        resolve();
      };
      const cancel = this.#link.timers.after(CATCH_UP_MS, end);
      this.#waiting.set(end, revision);
    });
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { keyspace, layout, timers, logger } = this.#link;
    const arrived: (readonly KeyEvent[])[] = [];
    for (let isRetry = false; !signal.aborted; isRetry = true) {
      try {
        // After an outage, the watch could be back before the next probe has looked how much it has missed.
        const updated = isRetry
          ? (await keyspace.range({ key: layout.updated }, READ_MS)).pairs[0]
          : undefined;
        if (signal.aborted) return;
        if (this.#isFarBehind(updated?.modRevision ?? 0)) return this.stop();
        // Start at the last delivered revision instead of the next one. If a watch starts exactly at the compacted
        // revision, etcd omits that revision's deletions.
        for await (const events of keyspace.watch(layout.watched, this.#revision, signal)) {
          if (arrived.push(events) === 1) void this.#deliverLater(arrived, signal);
        }
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof EtcdError)) logBug(logger, "watch of the registry", error);
        if (!(error instanceof EtcdError) || error.is("compacted")) return this.stop();
        // The message was too large, and the next watch would get the same one.
        if (error.outcome === "rejected" && error.code === Code.resourceExhausted) return this.stop();
        await backOff(timers);
      }
    }
  }

  /**
   * Delivers events in the next turn. A request that has just read a token subscribes to its changes in a promise
   * callback, and that callback must run first.
   */
  async #deliverLater(arrived: (readonly KeyEvent[])[], signal: AbortSignal): Promise<void> {
    await this.#link.timers.nextTurn();
    for (const events of arrived.splice(0))
      if (!signal.aborted) this.#advance(events.filter(({ modRevision }) => modRevision > this.#revision));
  }

  #advance(events: readonly KeyEvent[]): void {
    const last = events.at(-1);
    if (last === undefined) return;
    this.#revision = last.modRevision;
    this.#silentProbes = 0;
    this.#link.recordRevision(last.modRevision);
    this.#deliver(events);
    for (const [end, revision] of this.#waiting) if (revision <= this.#revision) end();
  }
}
