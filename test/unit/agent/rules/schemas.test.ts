import * as v from "valibot";
import { expect, it } from "vitest";
import { AGENT_STATE, EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { MACHINE_STATUS } from "#agent/rules/machine-status.ts";
import { RECOVERY_ORDER } from "#agent/rules/recovery/recovery-request.ts";
import { ORDER, SAMPLES, STATE, STATUS } from "../api/samples.ts";

it.for(SAMPLES)(
  "the schema of the $name keeps every known field and drops the others",
  ({ schema, value }) => {
    expect(v.parse(schema, { ...value, later: 1 })).toStrictEqual(value);
  },
);

it("accepts the state of a new machine", () => {
  expect(v.parse(AGENT_STATE, EMPTY_STATE)).toStrictEqual(EMPTY_STATE);
});

it.for(["..", "../x", "/etc", "aside-1/../..", ""])(
  "rejects an order whose folder or backup is %j",
  (name) => {
    expect(v.is(RECOVERY_ORDER, { ...ORDER, source: { ...ORDER.source, folder: name } })).toBe(false);
    expect(v.is(RECOVERY_ORDER, { ...ORDER, source: { ...ORDER.source, backup: name } })).toBe(false);
  },
);

it("rejects an order whose generation or time cannot be represented", () => {
  expect(v.is(RECOVERY_ORDER, { ...ORDER, generation: 9000 })).toBe(true);
  expect(v.is(RECOVERY_ORDER, { ...ORDER, generation: 9001 })).toBe(false);
  expect(v.is(RECOVERY_ORDER, { ...ORDER, request: { gone: [], time: 9e15 } })).toBe(false);
});

it("still reads a state that has remembered the generation of a forged report", () => {
  const state = { ...STATE, member: { ...STATE.member, generation: 2 ** 50 } };
  expect(v.parse(AGENT_STATE, state).member?.generation).toBe(9000);
});

it("cuts a very long reason instead of rejecting the status", () => {
  const status = { ...STATUS, activity: { type: "failed", reason: "x".repeat(100_000) } };
  expect(v.parse(MACHINE_STATUS, status).activity.reason).toHaveLength(65_537);
});
