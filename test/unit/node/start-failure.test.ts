import { expect, test } from "vitest";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { logStartFailure } from "#node/start-failure.ts";

function logFailure(error: Error, ...argv: string[]): readonly string[] {
  const command = readNodeConfig(argv, {}, createLogger("fatal"), () => undefined);
  if (command.type !== "run") throw new Error(command.type);
  const lines: string[] = [];
  const logger = createLogger("debug", (line) => {
    const { level, msg } = JSON.parse(line) as { level: string; msg: string };
    lines.push(`${level}: ${msg}`);
  });
  logStartFailure(error, command.config, logger);
  return lines;
}

const TOKEN = "--discovery=http://d/t";

test.each([
  [
    "duplicate_id",
    [
      "warn: member has been registered with discovery service",
      "warn: but could not find valid cluster configuration",
      "warn: check data dir if previous bootstrap succeeded",
      "warn: or use a new discovery token if previous bootstrap failed",
    ],
  ],
  [
    "duplicate_name",
    [
      "warn: member with duplicated name has already been registered",
      "warn: cURL the discovery token URL for details",
    ],
  ],
  [
    "cluster_full",
    [
      "warn: failed to bootstrap; discovery token was already used",
      "warn: do not reuse discovery token; generate a new one to bootstrap a cluster",
    ],
  ],
  ["refused_by_service", ["warn: failed to start etcd"]],
  ["duplicate_url", ["warn: failed to start etcd"]],
  ["member_removed", ["warn: failed to start etcd"]],
  ["token_unknown", ["warn: failed to start etcd"]],
  ["local_name", ["warn: failed to start etcd"]],
] as const)("the start failure %s with a discovery token logs etcd's lines", (code, lines) => {
  expect(logFailure(new RefusedError(code, "x"), TOKEN)).toEqual([...lines, "fatal: discovery failed"]);
});

test("a start failure without a token, or caused by the environment, logs only the generic lines", () => {
  const plain = ["warn: failed to start etcd", "fatal: discovery failed"];
  expect(logFailure(new RefusedError("duplicate_name", "x"))).toEqual(plain);
  expect(logFailure(new EnvironmentError("port_taken", "x"), TOKEN)).toEqual(plain);
});
