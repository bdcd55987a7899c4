import { expect, test } from "vitest";
import { skipSilentAgents } from "#agent/rules/agent-api.ts";

test("an agent that was silent is not waited for, until one of its late answers arrives", async () => {
  let answer: Promise<string | undefined> = Promise.resolve(undefined);
  const query = skipSilentAgents(() => answer, { now: () => 0, sleep: () => Promise.resolve() });
  const answerLate = () => new Promise<string>((resolve) => setImmediate(resolve, "status"));
  await query({ id: "1" });
  answer = answerLate();
  expect(await query({ id: "1" })).toBeUndefined();
  await answer;
  answer = answerLate();
  expect(await query({ id: "1" })).toBe("status");
});
