/**
 * Keeps open pages up to date by server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html).
 * Pages that show the same share one view: it is made once for all of them, and not at all while nobody looks.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

/** What a page shows now. */
export interface View {
  /** What stands in its `main`. */
  readonly content: string;
  /** It will never change again: the page need not listen any longer. */
  readonly over: boolean;
}

export interface EventStreamOptions {
  /** Streams open at once, and of them those of one topic. Beyond it the oldest ends, and its page asks anew. */
  readonly streamsMax: number;
  readonly topicStreamsMax: number;
  /** A view is looked at this often without having changed. A stream without news has a sign of life then. */
  readonly refreshMs: number;
  /** A view could not be made; its pages keep what they have until the next time. */
  readonly onError: (error: unknown) => void;
}

/** After a broken connection a browser asks again in this time. */
const RETRY_MS = 2000;
const HEADERS = {
  "Content-Type": "text/event-stream",
  "Cache-Control": "no-store",
  Vary: "Accept",
  // nginx would hold events back until it has a buffer full.
  "X-Accel-Buffering": "no",
};

export class EventStreams {
  readonly #options: EventStreamOptions;
  readonly #topics = new Map<string, Map<string, SharedView>>();
  /** Oldest first, as in every set here. */
  readonly #open = new Set<Stream>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: EventStreamOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * A stream of what a page shows: at once, and whenever it has changed.
   * @param topic What `changed` is called with. @param variant Tells apart pages on one topic that look different.
   * @param opened Told how to end it. @returns a function to call when it has ended.
   */
  open(
    topic: string,
    variant: string,
    look: () => Promise<View>,
    opened: (end: () => void) => () => void,
  ): Response {
    const views = this.#topics.get(topic) ?? new Map<string, SharedView>();
    this.#topics.set(topic, views);
    const view = views.get(variant) ?? new SharedView(look, this.#options.onError);
    views.set(variant, view);

    const stream = new Stream(view, () => {
      forget();
      this.#open.delete(stream);
      view.streams.delete(stream);
      if (view.streams.size === 0) views.delete(variant);
      if (views.size === 0) this.#topics.delete(topic);
      if (this.#open.size === 0) clearInterval(this.#timer);
    });
    if (this.#open.size === 0) {
      this.#timer = setInterval(() => this.#refreshAll(), this.#options.refreshMs);
      this.#timer.unref();
    }
    this.#open.add(stream);
    view.streams.add(stream);
    const forget = opened(() => stream.end());
    this.#makeRoom(views);
    view.refresh(false);
    return new Response(stream.body, { headers: HEADERS });
  }

  /** What pages on a topic show may have changed. Costs nothing when there are none. */
  changed(topic: string): void {
    for (const view of this.#topics.get(topic)?.values() ?? []) view.refresh(false);
  }

  #makeRoom(views: ReadonlyMap<string, SharedView>): void {
    const onTopic = [...views.values()].flatMap(({ streams }) => [...streams]);
    if (onTopic.length > this.#options.topicStreamsMax) onTopic[0]?.end();
    if (this.#open.size > this.#options.streamsMax) this.#open.values().next().value?.end();
  }

  #refreshAll(): void {
    for (const views of this.#topics.values()) for (const view of views.values()) view.refresh(true);
  }
}

/** What several pages show, as it was last made. */
class SharedView {
  readonly streams = new Set<Stream>();
  /** The last event; empty before the first. */
  event = "";
  readonly #look: () => Promise<View>;
  readonly #onError: (error: unknown) => void;
  #isStale = false;
  #looking = false;

  constructor(look: () => Promise<View>, onError: (error: unknown) => void) {
    this.#look = look;
    this.#onError = onError;
  }

  /** Looks once for all that has changed in this turn. @param alive Say something even where nothing has changed. */
  refresh(alive: boolean): void {
    this.#isStale = true;
    if (this.#looking) return;
    this.#looking = true;
    void this.#lookWhileStale(alive).finally(() => {
      this.#looking = false;
    });
  }

  async #lookWhileStale(alive: boolean): Promise<void> {
    while (this.#isStale) {
      await nextTurn();
      this.#isStale = false;
      try {
        this.#show(await this.#look(), alive);
      } catch (error) {
        this.#onError(error);
      }
    }
  }

  #show({ content, over }: View, alive: boolean): void {
    const event = `event: ${over ? "over" : "view"}\ndata: ${JSON.stringify(content)}\n\n`;
    const isNews = event !== this.event;
    this.event = event;
    for (const stream of this.streams) {
      if (isNews || !stream.hasBegun) stream.send();
      else if (alive) stream.keepAlive();
      if (over) stream.end();
    }
  }
}

/** One page's connection. It holds one event at most: who reads slowly gets the newest, not all. */
class Stream {
  readonly body: ReadableStream<Uint8Array>;
  hasBegun = false;
  readonly #view: SharedView;
  readonly #ended: () => void;
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined;
  #isBehind = false;

  constructor(view: SharedView, ended: () => void) {
    this.#view = view;
    this.#ended = ended;
    this.body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        this.#controller = controller;
      },
      pull: () => {
        if (this.#isBehind) this.send();
      },
      cancel: () => this.#leave(),
    });
  }

  send(): void {
    this.#isBehind = !this.#write(
      this.hasBegun ? this.#view.event : `retry: ${RETRY_MS}\n${this.#view.event}`,
    );
    if (!this.#isBehind) this.hasBegun = true;
  }

  keepAlive(): void {
    this.#write(": still here\n\n");
  }

  end(): void {
    this.#controller?.close();
    this.#leave();
  }

  /** @returns false when what was written before is still waiting to be read. */
  #write(text: string): boolean {
    if (this.#controller === undefined || (this.#controller.desiredSize ?? 0) <= 0) return false;
    this.#controller.enqueue(new TextEncoder().encode(text));
    return true;
  }

  #leave(): void {
    if (this.#controller === undefined) return;
    this.#controller = undefined;
    this.#ended();
  }
}
