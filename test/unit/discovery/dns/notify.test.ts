/** NOTIFY (RFC 1996) as a secondary sees it. */
import { createSocket, type RemoteInfo } from "node:dgram";
import { once } from "node:events";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  encodeNotify,
  listSourceAddresses,
  NOTIFY_TIMES,
  Notifier,
  type NotifyTimes,
} from "#discovery/dns/notify.ts";
import { createLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { decode } from "./support/ask.ts";

interface ReceivedNotify {
  readonly message: Buffer;
  readonly zone: string;
  readonly id: number;
  readonly from: RemoteInfo;
  readonly at: number;
}

/** A secondary that answers only when the test calls `answer`. */
class Secondary {
  readonly socket = createSocket("udp4");
  readonly notified: ReceivedNotify[] = [];
  #taken = 0;

  static async start(): Promise<Secondary> {
    const secondary = new Secondary();
    secondary.socket.on("message", (message, from) => {
      const zone = decode(message).questions?.[0]?.name ?? "";
      secondary.notified.push({ message, zone, id: message.readUInt16BE(0), from, at: performance.now() });
    });
    secondary.socket.bind(0, "127.0.0.1");
    await once(secondary.socket, "listening");
    onTestFinished(() => {
      secondary.socket.close();
    });
    return secondary;
  }

  async next(): Promise<ReceivedNotify> {
    for (;;) {
      const notified = this.notified[this.#taken];
      if (notified !== undefined) {
        this.#taken++;
        return notified;
      }
      await once(this.socket, "message");
    }
  }

  /** Waits until earlier datagrams on loopback have been read, by sending another one after them. */
  async flush(): Promise<void> {
    const marker = createSocket("udp4").bind(0, "127.0.0.1");
    await once(marker, "listening");
    this.socket.send("marker", marker.address().port, "127.0.0.1");
    await once(marker, "message");
    await once(marker.close(), "close");
  }

  answer(notified: ReceivedNotify, rcode = 0): void {
    const reply = Buffer.from(notified.message);
    reply.writeUInt16BE(0xa400 | rcode, 2);
    this.socket.send(reply, notified.from.port, notified.from.address);
  }
}

interface Fixture {
  readonly secondary: Secondary;
  readonly notifier: Pick<Notifier, "notifyZones" | "close">;
  readonly log: readonly Record<string, unknown>[];
  /** The serial that NOTIFYs carry. */
  serial: number;
}

async function setUp(times: Partial<NotifyTimes> = {}, sources = ["127.0.0.1"]): Promise<Fixture> {
  const secondary = await Secondary.start();
  const log: Record<string, unknown>[] = [];
  const state: { serial: number } = { serial: 1 };
  const notifier = new Notifier(
    { host: "127.0.0.1", port: secondary.socket.address().port },
    {
      sources,
      write: (zone, id) => encodeNotify(zone, buildSoa(zone, state.serial), id),
      logger: createLogger("info", (line) => log.push(JSON.parse(line) as Record<string, unknown>)),
      times: { ...NOTIFY_TIMES, ...times },
    },
  );
  let isOpen = true;
  const close = (): void => {
    if (isOpen) notifier.close();
    isOpen = false;
  };
  onTestFinished(close);
  return Object.assign(state, {
    secondary,
    notifier: { notifyZones: notifier.notifyZones.bind(notifier), close },
    log,
  });
}

const buildSoa = (name: string, serial: number): Parameters<typeof encodeNotify>[1] => ({
  name,
  type: "SOA",
  ttl: 300,
  data: [{ mname: `ns.${name}`, rname: `x.${name}`, serial, refresh: 1, retry: 1, expire: 1, minimum: 1 }],
});

test("a NOTIFY has the opcode, AA, the zone as a question and its SOA as an answer", async () => {
  const { secondary, notifier } = await setUp();
  notifier.notifyZones(["example.com"]);
  const { message } = await secondary.next();
  expect(message.readUInt16BE(2)).toBe(0x2400);
  expect(decode(message)).toMatchObject({
    questions: [{ name: "example.com", type: "SOA", class: "IN" }],
    answers: [{ name: "example.com", type: "SOA", data: { serial: 1 } }],
  });
});

test("changes in quick succession share one NOTIFY, which has the last serial", async () => {
  stopClock("setTimeout", "clearTimeout");
  const state = await setUp({ intervalMs: 100 });
  const { secondary, notifier } = state;
  notifier.notifyZones(["example.com"]);
  secondary.answer(await secondary.next());
  for (state.serial = 2; state.serial < 50; state.serial++) notifier.notifyZones(["example.com"]);
  vi.advanceTimersByTime(100);
  const second = await secondary.next();
  expect(decode(second.message).answers).toMatchObject([{ data: { serial: 50 } }]);
  expect(secondary.notified).toHaveLength(2);
});

test("zones are notified separately", async () => {
  const { secondary, notifier } = await setUp();
  notifier.notifyZones(["example.com", "discovery.internal"]);
  expect([(await secondary.next()).zone, (await secondary.next()).zone].toSorted()).toEqual([
    "discovery.internal",
    "example.com",
  ]);
});

test("an unanswered NOTIFY is retried with the same id until the secondary answers", async () => {
  const { secondary, notifier, log } = await setUp({ retryMs: 20, retryMaxMs: 80 });
  notifier.notifyZones(["example.com"]);
  const notified = [
    await secondary.next(),
    await secondary.next(),
    await secondary.next(),
    await secondary.next(),
  ];
  expect(new Set(notified.map(({ id }) => id)).size).toBe(1);
  expect(log).toMatchObject([
    { level: "warn", msg: "a secondary does not answer NOTIFY", zone: "example.com" },
  ]);
  for (const each of notified) secondary.answer(each);
  // A change after the answer gets a new ID. If retries were still running, the old ID would arrive first.
  await secondary.flush();
  await new Promise((resolve) => setTimeout(resolve, 200));
  const before = secondary.notified.length;
  notifier.notifyZones(["example.com"]);
  await once(secondary.socket, "message");
  expect(secondary.notified.slice(before).map(({ id }) => id)).not.toContain(notified[0]?.id);
});

test("an unrelated or malformed response does not stop the retries", async () => {
  const { secondary, notifier } = await setUp({ retryMs: 20, retryMaxMs: 20 });
  notifier.notifyZones(["example.com"]);
  const notified = await secondary.next();
  const { port, address } = notified.from;
  const wrongId = Buffer.from(notified.message);
  wrongId.writeUInt16BE(0xa400, 2);
  wrongId.writeUInt16BE(notified.id ^ 1, 0);
  for (const wrong of [wrongId, notified.message, Buffer.of(1, 2, 3), Buffer.alloc(0)])
    secondary.socket.send(wrong, port, address);
  expect((await secondary.next()).id).toBe(notified.id);
  expect((await secondary.next()).id).toBe(notified.id);
});

test("a change during a pending NOTIFY is sent with a new id, which the old response does not confirm", async () => {
  stopClock("setTimeout", "clearTimeout");
  const state = await setUp({ intervalMs: 10, retryMs: 50, retryMaxMs: 50 });
  const { secondary, notifier } = state;
  notifier.notifyZones(["example.com"]);
  const first = await secondary.next();
  state.serial = 2;
  notifier.notifyZones(["example.com"]);
  secondary.answer(first);
  await secondary.flush();
  vi.advanceTimersByTime(10);
  const second = await secondary.next();
  expect(second.id).not.toBe(first.id);
  expect(decode(second.message).answers).toMatchObject([{ data: { serial: 2 } }]);
  secondary.answer(first);
  await secondary.flush();
  vi.advanceTimersByTime(50);
  expect((await secondary.next()).id).toBe(second.id);
});

test("a refused NOTIFY is logged once, and not retried", async () => {
  stopClock("setTimeout", "clearTimeout");
  const { secondary, notifier, log } = await setUp({ intervalMs: 1, retryMs: 200 });
  notifier.notifyZones(["example.com"]);
  secondary.answer(await secondary.next(), 9);
  while (log.length === 0) await new Promise((resolve) => setImmediate(resolve));
  vi.advanceTimersByTime(1);
  notifier.notifyZones(["example.com"]);
  secondary.answer(await secondary.next(), 9);
  await secondary.flush();
  vi.advanceTimersByTime(500);
  await secondary.flush();
  expect(secondary.notified).toHaveLength(2);
  expect(log).toMatchObject([{ msg: "a secondary refused NOTIFY", rcode: 9 }]);
});

test("no NOTIFY is sent after close", async () => {
  stopClock("setTimeout", "clearTimeout");
  const { secondary, notifier } = await setUp({ retryMs: 100 });
  notifier.notifyZones(["example.com"]);
  await secondary.next();
  const before = secondary.notified.length;
  notifier.close();
  vi.advanceTimersByTime(250);
  await secondary.flush();
  expect(secondary.notified).toHaveLength(before);
});

// The tests tell two sources apart by their ports, because 127.0.0.1 may be the only loopback address.
const TWO_SOURCES = ["127.0.0.1", "127.0.0.1"];

test.each(["refused", "unanswered"])(
  "a NOTIFY that is %s is sent from our next address, which later changes use too",
  async (fate) => {
    stopClock("setTimeout", "clearTimeout");
    const { secondary, notifier, log } = await setUp(
      { intervalMs: 0, retryMs: 50, retryMaxMs: 50 },
      TWO_SOURCES,
    );
    notifier.notifyZones(["example.com"]);
    const first = await secondary.next();
    if (fate === "refused") secondary.answer(first, 5);
    else vi.advanceTimersByTime(50);
    const second = await secondary.next();
    expect(second.from.port).not.toBe(first.from.port);
    secondary.answer(second);
    await secondary.flush();
    notifier.notifyZones(["example.com"]);
    expect((await secondary.next()).from.port).toBe(second.from.port);
    expect(log).toEqual([]);
  },
);

test("a NOTIFY that is refused from all our addresses is logged, and not sent again", async () => {
  stopClock("setTimeout", "clearTimeout");
  const { secondary, notifier, log } = await setUp({ retryMs: 200 }, TWO_SOURCES);
  notifier.notifyZones(["example.com"]);
  for (const _ of TWO_SOURCES) secondary.answer(await secondary.next(), 5);
  await secondary.flush();
  vi.advanceTimersByTime(500);
  await secondary.flush();
  expect(secondary.notified).toHaveLength(2);
  expect(log).toMatchObject([{ msg: "a secondary refused NOTIFY", rcode: 5 }]);
});

describe("the source addresses of a NOTIFY", () => {
  test.each([
    ["192.0.2.1", ["127.0.0.1", "198.51.100.1", "10.0.0.5"], ["198.51.100.1", "10.0.0.5"]],
    ["127.0.0.5", ["198.51.100.1", "127.0.0.9"], ["127.0.0.9"]],
    ["2001:db8::1", ["198.51.100.1", "2001:db8::53"], ["2001:db8::53"]],
    ["192.0.2.1", ["0.0.0.0", "::"], [undefined]],
    ["192.0.2.1", ["127.0.0.1"], [undefined]],
  ])("to %s, when listening on %j, are %j", (target, sources, expected) => {
    expect(listSourceAddresses(target, sources)).toEqual(expected);
  });
});
