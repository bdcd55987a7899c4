import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import {
  CHARGE_MS_MAX,
  getAddressLane,
  getLane,
  Lane,
  noteNewConnection,
  resumedLane,
  schedulerStats,
} from "#lib/limits/scheduler.ts";
import { MANY_NETWORKS } from "#lib/limits/turn-order.ts";
import { openListener } from "#test/unit/net/server/open-listener.ts";

let now = 0;
let addresses = 0;
const newAddress = (): string => `10.0.${++addresses}.1`;

async function idle(): Promise<void> {
  do {
    await nextTurn();
    // This ends any rest.
    now += 100;
  } while (schedulerStats.waiting > 0);
}

beforeEach(async () => {
  vi.spyOn(performance, "now").mockImplementation(() => now);
  vi.spyOn(performance, "eventLoopUtilization").mockReturnValue({ idle: 0, active: 0, utilization: 0 });
  await idle();
});

function* steps(count: number, log: string[] = []): Generator<void, number> {
  for (let n = 0; n < count; n++) {
    now += 1;
    log.push("step");
    yield;
  }
  return count;
}

test("short work runs at once when nothing waits", () => {
  const lane = new Lane(newAddress());
  const work = vi.fn<() => void>();
  lane.run(work);
  expect(work).toHaveBeenCalledOnce();
  expect(lane.runInSlices(steps(0))).toBe(0);
});

test("a client with 50 connections delays another client by one request", async () => {
  const greedy = newAddress();
  const log = [] as string[];
  for (let n = 0; n < 50; n++)
    new Lane(greedy).run(() => {
      now += 8;
      log.push("greedy");
    });
  new Lane(newAddress()).run(() => log.push("small"));
  await idle();
  expect(log.indexOf("small")).toBe(1);
});

test.for([
  { network: "an IPv6 /48", toAddress: (n: number) => `2001:db8:1:${n.toString(16)}::1`, count: 1000 },
  { network: "an IPv4 /24", toAddress: (n: number) => `198.51.100.${n}`, count: 250 },
])("the busy addresses of $network delay a new client by one request", async ({ toAddress, count }) => {
  const log: string[] = [];
  for (let n = 0; n < count; n++)
    new Lane(toAddress(n)).runLater(() => {
      now += 1;
      log.push("greedy");
    });
  new Lane(newAddress()).runLater(() => log.push("small"));
  await idle();
  expect(log.indexOf("small")).toBeLessThanOrEqual(1);
});

test.for([
  { name: "a neighbour", lane: () => new Lane("203.0.113.2"), greedy: () => "203.0.113.1" },
  { name: "a peer", lane: () => new Lane("192.0.2.1", "peer"), greedy: (n: number) => `192.0.2.${n}` },
])("$name does not wait for the backlog of clients in its network", async ({ lane, greedy }) => {
  const log: string[] = [];
  for (let n = 0; n < 50; n++)
    new Lane(greedy(n)).runLater(() => {
      now += 8;
      log.push("greedy");
    });
  lane().runLater(() => log.push("small"));
  await idle();
  expect(log.indexOf("small")).toBeLessThanOrEqual(1);
});

test("a modest connection goes before greedy ones at the same address", async () => {
  const address = newAddress();
  const log = [] as string[];
  const greedy = new Lane(address);
  for (let n = 0; n < 10; n++)
    greedy.run(() => {
      now += 8;
      log.push("greedy");
    });
  new Lane(address).run(() => log.push("small"));
  await idle();
  expect(log.indexOf("small")).toBe(1);
});

test("one pause of the process does not stall one of a client's 100 busy connections for long", async () => {
  const address = newAddress();
  const log = [] as number[];
  for (let n = 0; n < 100; n++) {
    const lane = new Lane(address);
    for (let piece = 0; piece < 20; piece++)
      lane.runLater(() => {
        now += n === 0 && piece === 0 ? 50 : 1;
        log.push(n);
      });
  }
  await idle();
  expect(log.indexOf(0, 1)).toBeLessThan(200);
});

test("equal connections of one address wait for about one round, however unevenly their time is measured", async () => {
  const address = newAddress();
  let served = 0;
  let longestWait = 0;
  for (let n = 0; n < 100; n++) {
    const lane = new Lane(address);
    const request = (): void => {
      const before = served;
      lane.runLater(() => {
        // Now and then, another process takes the core.
        now += ++served % 37 === 0 ? 4 : 0.25;
        if (before > 200) longestWait = Math.max(longestWait, served - before);
        if (served < 3000) request();
      });
    };
    request();
  }
  await idle();
  expect(longestWait).toBeLessThanOrEqual(110);
});

