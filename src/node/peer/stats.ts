/**
 * Peer traffic statistics: the JSON of `/v2/stats/self` and `/v2/stats/leader` (etcd `api/v2stats/{server,leader}.go`),
 * and the counters for metrics. Callers pass the time in milliseconds since 1970.
 */

import { formatId } from "#etcd-api/proto/member-id.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import { formatGoTime, toGoJsonString } from "#lib/go/json.ts";
import { createPeerHistograms, PeerCounters } from "./counters.ts";
import { FollowerStats } from "./follower-stats.ts";

type State = "StateFollower" | "StateLeader";

export class PeerStats {
  readonly histograms = createPeerHistograms();
  readonly #id: bigint;
  readonly #name: string;
  readonly #startedMs: number;
  readonly #followers = new Map<string, FollowerStats>();
  /** Current and former peers. */
  readonly #counters = new Map<bigint, PeerCounters>();
  /** Unknown senders share one set of counters, because they can invent IDs. */
  readonly #unknownSenders = new PeerCounters(this.histograms, formatId(0n));
  readonly #sent = new RateWindow();
  readonly #received = new RateWindow();
  /**
   * Only traffic and `onBecameLeader` change the state, as in etcd. So a leader that has lost its quorum still reports
   * StateLeader.
   */
  #state: State = "StateFollower";
  #leader = 0n;
  #leaderSinceMs: number;
  #sentAppends = 0;
  #receivedAppends = 0;

  constructor(id: bigint, name: string, nowMs: number) {
    this.#id = id;
    this.#name = name;
    this.#startedMs = nowMs;
    this.#leaderSinceMs = nowMs;
  }

  onBecameLeader(nowMs: number): void {
    if (this.#state === "StateLeader") return;
    this.#state = "StateLeader";
    this.#leader = this.#id;
    this.#leaderSinceMs = nowMs;
  }

  /** Counts an append. Only a leader sends appends, so this also marks the member as the leader. */
  recordSentAppend(bytes: number, nowMs: number): void {
    this.onBecameLeader(nowMs);
    this.#sent.add(bytes, nowMs);
    this.#sentAppends += 1;
  }

  recordReceivedAppend(from: bigint, bytes: number, nowMs: number): void {
    this.#state = "StateFollower";
    if (from !== this.#leader) {
      this.#leader = from;
      this.#leaderSinceMs = nowMs;
    }
    this.#received.add(bytes, nowMs);
    this.#receivedAppends += 1;
  }

  /** A peer that is added again keeps its counters. */
  addPeer(id: bigint): FollowerStats {
    const follower = new FollowerStats();
    this.#followers.set(formatId(id), follower);
    if (!this.#counters.has(id)) this.#counters.set(id, new PeerCounters(this.histograms, formatId(id)));
    return follower;
  }

  removePeer(id: bigint): void {
    this.#followers.delete(formatId(id));
  }

  getCounters(id: bigint): PeerCounters {
    return this.#counters.get(id) ?? this.#unknownSenders;
  }

  /** Returns the counters by member ID. ID 0 stands for all unknown senders. */
  getAllCounters(): ReadonlyMap<bigint, PeerCounters> {
    return new Map([...this.#counters, [0n, this.#unknownSenders]]);
  }

  /** `/v2/stats/self`, without a newline. */
  renderSelfJson(nowMs: number): string {
    const received = this.#received.getRates(nowMs);
    const sent = this.#sent.getRates(nowMs);
    const rest = {
      id: formatId(this.#id),
      state: this.#state,
      startTime: formatTime(this.#startedMs),
      leaderInfo: {
        leader: this.#leader === 0n ? "" : formatId(this.#leader),
        uptime: formatGoDuration(Math.max(0, nowMs - this.#leaderSinceMs)),
        startTime: formatTime(this.#leaderSinceMs),
      },
      recvAppendRequestCnt: this.#receivedAppends,
      recvPkgRate: omitZero(received.messagesPerSecond),
      recvBandwidthRate: omitZero(received.bytesPerSecond),
      sendAppendRequestCnt: this.#sentAppends,
      sendPkgRate: omitZero(sent.messagesPerSecond),
      sendBandwidthRate: omitZero(sent.bytesPerSecond),
    };
    return `{"name":${toGoJsonString(this.#name)},${JSON.stringify(rest).slice(1)}`;
  }

  /** `/v2/stats/leader` of a leader, without a newline. */
  renderLeaderJson(): string {
    const sorted = [...this.#followers].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const followers = sorted.map(([id, stats]) => `${JSON.stringify(id)}:${JSON.stringify(stats.read())}`);
    return `{"leader":${JSON.stringify(formatId(this.#id))},"followers":{${followers.join(",")}}}`;
  }
}

/** JSON.stringify leaves undefined out. */
const omitZero = (value: number): number | undefined => (value === 0 ? undefined : value);

const formatTime = (ms: number): string => formatGoTime(BigInt(Math.round(ms)) * 1_000_000n);

const WINDOW_SIZE = 200;
/** Reading the rates after this much silence clears the window. */
const SILENCE_MS = 1_000;

interface Rates {
  readonly messagesPerSecond: number;
  readonly bytesPerSecond: number;
}

const NO_RATES: Rates = { messagesPerSecond: 0, bytesPerSecond: 0 };

/** Rates over the most recent messages (etcd `api/v2stats/queue.go`). */
export class RateWindow {
  readonly #times = new Float64Array(WINDOW_SIZE);
  readonly #sizes = new Float64Array(WINDOW_SIZE);
  #next = 0;
  #length = 0;
  #bytes = 0;

  add(bytes: number, nowMs: number): void {
    if (this.#length === WINDOW_SIZE) this.#bytes -= this.#sizes[this.#next] ?? 0;
    else this.#length += 1;
    this.#times[this.#next] = nowMs;
    this.#sizes[this.#next] = bytes;
    this.#bytes += bytes;
    this.#next = (this.#next + 1) % WINDOW_SIZE;
  }

  getRates(nowMs: number): Rates {
    if (this.#length === 0) return NO_RATES;
    const newest = this.#times[(this.#next + WINDOW_SIZE - 1) % WINDOW_SIZE] ?? 0;
    const oldest = this.#times[(this.#next + WINDOW_SIZE - this.#length) % WINDOW_SIZE] ?? 0;
    if (nowMs - newest > SILENCE_MS) {
      this.#length = 0;
      this.#bytes = 0;
      return NO_RATES;
    }
    const seconds = (newest - oldest) / 1_000;
    // etcd divides by zero here, and then fails to produce JSON.
    if (seconds === 0) return NO_RATES;
    return { messagesPerSecond: this.#length / seconds, bytesPerSecond: this.#bytes / seconds };
  }
}
