import { expect, test } from "vitest";
import { type Leadership, StuckLeader } from "#agent/membership/stuck-leader.ts";
import { EnvironmentError } from "#lib/errors.ts";

const VOTERS = ["1", "2", "3"];

/** Rejects one membership change a second for a minute, and returns the leadership transfers as `SECOND:ID`. */
async function recordMoves(
  changes: (second: number) => Partial<Leadership>,
  code: "unhealthy" | "unavailable" = "unhealthy",
): Promise<string[]> {
  let second = 0;
  let leaderId = "1";
  const moves: string[] = [];
  const stuck = new StuckLeader(() => second * 1000);
  const moveTo = (id: string): Promise<number> => {
    leaderId = id;
    return Promise.resolve(moves.push(`${second}:${id}`));
  };
  const answering = new Set([...VOTERS, "4"]);
  for (; second < 60; second++) {
    const error = new EnvironmentError(code, "rejected");
    const leadership = { leaderId, voters: VOTERS, answering, leavingId: undefined, moveTo };
    const change = stuck.watch(Promise.reject(error), { ...leadership, ...changes(second) });
    await expect(change).rejects.toBe(error);
  }
  return moves;
}

test("each voter leads for 8 seconds of rejections, and a leader that was stuck is not chosen again", async () => {
  expect(await recordMoves(() => ({}))).toEqual(["8:2", "17:3"]);
});

test("a leaving member does not replace a stuck leader", async () => {
  expect(await recordMoves(() => ({ leavingId: "2" }))).toEqual(["8:3"]);
});

test("a new voter restarts the wait for a stuck leader, because etcd rejects changes just after one has connected", async () => {
  const moves = await recordMoves((second) => (second < 6 ? {} : { voters: [...VOTERS, "4"] }));
  expect(moves).toEqual(["14:2", "23:3", "32:4"]);
});

test("a leader that another machine has just chosen gets its own 8 seconds", async () => {
  const moves = await recordMoves((second) => (second >= 6 && second <= 14 ? { leaderId: "2" } : {}));
  expect(moves[0]).toBe("14:1");
});

test("a failed move of the leadership is repeated", async () => {
  const failing = { moveTo: () => Promise.reject(new Error("timeout")) };
  expect(await recordMoves((second) => (second < 20 ? failing : {}))).toEqual(["20:2", "29:3"]);
});

test("a rejecting leader stays while a voter keeps missing surveys, and after any other failure", async () => {
  expect(await recordMoves((second) => (second % 5 > 0 ? {} : { answering: new Set(["1", "2"]) }))).toEqual(
    [],
  );
  expect(await recordMoves(() => ({}), "unavailable")).toEqual([]);
});
