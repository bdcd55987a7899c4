import { expect, test } from "vitest";
import { chooseClusterState } from "#agent/cli/support/summarize-cluster.ts";
import { error, type ReportSection } from "#cli/doctor/finding.ts";
import type { Verdict } from "#discovery-api/health/judge-cluster.ts";

test("a cluster whose members serve clients is degraded while a peer URL refuses connections", () => {
  const health: ReportSection = {
    name: "health",
    seen: "",
    findings: [],
    verdict: { state: "healthy" } as Verdict,
  };
  const peers: ReportSection = { name: "peers", seen: "", findings: [error("peer_refused", "", "")] };
  expect(chooseClusterState([health])).toBe("healthy");
  expect(chooseClusterState([peers, health])).toBe("degraded");
});
