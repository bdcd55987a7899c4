import { expect, test } from "vitest";
import type { LogLevel } from "#lib/log/log-entry.ts";
import { serveApi } from "./support/serve.ts";

test("/config/local/log maps each of etcd's log levels to the nearest one", async () => {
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
