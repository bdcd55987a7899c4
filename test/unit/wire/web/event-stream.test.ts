/** Streams of server-sent events as a browser reads them, with fake views. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { type EventStreamOptions, EventStreams, type LiveView } from "#wire/web/event-stream.ts";

const options: EventStreamOptions = {
  topicStreamsMax: 100,
  refreshMs: 3_600_000,
  onError: (error) => {
    throw error;
  },
};

const ignoreOpening = () => () => undefined;

/** Returns a function that reads the next chunk, or undefined once the stream has ended. */
function createReader(response: Response): () => Promise<string | undefined> {
  const reader = (response.body ?? new ReadableStream()).getReader();
  return async () => {
    const { value } = await reader.read();
    return value === undefined ? undefined : new TextDecoder().decode(value as Uint8Array);
  };
}

/** Fakes a view that the test can change, and that counts how often it is rendered. */
function fakeView(content: string): { now: LiveView; looks: number; look: () => Promise<LiveView> } {
  const view = {
    now: { content, over: false },
    looks: 0,
    look: () => {
      view.looks++;
      return Promise.resolve(view.now);
    },
  };
  return view;
}

const event = (content: string, name = "view"): string =>
  `event: ${name}\ndata: ${JSON.stringify(content)}\n\n`;

test("an event stream sends the current view and each change, rendered once for all subscribers", async () => {
  const streams = new EventStreams(options);
  const view = fakeView("one\nline");
  const pages = [1, 2, 3].map(() => createReader(streams.open("t", "", view.look, ignoreOpening)));
  for (const next of pages) expect(await next()).toBe(`retry: 2000\n${event("one\nline")}`);
  const before = view.looks;
  view.now = { content: "two", over: false };
  // Many changes in one turn of the event loop cause only one event.
  for (let n = 0; n < 50; n++) streams.notifyChange("t");
  streams.notifyChange("other");
  for (const next of pages) expect(await next()).toBe(event("two"));
  expect(view.looks - before).toBe(1);
});

test("an event stream ends after a final view", async () => {
  const streams = new EventStreams(options);
  const view = fakeView("gone");
  view.now = { content: "gone", over: true };
  const next = createReader(streams.open("t", "", view.look, ignoreOpening));
  expect(await next()).toBe(`retry: 2000\n${event("gone", "over")}`);
  expect(await next()).toBeUndefined();
  expect(streams.size).toBe(0);
});

test("an idle event stream sends keep-alive comments and refreshes its view periodically", async () => {
  const streams = new EventStreams({ ...options, refreshMs: 1 });
  const view = fakeView("a minute ago");
  const next = createReader(streams.open("t", "", view.look, ignoreOpening));
  await next();
  expect(await next()).toBe(": still here\n\n");
  view.now = { content: "2 minutes ago", over: false };
  await expect.poll(next, { interval: 1 }).toBe(event("2 minutes ago"));
  expect(view.looks).toBeGreaterThan(1);
});

test("a view is not rendered after its last subscriber has left", async () => {
  const streams = new EventStreams({ ...options, refreshMs: 1 });
  const view = fakeView("x");
  const { body } = streams.open("t", "", view.look, ignoreOpening);
  const reader = (body ?? new ReadableStream()).getReader();
  await reader.read();
  await reader.cancel();
  // Let a rendering that has already started finish.
  await sleep(5);
  const { looks } = view;
  streams.notifyChange("t");
  await sleep(20);
  expect([view.looks - looks, streams.size]).toEqual([0, 0]);
});

test("a slow event stream reader skips to the newest view", async () => {
  const streams = new EventStreams(options);
  const view = fakeView("0");
  const next = createReader(streams.open("t", "", view.look, ignoreOpening));
  await next();
  for (let n = 1; n <= 5; n++) {
    view.now = { content: String(n), over: false };
    const before = view.looks;
    streams.notifyChange("t");
    await expect.poll(() => view.looks, { interval: 1 }).toBeGreaterThan(before);
  }
  expect(await next()).toBe(event("1"));
  expect(await next()).toBe(event("5"));
});

test("the oldest event stream ends when a limit is reached, and all end when the service stops", async () => {
  const ends = new Set<() => void>();
  const opened = (end: () => void): (() => void) => {
    ends.add(end);
    return () => ends.delete(end);
  };
  const streams = new EventStreams({ ...options, topicStreamsMax: 2 });
  const open = (topic: string): ReturnType<typeof createReader> =>
    createReader(streams.open(topic, "", fakeView(topic).look, opened));
  const a1 = open("a");
  const a2 = open("a");
  await a1();
  open("a");
  expect(await a1()).toBeUndefined();
  open("b");
  expect(await a2()).toContain(event("a"));
  expect([streams.size, ends.size]).toEqual([3, 3]);
  for (const end of ends) end();
  expect([streams.size, ends.size]).toEqual([0, 0]);
});

test("a page reports the size of its view until it ends", async () => {
  const streams = new EventStreams(options);
  const view = fakeView("x".repeat(5000));
  let bytes = 0;
  const next = createReader(streams.open("t", "", view.look, ignoreOpening, (change) => (bytes += change)));
  expect((await next())?.length).toBe(bytes);
  view.now = { content: "", over: true };
  streams.notifyChange("t");
  await next();
  expect(bytes).toBe(0);
});

test("an event stream stays open when rendering fails, and resumes after the next change", async () => {
  const errors: unknown[] = [];
  const streams = new EventStreams({ ...options, onError: (error) => errors.push(error) });
  let broken = true;
  const look = (): Promise<LiveView> =>
    broken ? Promise.reject(new Error("disk")) : Promise.resolve({ content: "back", over: false });
  const next = createReader(streams.open("t", "", look, ignoreOpening));
  await expect.poll(() => errors, { interval: 1 }).toHaveLength(1);
  broken = false;
  streams.notifyChange("t");
  expect(await next()).toBe(`retry: 2000\n${event("back")}`);
});

test("pages share the bytes of their view", async () => {
  const streams = new EventStreams(options);
  const view = fakeView("x".repeat(100_000));
  const [one, other] = await Promise.all(
    [1, 2].map(
      async () =>
        (await streams.open("t", "", view.look, ignoreOpening).body?.getReader().read())?.value as Uint8Array,
    ),
  );
  expect(one?.buffer).toBe(other?.buffer);
});

test("a topic has four views at most, and the others are never rendered", async () => {
  const streams = new EventStreams(options);
  const view = fakeView("x");
  const pages = Array.from({ length: 50 }, (_, n) =>
    createReader(streams.open("t", `host ${n}`, view.look, ignoreOpening)),
  );
  const events = await Promise.all(pages.map((next) => next()));
  expect([events.filter(Boolean).length, view.looks, streams.size]).toEqual([4, 4, 4]);
});
