import { expect, it } from "vitest";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import { makeSurvivor } from "../builders.ts";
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
