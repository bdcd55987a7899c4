/**
 * Who watches what, and tells them in the order of the revisions: each event once, all events of a revision together,
 * and none is lost, however slow the receiver: who cannot take it is told from the history later. So what waits here is
 * bounded by the changes of one turn. Pure: the shell says when.
 *
 * Source: etcd `server/mvcc/watchable_store.go`, `watcher_group.go`.
 */
import { assert } from "../../../lib/assert.ts";
import type { KeySpace } from "./key-space.ts";
import type { Change } from "./key-store.ts";
import {
  BATCH_BYTES,
  BATCH_REVISIONS,
  batchesOf,
  WatchBatch,
  type WatchEvent,
  watchEvent,
} from "./watch-event.ts";
import { GroupIndex, type GroupKind, kindOf, sees, type WatchOptions } from "./watch-group.ts";

export type { WatchBatch, WatchEvent } from "./watch-event.ts";

/** Of those who are behind, so many are looked at in a slice (etcd's maxWatchersPerSync). */
const SLICE_WATCHES = 512;

/** Where the answers to some watches go: one stream of a client. It may cancel a watch, or make one, when it is called. */
export interface WatchReceiver {
  /** Whether it takes a batch now. Where not, it is left alone until WatchHub.resume. */
  readonly isReady: boolean;
  events(watch: Watch, batch: WatchBatch): void;
  /** The watch needs what was compacted; it is told nothing more, and `cancel` does nothing any more. */
  compacted(watch: Watch, compactRevision: number): void;
}

/** To the hub's callers: only whether it is synced. */
export class Watch {
  readonly kind: GroupKind;
  readonly receiver: WatchReceiver;
  /** It wants nothing older, and, while it is behind, has been told all that is older. */
  next: number;
  /** Those that are told what happens, when it happens; undefined while it is behind, and when it is over. */
  group: Group | undefined = undefined;

  constructor(kind: GroupKind, receiver: WatchReceiver, next: number) {
    this.kind = kind;
    this.receiver = receiver;
    this.next = next;
  }

  /** Whether it has been told everything up to the keyspace's revision. */
  get isSynced(): boolean {
    return this.group?.pending.length === 0;
  }
}

interface Group {
  readonly kind: GroupKind;
  readonly watches: Set<Watch>;
  /** What has happened since the last flush. */
  pending: WatchEvent[];
}

/** Those of one kind that are behind and are told the same part of the history. */
interface Round {
  readonly kind: GroupKind;
  readonly watches: Watch[];
  readonly events: WatchEvent[];
}

/** Invariant: a watch that is not over is in its group, in `#behind`, or in `#blocked`; in one of them only. */
export class WatchHub {
  #keySpace: KeySpace;
  readonly #groups = new GroupIndex<Group>();
  /** Those with something pending. */
  #dirty: Group[] = [];
  /** Up to here those in groups have been told everything. */
  #told: number;
  /** Who is next to be told of the history comes first. */
  readonly #behind = new Set<Watch>();
  /** Behind, and their receivers take nothing. */
  readonly #blocked = new Map<WatchReceiver, Set<Watch>>();
  #blockedCount = 0;
  #groupedCount = 0;
  /** Told when `catchUp` has something to do that it did not have before. */
  onBehind: (() => void) | undefined;

  constructor(keySpace: KeySpace) {
    this.#keySpace = keySpace;
    this.#told = keySpace.revision;
    keySpace.onChange = (change) => this.#changed(change);
  }

  get watchCount(): number {
    return this.#groupedCount + this.unsyncedCount;
  }

  /** Those who are behind. */
  get unsyncedCount(): number {
    return this.#behind.size + this.#blockedCount;
  }

  /** Events that are to be told at the next flush, once for each watch. */
  get pendingCount(): number {
    return this.#dirty.reduce((sum, { pending, watches }) => sum + pending.length * watches.size, 0);
  }

  /** Nothing is told before this returns. */
  watch(options: WatchOptions, receiver: WatchReceiver): Watch {
    const { revision } = this.#keySpace;
    const isBehind = options.startRevision > 0 && options.startRevision <= revision;
    const next = isBehind ? options.startRevision : Math.max(options.startRevision, revision + 1);
    const watch = new Watch(kindOf(options), receiver, next);
    if (isBehind) this.#putBehind(watch);
    else this.#join(watch);
    return watch;
  }

