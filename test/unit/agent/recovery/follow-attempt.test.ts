import { expect, test } from "vitest";
import { type FollowIo, followGrowth } from "#agent/recovery/follow-attempt.ts";
import type { AgentApi } from "#agent/rules/agent-api.ts";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import { makeMember, makeRecovered, NOW, REFUSED } from "../rules/builders.ts";

const NOSPACE = [{ type: "NOSPACE", member: "a1" }] as const;

/** Returns the only member of a new cluster, whose quota is 100 MB. */
function makeFounder(dbBytes: number, alarms?: AnsweringMachine["alarms"]): AnsweringMachine {
  const cluster = { clusterId: "c2", members: [makeMember(1, { clientUrls: ["http://10.0.0.1:2379"] })] };
  const member = { role: "leader", cluster, dbBytes, quotaBytes: 100e6 } as const;
  return makeRecovered(1, {}, { member, alarms, size: 1 });
}

/** Follows a cluster whose member has each status once and keeps the last one. The output is added to `lines`. */
function follow(lines: string[], first: AnsweringMachine, ...later: AnsweringMachine[]): Promise<void> {
  let nowMs = 0;
  let status = first;
  const agent: Pick<AgentApi, "status"> = { status: () => Promise.resolve(status) };
  const sleep = (ms: number): Promise<void> => {
    nowMs += ms;
    status = later.shift() ?? status;
    return Promise.resolve();
  };
  const io: FollowIo = {
    network: { connect: () => agent as AgentApi, probePeer: () => Promise.resolve(REFUSED) },
    clock: { now: () => nowMs, date: () => NOW, sleep },
    signal: new AbortController().signal,
    print: (line) => lines.push(line),
  };
  return followGrowth(io, first, [first], []);
}

test("a new cluster that stays above its quota fails the command, although no write has raised the alarm", async () => {
  const lines: string[] = [];
  await expect(follow(lines, makeFounder(103e6))).rejects.toThrow(
    "rejects writes: the database of m1 uses 103% of its quota",
  );
  expect(lines).toEqual([expect.stringContaining("Waiting for the agents to make room")]);
});

test("a full cluster is only said to accept writes once it has room and the alarm is gone", async () => {
  const lines: string[] = [];
  await follow(lines, makeFounder(103e6), makeFounder(40e6, NOSPACE), makeFounder(40e6));
  expect(lines).toEqual([
    expect.stringContaining("uses 103%"),
    expect.stringContaining("uses 40%"),
    "The cluster accepts writes, with 1 of 1 members: m1",
    expect.stringContaining("Done"),
  ]);
});
