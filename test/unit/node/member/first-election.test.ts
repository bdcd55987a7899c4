import { expect, test } from "vitest";
import { type FirstElectionOptions, speedUpFirstElection } from "#node/member/first-election.ts";

interface Situation {
  readonly memberId: bigint;
  readonly voters: readonly bigint[];
  readonly connected: readonly bigint[];
  readonly term?: number;
  readonly leader?: bigint;
  readonly mayAdvance?: boolean;
}

/** Returns the member's actions during its first 100 ms. */
async function recordActions(situation: Situation): Promise<readonly string[]> {
  const { memberId, voters, connected, term = 1, leader = 0n, mayAdvance = true } = situation;
  const done: string[] = [];
  const status = { config: { voters }, hardState: { term }, softState: { leader } };
  const engine = {
    replica: { status: () => status, cluster: { members: voters.map((id) => ({ id })) } },
    campaign: () => done.push("campaigns"),
    advanceTicks: (count: number) => done.push(`waits ${10 - count} ticks`),
  } as unknown as FirstElectionOptions["engine"];
  const isActive = (id: bigint): boolean => connected.includes(id);
  const signal = AbortSignal.timeout(100);
  await speedUpFirstElection({ engine, memberId, electionTicks: 10, mayAdvance, isActive, signal });
  return done;
}

test("the only voter campaigns at once", async () => {
  expect(await recordActions({ memberId: 1n, voters: [1n], connected: [], term: 7 })).toEqual(["campaigns"]);
});

test("one founder campaigns as soon as a majority is connected, and the others wait two ticks", async () => {
  const voters = [1n, 2n, 3n];
  expect(await recordActions({ memberId: 1n, voters, connected: [3n] })).toEqual(["campaigns"]);
  expect(await recordActions({ memberId: 2n, voters, connected: [1n, 3n] })).toEqual(["waits 2 ticks"]);
  expect(await recordActions({ memberId: 1n, voters, connected: [] })).toEqual([]);
  expect(await recordActions({ memberId: 1n, voters, connected: [2n, 3n], mayAdvance: false })).toEqual([]);
});

test("a founder does not campaign while only half of the voters are connected", async () => {
  expect(await recordActions({ memberId: 1n, voters: [1n, 2n, 3n, 4n], connected: [2n] })).toEqual([]);
});

test("a member does not campaign early if it may already have a leader or is not a voter", async () => {
  const voters = [1n, 2n, 3n];
  const connected = [2n, 3n];
  expect(await recordActions({ memberId: 1n, voters, connected, term: 2 })).toEqual(["waits 2 ticks"]);
  expect(await recordActions({ memberId: 1n, voters, connected, leader: 2n })).toEqual(["waits 2 ticks"]);
  expect(await recordActions({ memberId: 1n, voters: connected, connected })).toEqual(["waits 2 ticks"]);
});
