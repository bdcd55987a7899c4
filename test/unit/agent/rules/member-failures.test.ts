import { expect, test } from "vitest";
import { MemberFailures } from "#agent/rules/member-failures.ts";

test.for([
  ["it did not answer its agent for 5s, so the watchdog killed it", "a disk that hangs"],
  ["it was killed by SIGKILL", "a lack of memory"],
  ["panic: unknown", "correct the cause"],
] as const)("the advice for the error %j mentions %s", ([problem, advice]) => {
  const failures = new MemberFailures(() => 0);
  failures.record({ problem });
  expect(failures.current?.advice).toContain(advice);
});
