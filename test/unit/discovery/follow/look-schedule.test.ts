import { expect, test } from "vitest";
import { type Lane, LookSchedule, type Scheduled } from "#discovery/follow/look-schedule.ts";

function add(schedule: LookSchedule<Scheduled>, lane: Lane, dueAt: number, rank = dueAt): Scheduled {
  const item = { heapIndex: -1, lane, dueAt, rank };
  schedule.set(item, item);
  return item;
}

test("an item is taken once, when it is due, and the lowest rank goes first", () => {
  const schedule = new LookSchedule(0);
  const [late, urgent, future] = [
    add(schedule, "live", 10, 5),
    add(schedule, "live", 20, 1),
    add(schedule, "live", 500),
  ];
  expect([...schedule.takeDue(9)]).toEqual([]);
  expect([...schedule.takeDue(100)]).toEqual([urgent, late]);
  schedule.remove(future);
  expect([...schedule.takeDue(1000)]).toEqual([]);
});

test("a crowd of silent tokens gets ten looks a second, and delays no live one", () => {
  const schedule = new LookSchedule(0);
  for (let n = 0; n < 10_000; n++) add(schedule, "silent", 0);
  const live = add(schedule, "live", 1000);
  expect([...schedule.takeDue(0)]).toHaveLength(10);
  const taken = [...schedule.takeDue(1000)];
  expect(taken).toHaveLength(11);
  expect(taken).toContain(live);
});

test("a lane whose requests hang starts no more looks, and the others go on", () => {
  const schedule = new LookSchedule(0);
  const [slow, live] = [add(schedule, "slow", 0), add(schedule, "live", 0)];
  schedule.countRequests("slow", 768);
  expect([...schedule.takeDue(0)]).toEqual([live]);
  schedule.countRequests("slow", -1);
  expect([...schedule.takeDue(0)]).toEqual([slow]);
});
