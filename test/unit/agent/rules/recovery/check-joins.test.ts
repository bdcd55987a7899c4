import { describe, expect, it } from "vitest";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import { makeData, makeLineage, makeMachine, makeRecovered, makeSurvivor } from "../builders.ts";
import { decide } from "./plan.ts";

type Settings = Partial<AnsweringMachine>;

const DERIVED = { protection: { peer: "derived", client: "derived" } } as const;
const PLAIN_CLIENTS = { peer: "derived", client: "plain" } as const;
const NODE = { programVersion: { own: "3.5.16", newest: "3.7.1" } };

function useEtcd(own: string): Settings {
  return { programVersion: { own } };
}

function decideJoin(first: Settings, second: Settings): ReturnType<typeof decide> {
  return decide([makeSurvivor(1, { index: 101 }, first), makeSurvivor(2, {}, second)], { gone: ["m3"] });
}

it.for<[string, Settings, Settings]>([
  ["too old", useEtcd("3.5.16"), useEtcd("3.4.23")],
  ["too new", useEtcd("3.5.16"), useEtcd("3.7.1")],
  ["with plain text", DERIVED, { protection: PLAIN_CLIENTS }],
  ["quota of 1.0 kB is too small", { quotaBytes: 2e9 }, { quotaBytes: 1000 }],
  ["--wal-dir", {}, { freeWalBytes: 1000 }],
  ["is read-only", {}, { obstacle: { problem: "its disk is read-only" } }],
])("a plan stops for a machine that could not join: %s", ([words, first, second]) => {
  const decision = decideJoin(first, second);
  expect(decision).toMatchObject({ type: "unfit", problem: expect.stringContaining("m2 could not join") });
  expect("problem" in decision && `${decision.problem}; ${decision.advice}`).toContain(words);
});

it("a plan asks to protect the chosen machine, and not to weaken the one that could not join it", () => {
  expect(decideJoin({ protection: PLAIN_CLIENTS }, DERIVED)).toMatchObject({
    problem: expect.stringContaining("m1 serves clients with plain text"),
    advice: expect.stringMatching(/^on m1,/),
  });
});

it.for<[string, Settings, Settings]>([
  ["the next release", useEtcd("3.5.26"), useEtcd("3.6.4")],
  ["any newer release, beside a node", NODE, useEtcd("3.7.1")],
  ["a node, beside a newer release", useEtcd("3.7.1"), NODE],
  ["an unknown release", useEtcd("3.5.16"), {}],
  ["less protection on purpose", DERIVED, { protection: { ...PLAIN_CLIENTS, allowsLess: true } }],
  ["the same small quota", { quotaBytes: 1000 }, { quotaBytes: 1000 }],
  ["room for just one copy and a log", {}, { freeBytes: 129e6 }],
  ["a member that crashes", {}, { failure: { problem: "panic", exitCode: 2, attempts: 9, forMs: 60_000 } }],
])("a plan lets a machine join that has %s", ([, first, second]) => {
  expect(decideJoin(first, second)).toMatchObject({ joins: [{ name: "m2", obstacle: undefined }] });
});

describe("if a machine could not run on its data with the version that it needs to join", () => {
  /** A machine whose data has the cluster version of its own etcd, unless `stored` gives another. */
  function makeVersioned(n: number, own: string, more: Settings = {}, stored = own): AnsweringMachine {
    const format = { clusterVersion: stored, hasV2Entries: true, hasStaleLearners: false };
    return makeMachine(n, { ...useEtcd(own), data: { ...makeData(n), format }, ...more });
  }
  const decideFromM1 = (...machines: AnsweringMachine[]) => decide(machines, { from: "m1", gone: ["m3"] });

  it.for([
    ["3.7.1", "3.5.30", "3.7"],
    ["3.5.30", "3.7.1", "3.5"],
    ["3.5.16", "3.6.4", "3.5"],
  ] as const)("a plan for etcd %s leaves the repair of %s until afterwards", ([first, second, needed]) => {
    expect(decideFromM1(makeVersioned(1, first), makeVersioned(2, second))).toMatchObject({
      joins: [{ isDeferred: true, obstacle: { advice: expect.stringContaining(`install etcd ${needed}`) } }],
    });
  });

  it.for([
    ["3.7.1", "3.5.30", "too new"],
    ["3.4.23", "3.6.4", "too old"],
  ] as const)("a plan blames a chosen machine that has etcd %s for data of %s", ([own, stored, words]) => {
    expect(decideFromM1(makeVersioned(1, own, {}, stored), makeVersioned(2, stored))).toMatchObject({
      problem: expect.stringContaining(`${words} for its data`),
      advice: expect.stringMatching(/^on m1, install etcd/),
    });
  });

  it("a plan still stops for that machine's other problems", () => {
    const second = makeVersioned(2, "3.5.30", { protection: PLAIN_CLIENTS });
    expect(decideFromM1(makeVersioned(1, "3.7.1", DERIVED), second)).toMatchObject({
      problem: expect.stringMatching(/^m2 could not join .*plain text/),
    });
  });

  it("a plan still stops for a machine that can be repaired now", () => {
    const machines = [
      makeVersioned(1, "3.7.1"),
      makeVersioned(2, "3.5.30"),
      makeMachine(4, useEtcd("3.5.30")),
    ];
    expect(decideFromM1(...machines)).toMatchObject({
      problem: expect.stringMatching(/^m4 could not join a new cluster on m1:/),
    });
  });

  it("a plan still stops if a recovery has replaced that data, because no member starts on it", () => {
    const recovered = makeRecovered(1, {}, useEtcd("3.7.1"));
    const second = makeVersioned(2, "3.5.30", { lineage: makeLineage() });
    expect(decideFromM1(recovered, second)).toMatchObject({
      advice: expect.stringMatching(/^on m2, install/),
    });
  });
});