test("a modest connection goes before 50 greedy ones at the same address", async () => {
  const address = newAddress();
  const modest = new Lane(address);
  modest.runLater(() => (now += 0.1));
  await idle();
  let served = 0;
  const waits: number[] = [];
  for (let n = 0; n < 50; n++) {
    const lane = new Lane(address);
    for (let piece = 0; piece < 10; piece++)
      lane.runLater(() => {
        now += 5;
        const before = ++served;
        if (served % 60 !== 0) return;
        modest.runLater(() => {
          now += 0.1;
          waits.push(served - before);
        });
      });
  }
  await idle();
  expect(waits).toEqual([0, 0, 0, 0, 0, 0, 0, 0]);
});

test("a client that keeps reconnecting does not starve another connection of its address", async () => {
  const address = newAddress();
  const log: string[] = [];
  const connect = (): void =>
    new Lane(address).runLater(() => {
      now += 0.1;
      if (log.push("new") < 1000) connect();
    });
  for (let n = 0; n < 20; n++) connect();
  const old = new Lane(address);
  old.charge(50);
  old.runLater(() => log.push("old"));
  await idle();
  expect(log.indexOf("old")).toBeLessThan(50);
});

test("a turn is charged what it cost, however many networks are waiting", async () => {
  const usedBefore = schedulerStats.usedMs;
  for (let n = 0; n < 50; n++) new Lane(newAddress()).runLater(() => void (now += 20));
  while (schedulerStats.waiting > 0) await nextTurn();
  await nextTurn();
  expect(schedulerStats.usedMs - usedBefore).toBeCloseTo(50 * 20);
});

test("a long pause of the process is only charged in part, so its network does not wait behind all others", async () => {
  const log: string[] = [];
  const enqueue = (lane: Lane, name: string, ms: number): void =>
    lane.runLater(() => {
      now += ms;
      log.push(name);
    });
  const paused = new Lane(newAddress());
  enqueue(paused, "paused", 5000);
  enqueue(paused, "next", 0);
  for (let n = 0; n < 50; n++) {
    const lane = new Lane(newAddress());
    for (let piece = 0; piece < 200; piece++) enqueue(lane, "busy", 1);
  }
  await idle();
  expect(log.indexOf("next")).toBeLessThan(50 * CHARGE_MS_MAX);
});

test("work outside the lanes runs between the turns of a backlog", async () => {
  const log: string[] = [];
  const done = new Lane(newAddress()).runInSlices(steps(100, log));
  setImmediate(() => log.push("tick"));
  expect(await done).toBe(100);
  expect(log.indexOf("tick")).toBeLessThan(12);
});

test("a short request does not wait for the end of sliced work in its lane", async () => {
  const lane = new Lane(newAddress());
  const log = [] as string[];
  for (let n = 0; n < 3; n++) void lane.runInSlices(steps(100, log));
  lane.run(() => log.push("short"));
  await idle();
  expect(log.indexOf("short")).toBeLessThan(30);
});

test.for([
  { connections: 20, accepted: 20 },
  { connections: 100, accepted: 33 },
])(
  "a heavy client waits for $accepted of $connections new connections, and a light one for none",
  async ({ connections, accepted }) => {
    const heavy = new Lane(newAddress());
    const light = new Lane(newAddress());
    const ranAfter = { heavy: 0, light: 0 };
    let count = 0;
    heavy.charge(100);
    heavy.runLater(() => (now += 0.1));
    heavy.runLater(() => (ranAfter.heavy = count));
    light.runLater(() => (ranAfter.light = count));
    // Make sure that the wait is not caused by the light client's priority.
    light.runLater(() => (now += 50));
    for (; count < connections; await nextTurn()) {
      noteNewConnection();
      count++;
    }
    await idle();
    expect(ranAfter).toEqual({ heavy: accepted, light: 1 });
  },
);

test("while new connections arrive, the backlog of many networks gets one request in each turn", async () => {
  let served = 0;
  for (let n = 0; n < 100; n++)
    new Lane(newAddress()).runLater(() => {
      now += 1;
      served++;
    });
  for (let n = 0; n < 10; n++) {
    noteNewConnection();
    await nextTurn();
  }
  expect(served).toBeLessThanOrEqual(10);
});

test("a lasting flood of connections is accepted faster than the requests of many light networks are served", async () => {
  let served = 0;
  for (let n = 0; n < 200; n++)
    new Lane(`172.16.${n}.1`).runLater(() => {
      now += 2;
      served++;
    });
  const accept = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) {
      noteNewConnection();
      await nextTurn();
    }
  };
  await accept(66);
  served = 0;
  await accept(132);
  expect(served).toBeGreaterThan(0);
  expect(served).toBeLessThan(20);
});

