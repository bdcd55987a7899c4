/** Tracks the open, recently closed and abandoned streams of one connection, and enforces the stream limits. */
import type { ClientSlots } from "#lib/limits/per-client-limit.ts";
import { STREAM_ID_MAX } from "./http2.ts";
import type { Stream } from "./stream.ts";

/** This many streams closed by the server are remembered, so that their late frames are not treated as errors. */
const RECENT_MAX = 1024;
/**
 * A connection with this many streams or more may only open another while the server is below `GREEDY_SHARE` of its
 * limit. The rest is kept for other connections.
 */
const FAIR_STREAMS = 16;
const GREEDY_SHARE = 0.5;

/** Open streams of all connections. */
export interface StreamCount {
  streams: number;
  readonly streamsMax: number;
}

export class StreamTable {
  /** The highest stream ID that the client has used. */
  lastId = 0;
  /** The last stream ID announced in GOAWAY. Higher streams are ignored. */
  lastServedId = STREAM_ID_MAX;
  readonly #all: StreamCount;
  readonly #slots: ClientSlots | undefined;
  readonly #streamsMax: number;
  readonly #streams = new Map<number, Stream>();
  readonly #recent = new Set<number>();
  /** Cancelled calls whose handlers still run. They count against the limit, so that resets cannot bypass it. */
  #abandoned = 0;

  /** @param slots The client's limit on open streams across its connections, if it has one. */
  constructor(streamsMax: number, all: StreamCount, slots: ClientSlots | undefined) {
    this.#streamsMax = streamsMax;
    this.#all = all;
    this.#slots = slots;
  }

  get size(): number {
    return this.#streams.size;
  }

  /** Returns false if a limit is reached. Otherwise the caller must `add` a stream. */
  admit(): boolean {
    if (this.#streams.size + this.#abandoned >= this.#streamsMax || this.#isServerFull) return false;
    return this.#slots?.take() !== false;
  }

  /**
   * A connection always gets one stream, so that others cannot lock it out. These extra streams are bounded by the
   * limit on connections.
   */
  get #isServerFull(): boolean {
    const { size } = this.#streams;
    return size > 0 && this.#all.streams >= this.#all.streamsMax * (size < FAIR_STREAMS ? 1 : GREEDY_SHARE);
  }

  get(id: number): Stream | undefined {
    return this.#streams.get(id);
  }

  values(): Iterable<Stream> {
    return this.#streams.values();
  }

  add(stream: Stream): void {
    this.#streams.set(stream.id, stream);
    this.#all.streams++;
  }

  delete(stream: Stream): void {
    if (!this.#streams.delete(stream.id)) return;
    this.#all.streams--;
    this.#slots?.release();
  }

  /** Counts abandoned calls. `calls` is 1 when a call is abandoned, and -1 when its handler ends. */
  abandon(calls: number): void {
    this.#abandoned += calls;
  }

  /** Remembers a closed stream on which the client may still be sending. */
  remember(id: number): void {
    this.#recent.add(id);
    if (this.#recent.size <= RECENT_MAX) return;
    const [oldest = id] = this.#recent;
    this.#recent.delete(oldest);
  }

  /** Whether frames for this stream are silently ignored. */
  isLingering(id: number): boolean {
    return id > this.lastServedId || this.#recent.has(id);
  }
}
