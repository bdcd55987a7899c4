import { afterEach, expect, test, vi } from "vitest";
import { LOG_LEVELS, type LogThreshold } from "#lib/log/log-entry.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { formatTimestamp, nowMicroseconds } from "#lib/log/timestamp.ts";

function lines(level: LogThreshold = "debug") {
  const written: string[] = [];
  return { log: createLogger(level, (line) => written.push(line)), written };
}

test("each message is one JSON line, with etcd's fields before its own", () => {
  const { log, written } = lines();
  log.child({ caller: "http/server" }).info({ "listen-http": ["http://127.0.0.1:1"], size: 3 }, "ready");
  const [line = ""] = written;
  expect(line).toMatch(
    /^\{"level":"info","ts":"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(?:Z|[+-]\d{4})","caller":"http\/server","msg":"ready",/,
  );
  expect(line.endsWith('"listen-http":["http://127.0.0.1:1"],"size":3}\n')).toBe(true);
});

test("bigints and errors in fields are written as strings", () => {
  const { log, written } = lines();
  log.error(
    { id: 2n ** 64n - 1n, error: new Error("disk full"), nested: { at: [1n] }, none: undefined },
    "failed",
  );
  expect(JSON.parse(written[0] ?? "")).toMatchObject({
    id: "18446744073709551615",
    error: "disk full",
    nested: { at: ["1"] },
  });
});

test("a message with newlines stays one line", () => {
  const { log, written } = lines();
  log.warn({ text: "c\r\nd" }, "a\nb");
  expect(written[0]?.split("\n")).toHaveLength(2);
});

test.each(LOG_LEVELS)("level %s logs messages of that level and above", (level) => {
  const { log, written } = lines(level);
  for (const each of LOG_LEVELS) log[each]("x");
  const logged = written.map((line) => (JSON.parse(line) as { level: string }).level);
  expect(logged).toEqual(LOG_LEVELS.slice(LOG_LEVELS.indexOf(level)));
});

test.each(["panic", "fatal"] as const)("level %s logs only fatal messages", (level) => {
  const { log, written } = lines(level);
  for (const each of LOG_LEVELS) log[each]("x");
  log.fatal("the end");
  expect(written.map((line) => (JSON.parse(line) as { msg: string }).msg)).toEqual(["the end"]);
});

// A node's /config/local/log relies on this, and pino's documentation does not promise it.
test("a change of the level also applies to existing child loggers", () => {
  const { log, written } = lines("error");
  const child = log.child({ caller: "a" }).child({ caller: "b" });
  child.info("unheard");
  log.level = "debug";
  child.debug("heard");
  expect(written).toHaveLength(1);
});

test("the child of a child logger writes only its own caller", () => {
  const { log, written } = lines();
  log.child({ caller: "a" }).child({ caller: "b" }).info("x");
  expect(written[0]?.match(/"caller":"\w+"/g)).toEqual(['"caller":"b"']);
});

test("bytes are written as base64, and an object that contains itself can be logged", () => {
  const { log, written } = lines();
  const loop: Record<string, unknown> = {};
  loop["self"] = loop;
  log.info({ key: Uint8Array.of(102, 111, 111), values: [Buffer.from("bar")], loop }, "x");
  expect(JSON.parse(written[0] ?? "")).toMatchObject({ key: "Zm9v", values: ["YmFy"], loop: { self: {} } });
});

test("a percent sign in a message is not a placeholder", () => {
  const { log, written } = lines();
  const msg: string = "GET /%s%d%%";
  log.info({ n: 1 }, msg);
  expect(JSON.parse(written[0] ?? "")).toMatchObject({ msg, n: 1 });
});

test("the silent logger accepts messages without throwing", () => {
  expect(() => silentLogger.child({ caller: "x" }).error("x")).not.toThrow();
});

test("long text in fields and errors is truncated", () => {
  const { log, written } = lines();
  const long = "x".repeat(100_000);
  log.warn({ host: long, error: new Error(long) }, "rejected");
  log.warn({ nested: [{ bytes: Buffer.from(long) }] }, long);
  expect(written.map((line) => line.length < 20_000)).toEqual([true, true]);
});

afterEach(() => vi.useRealTimers());

const AT = Date.UTC(2026, 10, 21, 4, 5, 6) * 1000;

test.each([
  [AT + 123_456, 0, "2026-11-21T04:05:06.123456Z"],
  [AT + 120_000, 0, "2026-11-21T04:05:06.120000Z"],
  [AT + 7, 0, "2026-11-21T04:05:06.000007Z"],
  [AT, 0, "2026-11-21T04:05:06.000000Z"],
  [AT + 500_000, 60, "2026-11-21T05:05:06.500000+0100"],
  [AT + 500_000, -570, "2026-11-20T18:35:06.500000-0930"],
])("the time %d µs with an offset of %d minutes is formatted as %s", (microseconds, offset, text) => {
  expect(formatTimestamp(microseconds, offset)).toBe(text);
});

test("timestamps use the local time zone by default", () => {
  const offset = -new Date(AT / 1000).getTimezoneOffset();
  expect(formatTimestamp(AT)).toBe(formatTimestamp(AT, offset));
});

/** How far the clock is outside two readings of the system clock. The process may be paused between the readings. */
function errorMicroseconds(): number {
  const before = Date.now() * 1000;
  const now = nowMicroseconds();
  const after = Date.now() * 1000;
  return Math.max(before - now, now - after);
}

test("the log's clock follows the system clock when it is set forward or back", () => {
  expect(errorMicroseconds()).toBeLessThanOrEqual(3000);
  vi.useFakeTimers({ toFake: ["Date"], now: Date.UTC(2031, 0, 1) });
  expect(formatTimestamp(nowMicroseconds(), 0)).toMatch(/^2031-01-01T00:00:00/);
  vi.useRealTimers();
  expect(errorMicroseconds()).toBeLessThanOrEqual(3000);
});