test("UDP queries get about a third of the time, however many networks are busy", async () => {
  const log: string[] = [];
  const fill = (name: string): void => {
    const lane = new Lane(name);
    for (let n = 0; n < 400; n++)
      lane.runLater(() => {
        now += 0.01;
        log.push(name);
      });
  };
  for (let n = 0; n < 50; n++) fill(`172.17.${n}.1`);
  fill(MANY_NETWORKS);
  await idle();
  expect(log.slice(0, 900).filter((name) => name === MANY_NETWORKS).length / 900).toBeCloseTo(1 / 3, 1);
});

test("UDP queries get their third while fifty networks spend the credit that they have saved", async () => {
  const log: string[] = [];
  const submit = (ip: string, count: number): void => {
    const lane = new Lane(ip);
    for (let n = 0; n < count; n++)
      lane.runLater(() => {
        now += 1;
        log.push(ip);
      });
  };
  submit(MANY_NETWORKS, 400);
  await idle();
  log.length = 0;
  for (let n = 0; n < 50; n++) submit(`172.23.${n}.1`, 20);
  submit(MANY_NETWORKS, 400);
  await idle();
  expect(log.slice(0, 900).filter((name) => name === MANY_NETWORKS).length / 900).toBeCloseTo(1 / 3, 1);
});

test("a new network does the work of a whole bootstrap ahead of fifty busy networks", async () => {
  const log: string[] = [];
  const fill = (ip: string, name: string, count: number): void => {
    const lane = new Lane(ip);
    for (let n = 0; n < count; n++)
      lane.runLater(() => {
        now += 5;
        log.push(name);
      });
  };
  for (let n = 0; n < 50; n++) fill(`172.18.${n}.1`, "busy", 70);
  while (log.length < 2500) await nextTurn();
  fill(newAddress(), "new", 20);
  await idle();
  expect(log.lastIndexOf("new") - log.indexOf("new")).toBeLessThan(50);
});

test("networks that begin a flood do not share their credit with a bootstrap", async () => {
  const log: string[] = [];
  const submit = (ip: string, name: string): void =>
    new Lane(ip).runLater(() => {
      now += 5;
      log.push(name);
    });
  for (let n = 0; n < 1000; n++) submit(`172.19.${n % 50}.1`, "flood");
  for (let n = 0; n < 9; n++) submit("172.20.0.1", "new");
  await idle();
  expect(log.lastIndexOf("new")).toBeLessThan(50);
});

test("UDP queries that begin a flood do not hold back a bootstrap with their larger share", async () => {
  const log: string[] = [];
  const submit = (lane: Lane, name: string, count: number): void => {
    for (let n = 0; n < count; n++)
      lane.runLater(() => {
        now += 1;
        log.push(name);
      });
  };
  // Busy networks advance the clock, so that the UDP queries have been idle for long.
  submit(new Lane(newAddress()), "earlier", 400);
  await idle();
  log.length = 0;
  for (let n = 0; n < 1000; n++) submit(new Lane(`172.21.${n % 50}.1`), "flood", 1);
  submit(new Lane(MANY_NETWORKS), "udp", 500);
  submit(new Lane(newAddress()), "new", 9);
  await idle();
  expect(log.lastIndexOf("new")).toBeLessThan(30);
});

test("the only user of a quiet service regains its credit, and does not wait behind 50 new networks", async () => {
  const log: string[] = [];
  const submit = (ip: string, name: string, count: number): void => {
    const lane = new Lane(ip);
    for (let n = 0; n < count; n++)
      lane.runLater(() => {
        now += 1;
        log.push(name);
      });
  };
  const regular = newAddress();
  submit(regular, "earlier", 400);
  await idle();
  log.length = 0;
  now += 300_000;
  for (let n = 0; n < 50; n++) submit(`172.22.${n}.1`, "new", 20);
  submit(regular, "regular", 1);
  await idle();
  expect(log.indexOf("regular")).toBeLessThanOrEqual(50);
});

test("a light client without credit goes ahead of a heavy client with credit", async () => {
  const regular = new Lane(newAddress());
  const served: number[] = [];
  for (let n = 0; n < 60; n++) {
    regular.runLater(() => (now += 5));
    await idle();
  }
  let heavyPieces = 0;
  const heavy = new Lane(newAddress());
  for (let n = 0; n < 150; n++)
    heavy.runLater(() => {
      now += 1;
      if (++heavyPieces === 36) regular.runLater(() => served.push(heavyPieces));
    });
  while (served.length === 0) await nextTurn();
  expect(served[0]).toBeLessThan(40);
});

test("a lane pays for the continuations of its promises", async () => {
  const before = schedulerStats.usedMs;
  await new Lane(newAddress()).nextTurn();
  for (let n = 0; n < 5; n++) await Promise.resolve();
  now += 7;
  await nextTurn();
  expect(schedulerStats.usedMs - before).toBeCloseTo(7);
});

