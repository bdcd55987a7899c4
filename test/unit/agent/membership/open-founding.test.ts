import { expect, test } from "vitest";
import type { AgentContext } from "#agent/agent-context.ts";
import { openFounding } from "#agent/membership/open-founding.ts";
import { silentLogger } from "#lib/log/logger.ts";

test("a name with a comma is rejected before a join asks or changes anything", () => {
  const context = { machine: { contact: { name: "a,b" } } } as AgentContext;
  expect(() => openFounding(context, silentLogger, AbortSignal.abort())).toThrow(
    '--name "a,b" contains a comma',
  );
});
