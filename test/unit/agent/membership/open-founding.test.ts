import { expect, test } from "vitest";
import { openFounding } from "#agent/membership/open-founding.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import { silentLogger } from "#lib/log/logger.ts";

test("a name with a comma is rejected before a join asks or changes anything", () => {
  const context = { machine: { contact: { name: "a,b" } } } as AgentContext;
  expect(() => openFounding(context, silentLogger, AbortSignal.abort())).toThrow(
    '--name "a,b" contains a comma',
  );
});
