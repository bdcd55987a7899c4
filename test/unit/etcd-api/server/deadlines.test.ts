import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CallDeadlines } from "#etcd-api/server/call-host.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test("call deadlines expire on time, and a deleted deadline never expires", () => {
  const deadlines = new CallDeadlines();
  const ended: string[] = [];
  const add = (name: string, ms: number): { readonly deadline: number; expire(): void } => {
    const call = { deadline: performance.now() + ms, expire: () => void ended.push(name) };
    deadlines.add(call);
    return call;
  };
  add("soon", 5);
  const answered = add("answered", 50);
  add("late", 1000);
  vi.advanceTimersByTime(4);
  expect(ended).toEqual([]);
  vi.advanceTimersByTime(20);
  expect(ended).toEqual(["soon"]);
  deadlines.delete(answered);
  vi.advanceTimersByTime(970);
  expect(ended).toEqual(["soon"]);
  vi.advanceTimersByTime(30);
  expect(ended).toEqual(["soon", "late"]);
  vi.advanceTimersByTime(20);
  expect(vi.getTimerCount()).toBe(0);
  add("again", 30);
  vi.advanceTimersByTime(50);
  expect(ended).toEqual(["soon", "late", "again"]);
});

test("a call that is added after its deadline still expires", () => {
  const deadlines = new CallDeadlines();
  const ended: string[] = [];
  const add = (name: string, deadline: number): void =>
    deadlines.add({ deadline, expire: () => void ended.push(name) });
  const before = performance.now() + 1;
  vi.advanceTimersByTime(100);
  add("the first", before);
  vi.advanceTimersByTime(20);
  expect(ended).toEqual(["the first"]);
  add("one that waits", performance.now() + 1000);
  vi.advanceTimersByTime(100);
  add("one beside it", before);
  vi.advanceTimersByTime(20);
  expect(ended).toEqual(["the first", "one beside it"]);
});
