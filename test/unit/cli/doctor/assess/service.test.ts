import { expect, test } from "vitest";
import { assessTokenService } from "#cli/doctor/assess/service.ts";

test("a healthy service that rejects new tokens gets a warning with its reason", () => {
  const facts = { healthUrl: "", state: "ok", reason: "200 OK", refusals: [], otherSpelling: [] } as const;
  expect([...assessTokenService(facts, true)]).toEqual([]);
  const findings = [...assessTokenService({ ...facts, fullness: "the registry is nearly full" }, true)];
  expect(findings).toMatchObject([{ code: "service_full", severity: "warning" }]);
  expect(JSON.stringify(findings)).toContain("the registry is nearly full");
});
