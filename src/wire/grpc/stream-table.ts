/** The streams of one connection, those that were, and those whose handlers still work. */
import type { ClientSlots } from "../../lib/per-client-limit.ts";
import { STREAM_ID_MAX } from "./http2.ts";
import type { Stream } from "./stream.ts";

/** Streams that were ended here while the client may still have been sending: what comes of them is no fault of its. */
const RECENT_MAX = 1024;
/** Connections with this many streams may fill only `GREEDY_SHARE` of the server's limit. The rest is for the others. */
const FAIR_STREAMS = 16;
const GREEDY_SHARE = 0.5;

/** Open streams of all connections. */
export interface OpenStreams {
  streams: number;
  readonly streamsMax: number;
}

export class StreamTable {
  /** The highest that the client has opened. */
  lastId = 0;
  /** Streams above it are not served, as GOAWAY has said. */
  lastServedId: number = STREAM_ID_MAX;
  readonly #all: OpenStreams;
  readonly #places: ClientSlots | undefined;
  readonly #streamsMax: number;
  readonly #streams = new Map<number, Stream>();
  readonly #recent = new Set<number>();
  /** Calls that nobody waits for, but whose handlers have not ended: a reset frees no place for another one. */
  #abandoned = 0;

  /** @param places What the client may have open, on all its connections; undefined: as many as there are. */
  constructor(streamsMax: number, all: OpenStreams, places: ClientSlots | undefined) {
    this.#streamsMax = streamsMax;
    this.#all = all;
    this.#places = places;
  }

  get size(): number {
    return this.#streams.size;
  }

  get isFull(): boolean {
    return (
      this.#streams.size + this.#abandoned >= this.#streamsMax ||
      this.#all.streams >= this.#all.streamsMax * (this.#streams.size < FAIR_STREAMS ? 1 : GREEDY_SHARE) ||
      this.#places?.isFull === true
    );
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
    this.#places?.take();
  }

  delete(stream: Stream): void {
    if (!this.#streams.delete(stream.id)) return;
    this.#all.streams--;
    this.#places?.release();
  }

  /** @param calls 1 for each that is abandoned, -1 when its handler ends. */
  abandon(calls: number): void {
    this.#abandoned += calls;
  }

  /** The client may not know yet that the stream has ended. */
  remember(id: number): void {
    this.#recent.add(id);
    if (this.#recent.size <= RECENT_MAX) return;
    for (const oldest of this.#recent) {
      this.#recent.delete(oldest);
      return;
    }
  }

  /** Frames of it are read past. */
  isLingering(id: number): boolean {
    return id > this.lastServedId || this.#recent.has(id);
  }
}
