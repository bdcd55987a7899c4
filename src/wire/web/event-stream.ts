/**
 * Updates open pages with server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html).
 * Identical pages share one view, which is rendered once per change and only while a page is open. They also
 * share its encoded bytes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

export interface LiveView {
  /** The HTML inside the page's `main` element. */
  readonly content: string;
  /** True if the content is final, so the page can stop listening. */
  readonly over: boolean;
}

export interface EventStreamOptions {
  /** Beyond this number, the topic's oldest stream ends, and its page reconnects. */
  readonly topicStreamsMax: number;
  /** How often views are rendered without a change. If the content is the same, a keep-alive is sent. */
  readonly refreshMs: number;
  /** Called when rendering fails. Pages keep their content until the next refresh. */
  readonly onError: (error: unknown) => void;
}

/** How long a browser waits before it reconnects. */
const RETRY_MS = 2000;
const RETRY_LINE = `retry: ${RETRY_MS}\n`;
const KEEP_ALIVE = Buffer.from(": still here\n\n");
/**
 * The most views of one topic. The limit is needed because a client can create new views by varying its host name.
 * Beyond it, the oldest view's pages reconnect.
 */
const TOPIC_VIEWS_MAX = 4;
const HEADERS = {
  "Content-Type": "text/event-stream",
  "Cache-Control": "no-store",
  Vary: "Accept",
  // nginx would otherwise hold events back until its buffer is full.
  "X-Accel-Buffering": "no",
};

export class EventStreams {
  readonly #options: EventStreamOptions;
  readonly #topics = new Map<string, Map<string, SharedView>>();
  #size = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: EventStreamOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Opens a stream that sends the view immediately and after every change.
   * @param topic The key that is passed to `notifyChange`.
   * @param variant Distinguishes pages that render the same topic differently.
   * @param onOpen Receives a function that ends the stream, and returns a cleanup function.
   * @param onResize Receives each change in the bytes that the stream keeps of its view. They are 0 again at its end.
   */
  open(
    topic: string,
    variant: string,
    render: () => Promise<LiveView>,
    onOpen: (end: () => void) => () => void,
    onResize?: (change: number) => void,
  ): Response {
    const views = this.#topics.get(topic) ?? new Map<string, SharedView>();
    this.#topics.set(topic, views);
    const view = views.get(variant) ?? new SharedView(render, this.#options.onError);
    views.set(variant, view);

    const stream = new Stream(view, onResize, () => {
      forget();
      this.#size--;
      view.streams.delete(stream);
      if (view.streams.size === 0) views.delete(variant);
      if (views.size === 0) this.#topics.delete(topic);
      if (this.#size === 0) clearInterval(this.#timer);
    });
    if (this.#size === 0) {
      this.#timer = setInterval(() => this.#refreshAll(), this.#options.refreshMs);
      this.#timer.unref();
    }
    this.#size++;
    view.streams.add(stream);
    const forget = onOpen(() => stream.end());
    this.#enforceLimits(views);
    view.refresh(false);
    return new Response(stream.body, { headers: HEADERS });
  }

  /** Refreshes the open pages of a topic, if there are any. */
  notifyChange(topic: string): void {
    for (const view of this.#topics.get(topic)?.values() ?? []) view.refresh(false);
  }

  #enforceLimits(views: ReadonlyMap<string, SharedView>): void {
    if (views.size > TOPIC_VIEWS_MAX) views.values().next().value?.end();
    const onTopic = [...views.values()].flatMap(({ streams }) => [...streams]);
    if (onTopic.length > this.#options.topicStreamsMax) onTopic[0]?.end();
  }

  #refreshAll(): void {
    for (const views of this.#topics.values()) for (const view of views.values()) view.refresh(true);
  }
}

class SharedView {
  readonly streams = new Set<Stream>();
  /** `RETRY_LINE` and the latest event. Empty until the first rendering. */
  event: Buffer = Buffer.alloc(0);
  readonly #render: () => Promise<LiveView>;
  readonly #onError: (error: unknown) => void;
  #isStale = false;
  #isRendering = false;

  constructor(render: () => Promise<LiveView>, onError: (error: unknown) => void) {
    this.#render = render;
    this.#onError = onError;
  }

  end(): void {
    for (const stream of this.streams) stream.end();
  }

  /** Renders once for all changes in this turn of the event loop. */
  refresh(sendKeepAlive: boolean): void {
    this.#isStale = true;
    if (this.#isRendering) return;
    this.#isRendering = true;
    void this.#renderWhileStale(sendKeepAlive).finally(() => {
      this.#isRendering = false;
    });
  }

  async #renderWhileStale(sendKeepAlive: boolean): Promise<void> {
    while (this.#isStale) {
      await nextTurn();
      if (this.streams.size === 0) return;
      this.#isStale = false;
      try {
        this.#broadcast(await this.#render(), sendKeepAlive);
      } catch (error) {
        this.#onError(error);
      }
    }
  }

  #broadcast({ content, over }: LiveView, sendKeepAlive: boolean): void {
    // The view has been forgotten if its last page left during the rendering.
    if (this.streams.size === 0) return;
    const event = Buffer.from(
      `${RETRY_LINE}event: ${over ? "over" : "view"}\ndata: ${JSON.stringify(content)}\n\n`,
    );
    const hasChanged = !event.equals(this.event);
    if (hasChanged) this.event = event;
    for (const stream of this.streams) {
      if (hasChanged || !stream.hasBegun) stream.send();
      else if (sendKeepAlive) stream.keepAlive();
      if (over) stream.end();
    }
  }
}

/** One page's connection. It buffers at most one event, so a slow reader skips to the newest. */
class Stream {
  readonly body: ReadableStream<Uint8Array>;
  hasBegun = false;
  readonly #view: SharedView;
  readonly #onResize: ((change: number) => void) | undefined;
  readonly #onEnd: () => void;
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined;
  #isBehind = false;
  #viewBytes = 0;

  constructor(view: SharedView, onResize: ((change: number) => void) | undefined, onEnd: () => void) {
    this.#view = view;
    this.#onResize = onResize;
    this.#onEnd = onEnd;
    this.body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        this.#controller = controller;
      },
      pull: () => {
        if (this.#isBehind) this.send();
      },
      cancel: () => this.#detach(),
    });
  }

  send(): void {
    if (this.#controller === undefined) return;
    this.#resize(this.#view.event.length);
    this.#isBehind = !this.#write(this.#view.event.subarray(this.hasBegun ? RETRY_LINE.length : 0));
    if (!this.#isBehind) this.hasBegun = true;
  }

  keepAlive(): void {
    this.#write(KEEP_ALIVE);
  }

  end(): void {
    this.#controller?.close();
    this.#detach();
  }

  /** Writes a chunk. If the previous chunk has not been read yet, it writes nothing and returns false. */
  #write(chunk: Uint8Array): boolean {
    if (this.#controller === undefined || (this.#controller.desiredSize ?? 0) <= 0) return false;
    this.#controller.enqueue(chunk);
    return true;
  }

  /** Each stream counts the whole view although they share it, because any of them may be the last to keep it. */
  #resize(viewBytes: number): void {
    this.#onResize?.(viewBytes - this.#viewBytes);
    this.#viewBytes = viewBytes;
  }

  #detach(): void {
    if (this.#controller === undefined) return;
    this.#controller = undefined;
    this.#resize(0);
    this.#onEnd();
  }
}
