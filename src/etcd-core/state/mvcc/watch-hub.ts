/**
 * Delivers events to watches in revision order, exactly once, with all events of a revision together. A slow receiver
 * catches up from the history later, so the hub buffers only the changes since the last flush. Pure: the caller
 * schedules `flush` and `catchUp`.
 *
 * Source: etcd `server/mvcc/watchable_store.go`, `watcher_group.go`.
 */

import { assert } from "#lib/assert.ts";
import { StepMeter, type Steps } from "#lib/limits/steps.ts";
import type { KeySpace } from "./key-space.ts";
import type { KeyChange } from "./key-store.ts";
import {
  BATCH_BYTES,
  BATCH_REVISIONS,
  encodeWatchEvent,
  splitIntoBatches,
  WatchBatch,
  type WatchEvent,
} from "./watch-event.ts";
import { GroupIndex, type GroupKind, passesFilters, toGroupKind, type WatchOptions } from "./watch-group.ts";

export type { WatchBatch, WatchEvent } from "./watch-event.ts";

/** The number of unsynced watches handled in one slice (etcd's maxWatchersPerSync). */
const SLICE_WATCHES = 512;
/** After a flush has sent this much, the remaining watches get their events from the history, in steps. */
export const FLUSH_BYTES = 4 * 1024 * 1024;
/**
 * With overlapping ranges, one change can match many groups. The first `freePerChange` matches of a change are free,
 * and the others count towards `max` until the next flush. Past that limit, matching groups get their events from the
 * history instead.
 */
const MATCHES = { freePerChange: 8, max: 131_072 };
/**
 * The most events that the groups of one catch-up slice may hold together. Beyond it, some groups wait for a later
 * slice.
 */
const SLICE_EVENTS = 1_000_000;
/** Reading and encoding a change charges a `StepMeter` this much, on top of the change's size. */
const CHANGE_BYTES = 1024;

/** A client stream that receives events. Its callbacks may create or cancel watches. */
export interface WatchReceiver {
  /** Whether it can take a batch now. If not, its watches pause until `WatchHub.resume`. */
  readonly isReady: boolean;
  /** Like `isReady`, for a batch of this size. */
  hasRoomFor?(bytes: number): boolean;
  onEvents(watch: Watch, batch: WatchBatch): void;
  /** The watch has ended because it needs compacted revisions. It does not need to be cancelled. */
  onCompacted(watch: Watch, compactRevision: number): void;
}

/** One client watch. Code outside the hub should read only `isSynced`. */
export class Watch {
  readonly kind: GroupKind;
  readonly receiver: WatchReceiver;
  /** The lowest revision still wanted. An unsynced watch resumes here. */
  next: number;
  /** The group that gets live events. Undefined while the watch is unsynced and after it ends. */
  group: Group | undefined = undefined;

  constructor(kind: GroupKind, receiver: WatchReceiver, next: number) {
    this.kind = kind;
    this.receiver = receiver;
    this.next = next;
  }

  /** Whether the watch has received all events up to the keyspace's revision. */
  get isSynced(): boolean {
    return this.group?.pending.length === 0;
  }
}

interface Group {
  readonly kind: GroupKind;
  readonly watches: Set<Watch>;
  /** The events since the last flush. */
  pending: WatchEvent[];
}

/** Unsynced watches of one kind that receive the same slice of the history. */
interface CatchUpGroup {
  readonly kind: GroupKind;
  readonly watches: Watch[];
  readonly events: WatchEvent[];
}

/** Invariant: an active watch is in exactly one of its group, `#unsynced` and `#blocked`. */
export class WatchHub {
  #keySpace: KeySpace;
  readonly #groups = new GroupIndex<Group>();
  /** Groups with pending events. */
  #dirty: Group[] = [];
  /** Grouped watches have received all events up to this revision. */
  #flushedRevision: number;
  /** The queue of watches that must catch up from the history. */
  readonly #unsynced = new Set<Watch>();
  /** Unsynced watches whose receiver is not ready. */
  readonly #blocked = new Map<WatchReceiver, Set<Watch>>();
  #blockedCount = 0;
  #groupedCount = 0;
  #matchesLeft = MATCHES.max;
  /** Called when there is new work for `catchUp`. */
  onBehind: (() => void) | undefined;

