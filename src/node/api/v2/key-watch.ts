/**
 * Serves `?wait=true`. Headers are sent immediately, and events as they occur. Source: etcd
 * `server/etcdserver/api/v2http/client.go` handleKeyWatch.
 */

import type { Request } from "#etcd-api/proto/request.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import {
  getEventValueLength,
  PIECE_CHARACTERS,
  renderEvent,
  renderPieces,
} from "#etcd-core/state/v2store/render.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import type { V2Watch } from "#etcd-core/state/v2store/watcher-hub.ts";
import type { HeaderList, StreamResponse, StreamSink } from "../http/response.ts";
import type { V2Node } from "./v2-node.ts";

/** The limit on events queued for a slow client. Exceeding it ends the stream, as it does in etcd. */
const WAITING_MAX = 100;

export function watchKey(
  { store }: V2Node,
  request: Omit<Request, "id">,
  buildHeaders: (startIndex: number) => HeaderList,
): StreamResponse | V2Error {
  const queue = new EventQueue(request.stream);
  const watch = store.watch({
    path: request.path,
    recursive: request.recursive,
    stream: request.stream,
    since: request.since,
    onEvent: (event) => queue.push(event),
    onEnd: () => queue.end(),
  });
  if (watch instanceof V2Error) return watch;
  queue.watch = watch;
  return {
    headers: buildHeaders(watch.startIndex),
    heldBytes: () => queue.waitingBytes,
    start: (sink) => {
      queue.start(sink);
      return () => watch.cancel();
    },
  };
}

/** An event that is rendered as fast as the client reads it. */
interface LongLine {
  readonly pieces: Iterator<string, void>;
  /** The length of the event's values, which stay in memory until the line is sent. */
  readonly length: number;
}

/** Queues events until the headers are sent, and while the client reads slowly. */
class EventQueue {
  watch: V2Watch | undefined;
  readonly #isStream: boolean;
  readonly #waiting: (string | LongLine)[] = [];
  #sink: StreamSink | undefined;
  #isBehind = true;
  #ended = false;

  constructor(isStream: boolean) {
    this.#isStream = isStream;
  }

  get waitingBytes(): number {
    return this.#waiting.reduce((sum, { length }) => sum + length, 0);
  }

  push(event: Event): void {
    if (this.#ended) return;
    this.#waiting.push(renderLine(event));
    if (!this.#isStream) this.#ended = true;
    else if (this.#waiting.length > WAITING_MAX) {
      this.watch?.cancel();
      this.#ended = true;
    }
    this.#flush();
  }

  end(): void {
    this.#ended = true;
    this.#flush();
  }

  start(sink: StreamSink): void {
    this.#sink = sink;
    sink.onDrained(() => {
      this.#isBehind = false;
      this.#flush();
    });
    this.#isBehind = false;
    this.#flush();
  }

  #flush(): void {
    const sink = this.#sink;
    if (sink === undefined) return;
    while (!this.#isBehind && this.#waiting.length > 0) {
      const text = this.#takeText();
      if (this.#endWith(sink, text)) return;
      this.#isBehind = !sink.write(text);
    }
    this.#endWith(sink, "");
  }

  /** Ends the response if `text` is its last part. */
  #endWith(sink: StreamSink, text: string): boolean {
    if (!this.#ended || this.#waiting.length > 0) return false;
    this.#sink = undefined;
    sink.end(text);
    return true;
  }

  /** Takes the next line, or the next piece of a long one. */
  #takeText(): string {
    const [line = ""] = this.#waiting;
    const piece = typeof line === "string" ? undefined : line.pieces.next();
    if (piece?.done === false) return piece.value;
    this.#waiting.shift();
    return typeof line === "string" ? line : "\n";
  }
}

/** The last event is cached, because hundreds of clients may watch the same key. */
let last: { readonly event: Event; readonly line: string } | undefined;

function renderLine(event: Event): string | LongLine {
  const length = getEventValueLength(event);
  if (length >= PIECE_CHARACTERS) return { pieces: renderPieces(event), length };
  if (last?.event !== event) last = { event, line: `${renderEvent(event)}\n` };
  return last.line;
}
