import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { FairQueue, FairUser } from "#lib/limits/fair-queue.ts";

const getNextUser = (queue: FairQueue<FairUser>): FairUser => must(queue.next, () => "nobody waits");

test("waiting users get equal time, however long their pieces of work are", () => {
  const queue = new FairQueue<FairUser>();
  const slow = new FairUser();
  const quick = new FairUser();
  queue.add(slow);
  queue.add(quick);
  let slowPieces = 0;
  for (let n = 0; n < 1100; n++) {
    const user = getNextUser(queue);
    if (user === slow) slowPieces++;
    queue.charge(user, user === slow ? 10 : 1);
  }
  expect(slowPieces).toBe(100);
});

test("an idle user goes first, but cannot save up more than 20 ms", () => {
  const queue = new FairQueue<FairUser>();
  const idle = new FairUser();
  const busy = new FairUser();
  queue.charge(idle, 1);
  queue.add(busy);
  queue.charge(busy, 60_000);
  queue.add(idle);
  let usedMs = 0;
  for (; queue.next === idle; usedMs++) queue.charge(idle, 1);
  expect(usedMs).toBeGreaterThan(0);
  expect(usedMs).toBeLessThanOrEqual(20);
});

test("an endless stream of new users does not starve one that has used more", () => {
  const queue = new FairQueue<FairUser>();
  const old = new FairUser();
  queue.add(old);
  queue.charge(old, 50);
  let newcomers = 0;
  for (; newcomers < 1000; newcomers++) {
    queue.add(new FairUser());
    const user = getNextUser(queue);
    if (user === old) break;
    queue.remove(user);
    queue.charge(user, 1);
  }
  expect(newcomers).toBeLessThan(10);
});

/** Returns a queue of networks, and one that has spent its credit while the service was quiet. */
function createQueueWithRegular(): { queue: FairQueue<FairUser>; regular: FairUser } {
  const queue = new FairQueue<FairUser>({ trustsNewcomers: true });
  const regular = new FairUser();
  queue.charge(regular, 1000);
  return { queue, regular };
}

/** Serves the others in pieces of 1 ms, and returns how long the user has to wait. */
function measureWaitMs(queue: FairQueue<FairUser>, user: FairUser): number {
  let waitMs = 0;
  for (; queue.next !== user; waitMs++) queue.charge(getNextUser(queue), 1);
  return waitMs;
}

test.for([
  { groups: 1, networks: 50 },
  { groups: 50, networks: 1 },
  { groups: 1, networks: 500 },
])("$groups times $networks new networks delay a regular one by less than two seconds", (row) => {
  const { queue, regular } = createQueueWithRegular();
  queue.add(regular);
  let waitMs = 0;
  for (let group = 0; group < row.groups; group++) {
    for (let n = 0; n < row.networks; n++) queue.add(new FairUser());
    waitMs += measureWaitMs(queue, regular);
  }
  expect(waitMs).toBeLessThan(2000);
});

test("once a flood has spent its credit, a new network has all of its own", () => {
  const { queue } = createQueueWithRegular();
  for (let n = 0; n < 50; n++) queue.add(new FairUser());
  for (let ms = 0; ms < 2000; ms++) queue.charge(getNextUser(queue), 1);
  const booting = new FairUser();
  queue.add(booting);
  let usedMs = 0;
  for (; queue.next === booting; usedMs++) queue.charge(booting, 1);
  expect(usedMs).toBeGreaterThanOrEqual(200);
});
