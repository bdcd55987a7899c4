import { EventEmitter } from "node:events";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { getBudgetAccount, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { Reservation } from "#lib/limits/reservation.ts";
import { silentLogger } from "#lib/log/logger.ts";

const MB = 1_000_000;
let budget: MemoryBudget;

beforeEach(() => {
  vi.useFakeTimers();
  budget = new MemoryBudget({ softBytes: 10 * MB, hardBytes: 100 * MB }, silentLogger);
  return () => vi.useRealTimers();
});

class SlowConnection extends EventEmitter {
  readonly remoteAddress: string;
  megabytes: number;
  bytesRead = 0;
  destroyed = false;

  constructor(remoteAddress: string, megabytes: number) {
    super();
    this.remoteAddress = remoteAddress;
    this.megabytes = megabytes;
    budget
      .open(this as never)
      .addMeter(() => this.megabytes * MB)
      .update();
  }

  resetAndDestroy(): void {
    this.destroy();
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

const closed = (connections: readonly SlowConnection[]): number[] =>
  connections.filter(({ destroyed }) => destroyed).map(({ megabytes }) => megabytes);

test("above the hard limit, the connection that buffers the most is closed at once", () => {
  expect(closed([20, 60, 10, 30].map((size, at) => new SlowConnection(`192.0.2.${at}`, size)))).toEqual([60]);
  expect(budget.bytes).toBe(60 * MB);
});

test("a client's buffered bytes are summed over its connections and its IPv6 network", () => {
  const honest = new SlowConnection("192.0.2.1", 30);
  const many = Array.from({ length: 15 }, (_, at) => new SlowConnection(`2001:db8::${at + 1}`, 5));
  expect(closed([honest, ...many])).toEqual([5, 5, 5, 5, 5, 5]);
});

test("the network that buffers the most loses connections first, however many addresses it uses", () => {
  const honest = new SlowConnection("192.0.2.1", 30);
  const many = Array.from({ length: 15 }, (_, at) => new SlowConnection(`198.51.100.${at}`, 5));
  expect(closed([honest, ...many])).toEqual([5, 5, 5, 5, 5, 5]);
});

test("bytes that have drained since they were measured close no connection", () => {
  const first = new SlowConnection("192.0.2.1", 90);
  first.megabytes = 0;
  expect(closed([first, new SlowConnection("192.0.2.2", 70)])).toEqual([]);
});

test("a sweep measures only a part of 10,000 quiet connections, and reaches all of them in turn", () => {
  const quiet = Array.from({ length: 10_000 }, () => new SlowConnection("192.0.2.1", 0));
  for (const debtor of quiet) debtor.megabytes = 0.0001;
  vi.advanceTimersToNextTimer();
  expect(budget.bytes).toBeLessThanOrEqual(0.2 * MB);
  vi.advanceTimersByTime(2500);
  expect(budget.bytes).toBeCloseTo(MB);
});

test("above the soft limit, only stalled connections with large buffers are closed", () => {
  const busy = new SlowConnection("192.0.2.1", 50);
  const trickling = new SlowConnection("192.0.2.1", 3);
  const all = [busy, trickling, ...[2, 2, 2, 2, 0.001].map((size) => new SlowConnection("192.0.2.1", size))];
  setInterval(() => {
    busy.bytesRead += 100_000;
    trickling.bytesRead += 100;
  }, 1000);
  vi.advanceTimersByTime(2000);
  expect(closed(all)).toEqual([]);
  vi.advanceTimersByTime(10_000);
  expect(closed(all)).toEqual([3, 2, 2, 2, 2]);
});

test("below the soft limit a connection may stall, and closing it frees its share of the budget", () => {
  const debtor = new SlowConnection("192.0.2.1", 9);
  vi.advanceTimersByTime(60_000);
  expect(debtor.destroyed).toBe(false);
  debtor.destroy();
  expect([budget.bytes, vi.getTimerCount()]).toEqual([0, 0]);
});

test("a few large downloads may pause for five minutes", () => {
  const all = [30, 20, 0.1].map((size) => new SlowConnection("192.0.2.1", size));
  vi.advanceTimersByTime(290_000);
  expect(closed(all)).toEqual([]);
  vi.advanceTimersByTime(20_000);
  expect(closed(all)).toEqual([30, 20]);
});

test("a download may pause for only ten seconds while another connection waits for room", () => {
  const download = new SlowConnection("192.0.2.1", 45);
  const onRoom = vi.fn<() => void>();
  new Reservation(budget.open(new SlowConnection("192.0.2.2", 0) as never)).wait(20 * MB, 0, onRoom);
  vi.advanceTimersByTime(9000);
  expect(download.destroyed).toBe(false);
  vi.advanceTimersByTime(2000);
  expect([download.destroyed, onRoom.mock.calls.length]).toEqual([true, 1]);
});

test("while a client that holds less is waiting, a trickling download loses its room, but a quick one keeps it", () => {
  const all = [new SlowConnection("192.0.2.1", 25), new SlowConnection("192.0.2.2", 20)] as const;
  setInterval(() => {
    all[0].bytesRead += MB;
    all[1].bytesRead += 100_000;
  }, 1000);
  vi.advanceTimersByTime(60_000);
  expect(closed(all)).toEqual([]);
  const onRoom = vi.fn<() => void>();
  new Reservation(budget.open(new SlowConnection("192.0.2.3", 0) as never)).wait(20 * MB, 0, onRoom);
  vi.advanceTimersByTime(11_000);
  expect([closed(all), onRoom.mock.calls.length]).toEqual([[20], 1]);
});

describe("with sizes for connections", () => {
  const sizes = { connection: MB, tls: 0, stream: 0 };
  beforeEach(() => {
    budget = new MemoryBudget({ softBytes: 10 * MB, hardBytes: 100 * MB, sizes }, silentLogger);
  });
  const openMany = (count: number, getAddress: (at: number) => string): SlowConnection[] =>
    Array.from({ length: count }, (_, at) => new SlowConnection(getAddress(at), 0));
  const listClosed = (connections: readonly SlowConnection[]): number[] =>
    connections.flatMap(({ destroyed }, at) => (destroyed ? [at] : []));

  test("an address loses the connections that have gone longest without a request", () => {
    const all = openMany(100, () => "192.0.2.1");
    vi.advanceTimersByTime(6000);
    getBudgetAccount(all[0] ?? {})?.renew();
    all.push(new SlowConnection("192.0.2.1", 0));
    expect(listClosed(all)).toEqual(Array.from({ length: 26 }, (_, at) => at + 1));
  });

  test("a bootstrap in progress is spared, even if its network is the heaviest of many", () => {
    const attackers = openMany(98, (at) => `10.0.${at}.1`);
    vi.advanceTimersByTime(6000);
    const founders = openMany(3, () => "192.0.2.1");
    expect([listClosed(founders).length, listClosed(attackers).length]).toEqual([0, 26]);
  });

  test("a network that keeps all its connections young still gives way", () => {
    const waiting = openMany(3, () => "192.0.2.1");
    vi.advanceTimersByTime(6000);
    openMany(500, (at) => `198.51.100.${at % 250}`);
    expect(listClosed(waiting)).toEqual([]);
    expect(budget.bytes).toBeLessThanOrEqual(100 * MB);
  });

  test("a TLS connection stays charged for its largest write", () => {
    const account = getBudgetAccount(new SlowConnection("192.0.2.1", 0));
    account?.startTls();
    account?.recordWrite(3 * MB);
    account?.recordWrite(1);
    expect(budget.bytes).toBe(4 * MB);
  });

  test("a proxy's client is not blamed for the traffic of the connection's earlier clients", () => {
    const socket = new SlowConnection("10.0.0.1", 0);
    const account = getBudgetAccount(socket);
    socket.bytesRead = MB;
    account?.renew("198.51.100.1");
    expect([account?.network, account?.trafficBytes]).toEqual(["198.51.100.0/24", MB]);
    account?.renew("192.0.2.1");
    socket.bytesRead += 100;
    expect([account?.network, account?.trafficBytes]).toEqual(["192.0.2.0/24", 100]);
  });
});