test("a lane pays for work that follows a stream's event", async () => {
  const before = schedulerStats.usedMs;
  await new Lane(newAddress()).nextTurn();
  await new Promise((resolve) => process.nextTick(resolve));
  now += 7;
  await nextTurn();
  expect(schedulerStats.usedMs - before).toBeCloseTo(7);
});

test("an exception in a later slice rejects the result", async () => {
  function* failing(): Generator<void, void> {
    yield* steps(10);
    throw new Error("late");
  }
  await expect(new Lane(newAddress()).runInSlices(failing())).rejects.toThrow("late");
});

test("a thousand slow requests are never rejected, nor is a modest connection beside even more", async () => {
  const address = newAddress();
  const lane = new Lane(address);
  const add = (count: number): void => {
    for (let n = 0; n < count; n++) lane.runLater(() => (now += 50));
  };
  add(20);
  await idle();
  add(1000);
  expect(lane.checkBacklog()).toBe(0);
  add(1);
  expect(lane.checkBacklog()).toBeGreaterThan(2);
  expect(new Lane(address).checkBacklog()).toBe(0);
});

test("behind a proxy, a client with seconds of waiting work gets 429 and its neighbour is served", async () => {
  const greedy = newAddress();
  const { port } = await openListener({ forwardedFor: ({ url }) => url?.slice(1) });
  const lane = getAddressLane(greedy);
  let isFlooding = true;
  onTestFinished(() => {
    isFlooding = false;
  });
  const flood = (): void => {
    now += 10;
    if (isFlooding) lane.runLater(flood);
  };
  for (let n = 0; n < 2000; n++) lane.runLater(flood);
  const clock = setInterval(() => (now += 100), 1);
  onTestFinished(() => clearInterval(clock));
  await expect.poll(() => lane.checkBacklog()).toBeGreaterThan(0);
  const url = `http://127.0.0.1:${port}`;
  const rejected = await fetch(`${url}/${greedy}`);
  expect(rejected.status).toBe(429);
  expect(Number(rejected.headers.get("retry-after"))).toBeGreaterThan(2);
  expect((await fetch(`${url}/${newAddress()}`)).status).toBe(200);
});

test("a trusted proxy's connections do not queue as one network beside 200 of its clients", async () => {
  const connected = Promise.withResolvers<Lane>();
  const { port } = await openListener({
    isProxy: () => true,
    onRequest(incoming, outgoing) {
      connected.resolve(getLane(incoming.socket));
      outgoing.end();
    },
  });
  await fetch(`http://127.0.0.1:${port}`);
  const log: string[] = [];
  const submit = (lane: Lane, name: string, count: number): void => {
    for (let n = 0; n < count; n++)
      lane.runLater(() => {
        now += 1;
        log.push(name);
      });
  };
  submit(await connected.promise, "proxy", 400);
  for (let n = 0; n < 200; n++) submit(getAddressLane(`172.24.${n}.1`), "client", 5);
  await idle();
  expect(log.slice(0, 900).filter((name) => name === "proxy").length / 900).toBeCloseTo(1 / 3, 1);
});

test("a closed connection's lane drops its waiting work, but still settles its promises", async () => {
  const [abandoned, awaited] = [new Lane(newAddress()), new Lane(newAddress())];
  const work = vi.fn<() => void>();
  abandoned.runLater(work);
  awaited.runLater(work);
  const turn = awaited.nextTurn();
  abandoned.dropWork();
  awaited.dropWork();
  expect([schedulerStats.waiting, abandoned.client.lanes.size]).toEqual([1, 0]);
  await turn;
  expect(work).not.toHaveBeenCalled();
});

test("requests that have waited for a slot never have to rest for a light client", () => {
  const other = new Lane(newAddress());
  for (const lane of [resumedLane, other]) lane.charge(100);
  expect([resumedLane.client.usage.isHeavy, other.client.usage.isHeavy]).toEqual([false, true]);
});

test.for([
  { caller: "the connection that it has just served", isServed: true, laterMs: 0, rests: false },
  { caller: "another connection of that address", isServed: false, laterMs: 0, rests: true },
  { caller: "that connection some time later", isServed: true, laterMs: 100, rests: true },
])("whether heavy work rests for $caller: $rests", async ({ isServed, laterMs, rests }) => {
  const heavy = new Lane(newAddress());
  heavy.charge(100);
  const address = newAddress();
  const served = new Lane(address);
  served.noteSharedWork();
  now += laterMs;
  (isServed ? served : new Lane(address)).run(() => {});
  await nextTurn();
  heavy.charge(5);
  expect(heavy.takeTurn()).toBe(!rests);
});