  /** It is told nothing more. */
  cancel(watch: Watch): void {
    if (watch.group !== undefined) this.#leave(watch);
    else if (!this.#behind.delete(watch)) this.#unblock(watch);
  }

  /** Tells what was changed since the last time; call it when the entries of a turn are applied. */
  flush(): void {
    const dirty = this.#dirty;
    this.#dirty = [];
    this.#told = this.#keySpace.revision;
    for (const group of dirty) {
      const { pending } = group;
      group.pending = [];
      for (const batch of batchesOf(this.#told, pending))
        for (const watch of group.watches) this.#tell(watch, batch);
    }
  }

  /** Goes on for some of those who are behind; whether there is more to do without a `resume`. */
  catchUp(): boolean {
    const chosen = this.#choose();
    const [first] = chosen;
    if (first === undefined) return this.#behind.size > 0;
    const rounds = new GroupIndex<Round>();
    const all: Round[] = [];
    for (const watch of chosen) {
      // Who is further behind than the first has its turn later, from where it is.
      if (watch.next < first.next) continue;
      let round = rounds.get(watch.kind);
      if (round === undefined) {
        round = { kind: watch.kind, watches: [], events: [] };
        rounds.add(round);
        all.push(round);
      }
      round.watches.push(watch);
    }
    const read = this.#read(rounds, first.next);
    for (const { watches, events } of all) this.#tellHistory(watches, events, read);
    return this.#behind.size > 0;
  }

  /** The receiver takes batches again. */
  resume(receiver: WatchReceiver): void {
    const blocked = this.#blocked.get(receiver);
    if (blocked === undefined) return;
    this.#blocked.delete(receiver);
    this.#blockedCount -= blocked.size;
    for (const watch of blocked) this.#putBehind(watch);
  }

  /** A snapshot has taken the place of the keyspace, and is not older. Watches go on from where they were. */
  moveTo(keySpace: KeySpace): void {
    this.flush();
    this.#keySpace.onChange = undefined;
    const told = this.#told;
    this.#keySpace = keySpace;
    this.#told = keySpace.revision;
    keySpace.onChange = (change) => this.#changed(change);
    const behind: Watch[] = [];
    for (const { watches } of this.#groups.all())
      for (const watch of watches) {
        watch.next = Math.max(watch.next, told + 1);
        if (watch.next <= keySpace.revision) behind.push(watch);
      }
    for (const watch of behind) {
      this.#leave(watch);
      this.#putBehind(watch);
    }
  }

  #changed(change: Change): void {
    if (this.#groupedCount === 0) return;
    let plain: WatchEvent | undefined;
    let withPrevious: WatchEvent | undefined;
    this.#groups.forEachAround(change.key, (group) => {
      if (!sees(group.kind, change)) return;
      let event: WatchEvent;
      if (group.kind.prevKv) {
        withPrevious ??= watchEvent(change, this.#previousOf(change));
        event = withPrevious;
      } else {
        plain ??= watchEvent(change, undefined);
        event = plain;
      }
      if (group.pending.length === 0) this.#dirty.push(group);
      group.pending.push(event);
    });
  }

  #previousOf({ isCreate, main, key }: Change): Uint8Array | undefined {
    return isCreate ? undefined : this.#keySpace.storedBefore(main, key);
  }

  /** Someone of a group, of what has just happened. */
  #tell(watch: Watch, batch: WatchBatch): void {
    // Those that were made after it, or want to begin later, have seen or want nothing of it.
    const news = batch.from(watch.next);
    if (news === undefined) return;
    if (watch.receiver.isReady) {
      watch.receiver.events(watch, news);
      return;
    }
    watch.next = news.firstRevision;
    this.#leave(watch);
    this.#block(watch);
  }

  /** The first of those who are behind that can be told something; the others among them go where they belong. */
  #choose(): readonly Watch[] {
    const { compactRevision } = this.#keySpace;
    const chosen: Watch[] = [];
    let seen = 0;
    for (const watch of this.#behind) {
      seen += 1;
      if (!watch.receiver.isReady) {
        this.#behind.delete(watch);
        this.#block(watch);
      } else if (watch.next < compactRevision) {
        this.#behind.delete(watch);
        watch.receiver.compacted(watch, compactRevision);
      } else chosen.push(watch);
      if (seen === SLICE_WATCHES) break;
    }
    return chosen;
  }

  /** Reads a part of the history into `rounds`. @returns the last revision of it. */
  #read(rounds: GroupIndex<Round>, from: number): number {
    let revisions = 0;
    let bytes = 0;
    let last = from - 1;
    for (const change of this.#keySpace.changesSince(from)) {
      if (change.main !== last) {
        if (revisions === BATCH_REVISIONS || bytes >= BATCH_BYTES) return last;
        revisions += 1;
        last = change.main;
      }
      bytes += change.stored.length;
      let plain: WatchEvent | undefined;
      let withPrevious: WatchEvent | undefined;
      rounds.forEachAround(change.key, ({ kind, events }) => {
        if (!sees(kind, change)) return;
        if (kind.prevKv) {
          withPrevious ??= watchEvent(change, this.#previousOf(change));
          events.push(withPrevious);
        } else {
          plain ??= watchEvent(change, undefined);
          events.push(plain);
        }
      });
    }
    return this.#keySpace.revision;
  }

  /** @param read Up to here `events` are all there are. */
  #tellHistory(watches: readonly Watch[], events: readonly WatchEvent[], read: number): void {
    const { revision } = this.#keySpace;
    const [batch] = events.length === 0 ? [] : [new WatchBatch(revision, events)];
    for (const watch of watches) {
      // It may have been cancelled meanwhile, or its part of the history begins later.
      if (!this.#behind.has(watch) || watch.next > read) continue;
      this.#behind.delete(watch);
      const news = batch?.from(watch.next);
      if (news !== undefined && !watch.receiver.isReady) {
        this.#block(watch);
        continue;
      }
      watch.next = read + 1;
      if (read >= revision) this.#join(watch);
      else this.#behind.add(watch);
      if (news !== undefined) watch.receiver.events(watch, news);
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

  #putBehind(watch: Watch): void {
    this.#behind.add(watch);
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

  /** Nothing, if it is not blocked. */
  #unblock(watch: Watch): void {
    const blocked = this.#blocked.get(watch.receiver);
    if (blocked?.delete(watch) !== true) return;
    this.#blockedCount -= 1;
    if (blocked.size === 0) this.#blocked.delete(watch.receiver);
  }
}