  constructor(keySpace: KeySpace) {
    this.#keySpace = keySpace;
    this.#flushedRevision = keySpace.revision;
    keySpace.onChange = (change) => this.#handleChange(change);
  }

  get watchCount(): number {
    return this.#groupedCount + this.unsyncedCount;
  }

  get unsyncedCount(): number {
    return this.#unsynced.size + this.#blockedCount;
  }

  /** The number of events that the next flush delivers, counted once for each watch. */
  get pendingCount(): number {
    return this.#dirty.reduce((sum, { pending, watches }) => sum + pending.length * watches.size, 0);
  }

  /** Starts a watch. The receiver is never called before this method returns. */
  watch(options: WatchOptions, receiver: WatchReceiver): Watch {
    const { revision } = this.#keySpace;
    const isBehind = options.startRevision > 0 && options.startRevision <= revision;
    const next = isBehind ? options.startRevision : Math.max(options.startRevision, revision + 1);
    const watch = new Watch(toGroupKind(options), receiver, next);
    if (isBehind) this.#addUnsynced(watch);
    else this.#join(watch);
    return watch;
  }

  cancel(watch: Watch): void {
    if (watch.group !== undefined) this.#leave(watch);
    else if (!this.#unsynced.delete(watch)) this.#unblock(watch);
  }

  /** Delivers the pending events. Call it after applying a batch of entries. */
  flush(): void {
    const dirty = this.#dirty;
    this.#dirty = [];
    this.#flushedRevision = this.#keySpace.revision;
    this.#matchesLeft = MATCHES.max;
    let bytesLeft = FLUSH_BYTES;
    for (const group of dirty) {
      const { pending } = group;
      group.pending = [];
      for (const batch of splitIntoBatches(this.#flushedRevision, pending))
        for (const watch of group.watches) {
          this.#deliver(watch, batch, bytesLeft > 0);
          bytesLeft -= batch.bytes;
        }
    }
  }

  /**
   * Sends one slice of history to unsynced watches, and returns whether there is more to do without a `resume`. Any
   * other method may be called between its steps, but only one `catchUp` may run at a time.
   */
  *catchUp(): Steps<boolean> {
    const chosen = this.#choose();
    const [first] = chosen;
    if (first === undefined) return this.#unsynced.size > 0;
    const groups = new GroupIndex<CatchUpGroup>();
    const all: CatchUpGroup[] = [];
    for (const watch of chosen) {
      // A watch that is further behind than the first one waits for a later slice.
      if (watch.next < first.next) continue;
      let group = groups.get(watch.kind);
      if (group === undefined) {
        group = { kind: watch.kind, watches: [], events: [] };
        groups.add(group);
        all.push(group);
      }
      group.watches.push(watch);
    }
    const meter = new StepMeter();
    const read = yield* this.#read(groups, all, first.next, meter);
    if (read !== undefined)
      for (const { watches, events } of all) yield* this.#deliverHistory(watches, events, read, meter);
    return this.#unsynced.size > 0;
  }

  /** Call it when the receiver is ready again. */
  resume(receiver: WatchReceiver): void {
    const blocked = this.#blocked.get(receiver);
    if (blocked === undefined) return;
    this.#blocked.delete(receiver);
    this.#blockedCount -= blocked.size;
    for (const watch of blocked) this.#addUnsynced(watch);
  }

  /** Switches to a snapshot's keyspace, which must not be older. Watches resume where they were. */
  moveTo(keySpace: KeySpace): void {
    this.flush();
    this.#keySpace.onChange = undefined;
    const flushedRevision = this.#flushedRevision;
    this.#keySpace = keySpace;
    this.#flushedRevision = keySpace.revision;
    keySpace.onChange = (change) => this.#handleChange(change);
    const behind: Watch[] = [];
    for (const { watches } of this.#groups.all())
      for (const watch of watches) {
        watch.next = Math.max(watch.next, flushedRevision + 1);
        if (watch.next <= keySpace.revision) behind.push(watch);
      }
    for (const watch of behind) {
      this.#leave(watch);
      this.#addUnsynced(watch);
    }
  }

  #handleChange(change: KeyChange): void {
    if (this.#groupedCount === 0) return;
    let plain: WatchEvent | undefined;
    let withPrevious: WatchEvent | undefined;
    let extraMatches = -MATCHES.freePerChange;
    this.#groups.forEachContaining(change.key, (group) => {
      extraMatches += 1;
      if (!passesFilters(group.kind, change)) return;
      let event: WatchEvent;
      if (group.kind.prevKv) {
        withPrevious ??= encodeWatchEvent(change, this.#readPrevious(change));
        event = withPrevious;
      } else {
        plain ??= encodeWatchEvent(change, undefined);
        event = plain;
      }
      if (group.pending.length === 0) this.#dirty.push(group);
      group.pending.push(event);
    });
    if (extraMatches <= 0) return;
    this.#matchesLeft -= extraMatches;
    if (this.#matchesLeft < 0) this.#unsyncGroups(change);
  }

  /**
   * Marks all watches whose range contains the key as unsynced, so that the next change does not visit their groups.
   */
  #unsyncGroups({ key, main }: KeyChange): void {
    const groups: Group[] = [];
    this.#groups.forEachContaining(key, (group) => groups.push(group));
    for (const group of groups) {
      const from = group.pending[0]?.modRevision ?? main;
      group.pending = [];
      for (const watch of group.watches) {
        watch.next = Math.max(watch.next, from);
        this.#leave(watch);
        this.#addUnsynced(watch);
      }
    }
  }

  #readPrevious({ isCreate, main, key }: KeyChange): Uint8Array | undefined {
    return isCreate ? undefined : this.#keySpace.readStoredBefore(main, key);
  }

  /** Delivers live events to a grouped watch. */
  #deliver(watch: Watch, batch: WatchBatch, hasTime: boolean): void {
    // The watch may have been created after some of these events, or may start at a future revision.
    const unseen = batch.from(watch.next);
    if (unseen === undefined) return;
    if (hasTime && canReceive(watch.receiver, unseen)) {
      watch.receiver.onEvents(watch, unseen);
      return;
    }
    watch.next = unseen.firstRevision;
    this.#leave(watch);
    if (hasTime) this.#block(watch);
    else this.#addUnsynced(watch);
  }

  /** Selects the next unsynced watches to serve. Blocked and compacted ones leave the queue. */
  #choose(): readonly Watch[] {
    const { compactRevision } = this.#keySpace;
    const chosen: Watch[] = [];
    let seen = 0;
    for (const watch of this.#unsynced) {
      seen += 1;
      if (!watch.receiver.isReady) {
        this.#unsynced.delete(watch);
        this.#block(watch);
      } else if (watch.next < compactRevision) {
        this.#unsynced.delete(watch);
        watch.receiver.onCompacted(watch, compactRevision);
      } else chosen.push(watch);
      if (seen === SLICE_WATCHES) break;
    }
    return chosen;
  }

