/** `/debug/vars` and the log level. */
import { expect, test } from "vitest";
import type { LogLevel } from "../../../../src/lib/logger.ts";
import { serveApi } from "./support/serve.ts";

test("what a Go program publishes, as JSON", async () => {
  const { url, node } = await serveApi();
  const response = await fetch(`${url}/debug/vars`);
  expect(response.headers.get("content-type")).toBe("application/json; charset=utf-8");
  const text = await response.text();
  expect(text).toMatch(
    /^\{\n"cmdline": \[.*\],\n"file_descriptor_limit": \d+,\n"memstats": \{.*\},\n"raft.status": /,
  );
  const vars = JSON.parse(text) as Record<string, unknown>;
  expect(vars["file_descriptor_limit"]).toBeGreaterThan(0);
  const self = "8e9e05c52164694d";
  const { committed } = node;
  expect(vars["raft.status"]).toEqual({
    id: self,
    term: 2,
    vote: self,
    commit: committed,
    lead: self,
    raftState: "StateLeader",
    applied: committed,
    progress: { [self]: { match: committed, next: committed + 1, state: "StateReplicate" } },
    leadtransferee: "0",
  });
});

test("the log level is set to what stands nearest", async () => {
  const levels: LogLevel[] = [];
  const { url } = await serveApi({ setLogLevel: (level) => levels.push(level) });
  for (const Level of ["CRITICAL", "error", "Warning", "NOTICE", "I", "DEBUG", "5"]) {
    const response = await fetch(`${url}/config/local/log`, {
      method: "PUT",
      body: JSON.stringify({ Level }),
    });
    expect(response.status).toBe(204);
  }
  expect(levels).toEqual(["error", "error", "warn", "info", "info", "debug", "debug"]);
});
