/**
 * Tells open pages when to fetch themselves again, with server-sent events. The events have no content, so a stream
 * takes the same little memory however large its page is, and each update is an ordinary request.
 * Source: https://html.spec.whatwg.org/multipage/server-sent-events.html.
 */
import type { Context } from "hono";
import { streamSSE } from "hono/streaming";

export interface EventStreamOptions {
  /** Beyond this number, the topic's oldest stream ends, and its page reconnects. */
  readonly topicStreamsMax: number;
  /** How often pages update without a change. */
  readonly refreshMs: number;
}

/** `retry` is how many milliseconds a browser waits before it reconnects. */
const CHANGE = { event: "change", data: "", retry: 2000 };

/** A page that hears nothing for 8 s says that it is stale (public/page.js). Scripts cannot see a comment, so this is an event. */
const ALIVE = { event: "alive", data: "" };
const ALIVE_MS = 3000;

/**
 * After a change, a topic's further changes are held back this long and reported as one. Otherwise each small request of a
 * series would buy an event for every open page, and then that page's own request.
 */
const PAUSE_MS = 250;

interface OpenPage {
  notify(): void;
  end(): void;
}

export class EventStreams {
  readonly #options: EventStreamOptions;
  readonly #topics = new Map<string, Set<OpenPage>>();
  /** The topics that are in their pause, and whether each has changed since it began. */
  readonly #paused = new Map<string, { hasChanged: boolean }>();

  constructor(options: EventStreamOptions) {
    this.#options = options;
  }

  /**
   * Opens a stream. Its first event comes at once, because the page may have missed a change while it connected.
   * @param topic The key that is passed to `notifyChange`.
   * @param onOpen Receives a function that ends the stream, and returns a cleanup function.
   */
  open(c: Context, topic: string, onOpen: (end: () => void) => () => void): Response {
    c.header("Vary", "Accept");
    // nginx would otherwise hold events back until its buffer is full.
    c.header("X-Accel-Buffering", "no");
    const response = streamSSE(c, async (stream) => {
      const ended = Promise.withResolvers<void>();
      const unsent = new Set<typeof ALIVE>();
      const send = (event: typeof ALIVE): void => {
        // An event that has not left yet also covers this one, so nothing piles up for a slow reader.
        if (unsent.has(event)) return;
        unsent.add(event);
        void stream.writeSSE(event).finally(() => unsent.delete(event));
      };
      const notify = (): void => send(CHANGE);
      stream.onAbort(ended.resolve);
      const unsubscribe = this.#subscribe(topic, { notify, end: ended.resolve });
      const cleanUp = onOpen(ended.resolve);
      const beats = Math.ceil(this.#options.refreshMs / ALIVE_MS);
      let count = 0;
      const beat = (): void => send(++count % beats === 0 ? CHANGE : ALIVE);
      const timer = setInterval(beat, this.#options.refreshMs / beats).unref();
      notify();
      await ended.promise;
      clearInterval(timer);
      cleanUp();
      unsubscribe();
    });
    // Leave these to Node. hono's values are wrong for HTTP/1.0, and keep an HTTP/2 stream open after its last event.
    response.headers.delete("Connection");
    response.headers.delete("Transfer-Encoding");
    return response;
  }

  /** Updates the open pages of a topic, if there are any: at once, or at the end of the topic's pause. */
  notifyChange(topic: string): void {
    const pages = this.#topics.get(topic);
    if (pages === undefined) return;
    const pause = this.#paused.get(topic);
    if (pause !== undefined) {
      pause.hasChanged = true;
      return;
    }
    for (const page of pages) page.notify();
    this.#pause(topic);
  }

  #pause(topic: string): void {
    const pause = { hasChanged: false };
    this.#paused.set(topic, pause);
    setTimeout(() => {
      this.#paused.delete(topic);
      if (pause.hasChanged) this.notifyChange(topic);
    }, PAUSE_MS).unref();
  }

  #subscribe(topic: string, page: OpenPage): () => void {
    const pages = this.#topics.getOrInsert(topic, new Set()).add(page);
    if (pages.size > this.#options.topicStreamsMax) {
      const [oldest = page] = pages;
      pages.delete(oldest);
      oldest.end();
    }
    return () => {
      if (pages.delete(page) && pages.size === 0) this.#topics.delete(topic);
    };
  }
}
