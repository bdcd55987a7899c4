/**
 * A watch that resumes on another member when its stream breaks, as client libraries do. If its revision has been
 * compacted, it continues after the compaction and records a gap.
 */

import { create } from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { Event_EventType } from "#etcd-api/proto/gen/kv_pb.ts";
import { WatchRequestSchema, type WatchResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { getRangeEnd } from "#test/support/linearizability/v3/calls.ts";
import type { Watched } from "#test/support/linearizability/v3/check.ts";
import { WRITER } from "#test/support/linearizability/v3/grants.ts";
import { decodeText, encodeText } from "#test/support/linearizability/v3/requests.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import type { Members } from "./members.ts";

/** The longest time before the watcher switches members voluntarily. */
const STAY_MS = 4000;
const PAUSE_MS = 20;
/** The occasional pause of a watcher that is allowed to miss events. */
const SLEEP_MS = 2500;

type Seen = Watched["events"][number] & {
  /** A `performance.now()` value. */
  readonly seenAt: number;
  /** The reporting member's Raft term, which is at least the term of the event. */
  readonly term: number;
};

/** A run of events without a gap. */
interface Stretch {
  readonly from: number;
  readonly events: Seen[];
  /** Undefined while the run continues. */
  until: number | undefined;
}

export class Watcher {
  readonly name: string;
  readonly prefix: string;
  /** Compaction notices: the watcher needed `next`, but everything before `revision` was gone. */
  readonly gaps: { readonly next: number; readonly revision: number }[] = [];
  readonly #members: Members;
  readonly #random: Random;
  readonly #end = new AbortController();
  readonly #sleeps: boolean;
  #stretch: Stretch = { from: 1, events: [], until: undefined };
  readonly #stretches: Stretch[] = [this.#stretch];
  #next = 1;

  /** @param sleeps Whether the watcher pauses occasionally, like a suspended machine. */
  constructor(name: string, members: Members, prefix: string, seed: number, sleeps: boolean) {
    this.name = name;
    this.#members = members;
    this.prefix = prefix;
    this.#random = createSeededRandom(seed);
    this.#sleeps = sleeps;
  }

  /** The last revision received. */
  get lastRevision(): number {
    return this.#next - 1;
  }

  get events(): readonly Seen[] {
    return this.#stretches.flatMap(({ events }) => events);
  }

  sawDeletion(at: number): boolean {
    return this.events.some(({ revision, value }) => revision === at && value === undefined);
  }

  /** Runs until the watcher is closed. */
  async run(): Promise<void> {
    while (!this.#end.signal.aborted) {
      await this.#listen(this.#random.below(STAY_MS));
      const isAsleep = this.#sleeps && this.#random.chance(0.3);
      await pause(isAsleep ? this.#random.below(SLEEP_MS) : PAUSE_MS, this.#end.signal);
    }
  }

  /** Waits for this revision, which must contain an event for the watcher. */
  async waitForRevision(revision: number): Promise<void> {
    await eventually(`${this.name} receives revision ${revision}`, () =>
      Promise.resolve(observe(this.lastRevision) >= revision || undefined),
    );
  }

  close(): void {
    this.#end.abort();
  }

  /**
   * Returns the runs of events that the watcher has received, for the checker.
   * @param last The newest revision, which the watcher has received.
   */
  listWatched(last: number): readonly Watched[] {
    return this.#stretches.map(({ from, events, until = last }) => ({
      watcher: this.name,
      from,
      prefix: this.prefix,
      events: events.map(({ key, value, revision }) => ({ key, value, revision })),
      until,
    }));
  }

  async #listen(stayMs: number): Promise<void> {
    const member = this.#random.pick(this.#members.all);
    const watches = member.watch(WRITER);
    const rangeEnd = this.prefix === "" ? "\0" : getRangeEnd(this.prefix);
    const value = {
      key: encodeText(this.prefix || "\0"),
      rangeEnd: encodeText(rangeEnd),
      startRevision: BigInt(this.#next),
    };
    let needsLogin = false;
    watches.onResponse = (response) => {
      this.#handleResponse(response);
      if (!response.canceled) return;
      needsLogin = response.compactRevision === 0n;
      watches.close();
    };
    watches.send(create(WatchRequestSchema, { requestUnion: { case: "createRequest", value } }));
    await Promise.race([watches.ended, pause(stayMs, this.#end.signal)]);
    watches.onResponse = () => {};
    watches.close();
    if (needsLogin) await member.logIn(WRITER, WRITER);
  }

  #handleResponse(response: WatchResponse): void {
    const { header, events } = response;
    const compactRevision = toNumber(response.compactRevision);
    for (const { type, kv } of events) {
      if (kv === undefined) throw new Error("an event has a key");
      const value = type === Event_EventType.PUT ? decodeText(kv.value) : undefined;
      this.#stretch.events.push({
        key: decodeText(kv.key),
        value,
        revision: toNumber(kv.modRevision),
        seenAt: performance.now(),
        term: header === undefined ? Infinity : toNumber(header.raftTerm),
      });
      this.#next = toNumber(kv.modRevision) + 1;
    }
    if (compactRevision === 0) return;
    this.gaps.push({ next: this.#next, revision: compactRevision });
    this.#stretch.until = this.lastRevision;
    this.#next = compactRevision;
    this.#stretch = { from: this.#next, events: [], until: undefined };
    this.#stretches.push(this.#stretch);
  }
}
