/**
 * `?wait=true`: the headers leave at once, events as they come. Source: etcd
 * `server/etcdserver/api/v2http/client.go` handleKeyWatch.
 */
import type { Request } from "../../../wire/proto/request.ts";
import type { Event } from "../../state/v2store/event.ts";
import { renderEvent } from "../../state/v2store/render.ts";
import type { Watch } from "../../state/v2store/store.ts";
import { V2Error } from "../../state/v2store/v2-error.ts";
import type { Headers, StreamAnswer, StreamSink } from "../http/answer.ts";
import type { NodePort } from "./node-port.ts";

/** Events that wait for a reader that is behind; one more ends its stream, as in etcd. */
const WAITING_MAX = 100;

/** @param headersOf Given the index at which the watch began. */
export function watchKey(
  { store }: NodePort,
  request: Omit<Request, "id">,
  headersOf: (startIndex: number) => Headers,
): StreamAnswer | V2Error {
  const reader = new Reader(request.stream);
  const watch = store.watch({
    path: request.path,
    recursive: request.recursive,
    stream: request.stream,
    since: request.since,
    onEvent: (event) => reader.take(event),
    onEnd: () => reader.end(),
  });
  if (watch instanceof V2Error) return watch;
  reader.watch = watch;
  return {
    headers: headersOf(watch.startIndex),
    heldBytes: () => reader.waitingBytes,
    start: (sink) => {
      reader.start(sink);
      return () => watch.cancel();
    },
  };
}

/** Holds what comes before the headers are out, and while the client is behind. */
class Reader {
  watch: Watch | undefined;
  readonly #isStream: boolean;
  readonly #waiting: string[] = [];
  #sink: StreamSink | undefined;
  #isBehind = true;
  #ended = false;

  constructor(isStream: boolean) {
    this.#isStream = isStream;
  }

  get waitingBytes(): number {
    return this.#waiting.reduce((sum, { length }) => sum + length, 0);
  }

  take(event: Event): void {
    if (this.#ended) return;
    this.#waiting.push(lineOf(event));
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
    if (this.#ended) {
      this.#sink = undefined;
      const final = this.#waiting.pop() ?? "";
      this.#writeWaiting(sink);
      sink.end(final);
      return;
    }
    if (!this.#isBehind) this.#writeWaiting(sink);
  }

  /** Line by line: joined, the lines could exceed the longest string that the runtime allows. */
  #writeWaiting(sink: StreamSink): void {
    for (const line of this.#waiting.splice(0)) this.#isBehind = !sink.write(line);
  }
}

/** Hundreds may watch one key: the last event's line is kept. */
let last: { readonly event: Event; readonly line: string } | undefined;

function lineOf(event: Event): string {
  if (last?.event !== event) last = { event, line: `${renderEvent(event)}\n` };
  return last.line;
}
