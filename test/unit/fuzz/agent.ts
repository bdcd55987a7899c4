/**
 * Fuzzes the messages at the agent's port. A damaged message must either be rejected, or be safe to store, read back
 * and show.
 */
import { strictEqual } from "node:assert";
import * as v from "valibot";
import { AGENT_STATE, applyGreeting, EMPTY_STATE, GREETING } from "#agent/rules/agent-state.ts";
import { assessCluster } from "#agent/rules/health/assess-cluster.ts";
import { MACHINE_STATUS } from "#agent/rules/machine-status.ts";
import { planRecovery } from "#agent/rules/recovery/plan-recovery.ts";
import { formatCommand, RECOVERY_ORDER } from "#agent/rules/recovery/recovery-request.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { Random } from "#test/sim/random.ts";
import { SAMPLES } from "#test/unit/agent/api/samples.ts";
import { damage } from "./json.ts";

const MESSAGES = 5000;

export function fuzzAgent(seed: number): Promise<number> {
  const random = new Random(seed);
  for (let count = 0; count < MESSAGES; count += 1) {
    const { name, schema, value } = random.pick(SAMPLES);
    const json = damage(random, JSON.stringify(value));
    try {
      const result = v.safeParse(schema, parseJsonObject(json), { abortEarly: true });
      if (!result.success) continue;
      const stored = JSON.stringify(result.output);
      strictEqual(JSON.stringify(v.parse(schema, JSON.parse(stored))), stored);
      checkUsable(result.output);
    } catch (cause) {
      throw new Error(`${name} ${json}`, { cause });
    }
  }
  return Promise.resolve(MESSAGES);
}

function checkUsable(message: unknown): void {
  const greeting = v.safeParse(GREETING, message);
  if (greeting.success)
    v.parse(AGENT_STATE, applyGreeting(EMPTY_STATE, greeting.output, "request", undefined));
  const order = v.safeParse(RECOVERY_ORDER, message);
  if (order.success) formatCommand(order.output.request);
  const status = v.safeParse(MACHINE_STATUS, message);
  if (!status.success) return;
  const machine = { ...status.output, address: "10.0.0.1:2384", clockAheadMs: status.output.time };
  const survey = { machines: [machine], failures: new Map(), peers: new Map() };
  assessCluster(survey, {});
  planRecovery(survey, { gone: [] });
}