  /**
   * Reads a slice of the history into `groups`.
   * @param all The same groups in order. Groups are removed from the end if they hold too many events.
   * @returns the last revision read, or undefined if a compaction or a snapshot has removed the history meanwhile.
   */
  *#read(
    groups: GroupIndex<CatchUpGroup>,
    all: CatchUpGroup[],
    from: number,
    meter: StepMeter,
  ): Steps<number | undefined> {
    const keySpace = this.#keySpace;
    let revisions = 0;
    let bytes = 0;
    let held = 0;
    let last = from - 1;
    const ranges = all.map(({ kind }) => kind.range);
    for (const change of keySpace.readChangesIn(ranges, from, meter)) {
      if (change.main !== last) {
        if (revisions === BATCH_REVISIONS || bytes >= BATCH_BYTES) return last;
        revisions += 1;
        last = change.main;
      }
      bytes += change.stored.length;
      let plain: WatchEvent | undefined;
      let withPrevious: WatchEvent | undefined;
      groups.forEachContaining(change.key, ({ kind, events }) => {
        meter.add();
        if (!passesFilters(kind, change)) return;
        held += 1;
        if (kind.prevKv) {
          if (withPrevious === undefined) {
            withPrevious = encodeWatchEvent(change, this.#readPrevious(change));
            bytes += withPrevious.field.length - change.stored.length;
          }
          events.push(withPrevious);
        } else {
          plain ??= encodeWatchEvent(change, undefined);
          events.push(plain);
        }
      });
      while (held > SLICE_EVENTS && all.length > 1) {
        const group = all.pop() as CatchUpGroup;
        groups.delete(group);
        held -= group.events.length;
      }
      if (!meter.shouldYield(CHANGE_BYTES + (withPrevious?.field ?? change.stored).length)) continue;
      yield;
      if (this.#keySpace !== keySpace || keySpace.compactRevision > from) return undefined;
    }
    return keySpace.revision;
  }

  /** Sends a slice of the history to a group's watches. @param read The revision up to which `events` is complete. */
  *#deliverHistory(
    watches: readonly Watch[],
    events: readonly WatchEvent[],
    read: number,
    meter: StepMeter,
  ): Steps<void> {
    const batch = events.length === 0 ? undefined : new WatchBatch(this.#keySpace.revision, events);
    for (const watch of watches) {
      if (meter.shouldYield(batch?.bytes)) yield;
      // The watch may have been cancelled meanwhile, or may start after this slice.
      if (!this.#unsynced.has(watch)) continue;
      if (watch.next > read) {
        if (watch.next > this.#keySpace.revision && this.#unsynced.delete(watch)) this.#join(watch);
        continue;
      }
      this.#unsynced.delete(watch);
      const unseen = batch?.from(watch.next);
      if (unseen !== undefined && !canReceive(watch.receiver, unseen)) {
        this.#block(watch);
        continue;
      }
      watch.next = read + 1;
      if (read >= this.#keySpace.revision) this.#join(watch);
      else this.#unsynced.add(watch);
      if (unseen !== undefined) watch.receiver.onEvents(watch, unseen);
    }
  }

  #join(watch: Watch): void {
    let group = this.#groups.get(watch.kind);
    if (group === undefined) {
      group = { kind: watch.kind, watches: new Set(), pending: [] };
      this.#groups.add(group);
    }
    group.watches.add(watch);
    watch.group = group;
    this.#groupedCount += 1;
  }

  #leave(watch: Watch): void {
    const { group } = watch;
    assert(group?.watches.delete(watch) === true, () => "a watch leaves a group that it is not in");
    watch.group = undefined;
    this.#groupedCount -= 1;
    if (group.watches.size === 0) this.#groups.delete(group);
  }

  #addUnsynced(watch: Watch): void {
    this.#unsynced.add(watch);
    this.onBehind?.();
  }

  #block(watch: Watch): void {
    let blocked = this.#blocked.get(watch.receiver);
    if (blocked === undefined) {
      blocked = new Set();
      this.#blocked.set(watch.receiver, blocked);
    }
    blocked.add(watch);
    this.#blockedCount += 1;
  }

  /** Does nothing if the watch is not blocked. */
  #unblock(watch: Watch): void {
    const blocked = this.#blocked.get(watch.receiver);
    if (blocked?.delete(watch) !== true) return;
    this.#blockedCount -= 1;
    if (blocked.size === 0) this.#blocked.delete(watch.receiver);
  }
}

const canReceive = (receiver: WatchReceiver, batch: WatchBatch): boolean =>
  receiver.isReady && receiver.hasRoomFor?.(batch.bytes) !== false;
