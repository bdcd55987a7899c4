/** Streams of server-sent events as a browser reads them. test/release/browser shows that pages follow them. */

import { setImmediate } from "node:timers/promises";
import { Hono } from "hono";
import { expect, onTestFinished, test, vi } from "vitest";
import { must } from "#lib/assert.ts";
import { type EventStreamOptions, EventStreams } from "#net/web/event-stream.ts";
import { stopClock } from "#test/support/stop-clock.ts";

const CHANGE = "event: change\ndata: \nretry: 2000\n\n";

function serveStreams(options: Partial<EventStreamOptions> = {}) {
  const streams = new EventStreams({ topicStreamsMax: 100, refreshMs: 3_600_000, ...options });
  const ends = new Set<() => void>();
  const app = new Hono().get("/:topic", (c) =>
    streams.open(c, c.req.param("topic"), (end) => {
      ends.add(end);
      return () => ends.delete(end);
    }),
  );
  const endAll = (): void => {
    for (const end of ends) end();
  };
  onTestFinished(endAll);
  const open = async (topic: string): Promise<Response> => {
    const response = await app.request(`/${topic}`);
    await setImmediate();
    return response;
  };
  return { streams, ends, endAll, open };
}

test("an event stream reports a change at once, and then one for each burst on its own topic", async () => {
  const { streams, endAll, open } = serveStreams();
  const texts = [await open("a"), await open("a"), await open("b")].map((response) => response.text());
  for (let n = 0; n < 50; n++) streams.notifyChange("a");
  await setImmediate();
  endAll();
  expect(await Promise.all(texts)).toEqual([CHANGE.repeat(2), CHANGE.repeat(2), CHANGE]);
});

test("changes in quick succession wake the pages four times a second, and the last one is not lost", async () => {
  stopClock("setTimeout");
  const { streams, endAll, open } = serveStreams();
  const events: string[] = [];
  const sink = new WritableStream<string>({ write: (text) => void events.push(text) });
  const reading = (await open("a")).body?.pipeThrough(new TextDecoderStream()).pipeTo(sink);
  const countAfter = async (ms: number): Promise<number> => {
    vi.advanceTimersByTime(ms);
    await setImmediate();
    return events.splice(0).length;
  };
  expect(await countAfter(0)).toBe(1);

  let count = 0;
  for (let ms = 0; ms < 900; ms += 10) {
    streams.notifyChange("a");
    count += await countAfter(10);
  }
  expect(count).toBe(4);
  expect(await countAfter(100)).toBe(1);
  expect(await countAfter(1000)).toBe(0);

  streams.notifyChange("a");
  expect(await countAfter(0)).toBe(1);
  endAll();
  await reading;
});

test("one topic's changes do not delay another's", async () => {
  stopClock("setTimeout");
  const { streams, endAll, open } = serveStreams();
  const texts = [await open("a"), await open("b")].map((response) => response.text());
  for (const topic of ["a", "a", "b"]) streams.notifyChange(topic);
  await setImmediate();
  endAll();
  expect(await Promise.all(texts)).toEqual([CHANGE.repeat(2), CHANGE.repeat(2)]);
});

test("an idle event stream makes its page update periodically, until the page leaves", async () => {
  const { ends, open } = serveStreams({ refreshMs: 1 });
  const reader = must((await open("a")).body?.getReader(), () => "the response has no body");
  for (let n = 0; n < 3; n++) expect(new TextDecoder().decode((await reader.read()).value)).toBe(CHANGE);
  await reader.cancel();
  expect(ends.size).toBe(0);
});

test("between two updates, an idle event stream shows at least every 3 s that the server is alive", async () => {
  stopClock("setInterval", "clearInterval");
  const { endAll, open } = serveStreams({ refreshMs: 9000 });
  const text = (await open("a")).text();
  for (const _ of [1, 2, 3]) {
    vi.advanceTimersByTime(3000);
    await setImmediate();
  }
  endAll();
  expect((await text).match(/(?<=event: )\w+/g)).toEqual(["change", "alive", "alive", "change"]);
});

test("events do not pile up for a page that does not read them", async () => {
  stopClock("setTimeout");
  const { streams, endAll, open } = serveStreams();
  const response = await open("a");
  for (let n = 0; n < 20; n++) {
    streams.notifyChange("a");
    vi.advanceTimersByTime(1000);
    await setImmediate();
  }
  endAll();
  expect(await response.text()).toBe(CHANGE.repeat(2));
});

test("a topic's oldest event stream ends when the topic has too many", async () => {
  const { ends, open } = serveStreams({ topicStreamsMax: 2 });
  const oldest = await open("a");
  for (const topic of ["a", "b", "a"]) await open(topic);
  expect(await oldest.text()).toBe(CHANGE);
  expect(ends.size).toBe(3);
});
