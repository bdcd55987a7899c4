/** Long responses are produced in time slices, in order, and no faster than the client reads them. */
import { connect } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { TimeShare } from "#lib/limits/time-share.ts";
import { serveApi } from "#test/node/api/v2/support/serve.ts";

const FOREVER = { expiration: undefined, refresh: false };
const KEYS = 3_000;
const VALUE = "v".repeat(1_000);

/** Blocks the thread for the given time. */
function spin(ms: number): void {
  const end = performance.now() + ms;
  while (performance.now() < end);
}

test("work beyond one turn's time slice runs in later turns, in order", async () => {
  const share = new TimeShare();
  const done: number[] = [];
  for (const number of [1, 2, 3]) {
    share.whenTime(() => {
      spin(15);
      done.push(number);
    });
  }
  expect([share.hasTime, done]).toEqual([false, []]);
  const seen: number[] = [];
  while (done.length < 3) {
    await setImmediate();
    seen.push(done.length);
  }
  expect(done).toEqual([1, 2, 3]);
  expect(seen).toEqual(expect.arrayContaining([1, 2, 3]));
  await setImmediate();
  await setImmediate();
  expect(share.hasTime).toBe(true);
});

test("long work uses up the turn's time slice, and short work is not counted", async () => {
  const share = new TimeShare();
  for (let i = 0; i < 1_000; i += 1) share.spent(0.1);
  expect(share.hasTime).toBe(true);
  share.spent(50);
  expect(share.hasTime).toBe(false);
  await setImmediate();
  await setImmediate();
  expect(share.hasTime).toBe(true);
});

test("a long listing is chunked, and is unaffected by changes made while it is sent", async () => {
  const { url, node } = await serveApi();
  for (let i = 0; i < KEYS; i += 1) node.store.set(`/1/d/k${i}`, false, VALUE, FOREVER, 0n);
  const long = await fetch(`${url}/v2/keys/d?sorted=true`);
  expect([long.status, long.headers.get("content-length"), long.headers.get("x-etcd-index")]).toEqual([
    200,
    null,
    String(node.store.index),
  ]);
  node.store.delete("/1/d", true, true, 0n);
  const text = await long.text();
  expect(text).toMatch(/\],"modifiedIndex":\d+,"createdIndex":\d+\}\}\n$/);
  const { node: listed } = JSON.parse(text) as { node: { nodes: { key: string; value: string }[] } };
  expect(listed.nodes.length).toBe(KEYS);
  expect(listed.nodes.every(({ value }) => value === VALUE)).toBe(true);
  expect(await (await fetch(`${url}/v2/keys/d`)).text()).toContain('"errorCode":100');
});

test("a long listing applies back-pressure to a slow reader, and HEAD gets no body", async () => {
  const { url, node, port, server } = await serveApi();
  for (let i = 0; i < KEYS * 4; i += 1) node.store.set(`/1/d/k${i}`, false, VALUE, FOREVER, 0n);
  const head = await fetch(`${url}/v2/keys/d`, { method: "HEAD" });
  expect([head.status, await head.text()]).toEqual([200, ""]);

  const responses: { readonly writableLength: number }[] = [];
  server.prependListener("request", (_incoming, outgoing) => void responses.push(outgoing));
  const reader = connect(port, "127.0.0.1");
  onTestFinished(() => void reader.destroy());
  reader.pause();
  reader.write("GET /v2/keys/d HTTP/1.1\r\nHost: h\r\n\r\n");
  // Others are served meanwhile.
  for (let i = 0; i < 100; i += 1) expect((await fetch(`${url}/v2/keys/d/k1`)).status).toBe(200);
  expect(responses.length).toBe(101);
  expect(responses[0]?.writableLength).toBeLessThan(1_000_000);

  let bytes = 0;
  for await (const chunk of reader as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (chunk.toString().endsWith("0\r\n\r\n")) break;
  }
  expect(bytes).toBeGreaterThan(KEYS * 4 * VALUE.length);
});
