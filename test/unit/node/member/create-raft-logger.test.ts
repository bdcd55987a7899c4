import { expect, test } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { createRaftLogger } from "#node/member/start.ts";

test("Raft log lines keep etcd's levels, except that the overlapping-write line becomes debug", () => {
  const lines: string[] = [];
  const logger = createRaftLogger(createLogger("debug", (line) => lines.push(line)));
  logger.info(() => "8e9e05c52164694d became leader at term 2");
  logger.info(() => "entry at index 12 missing from unstable log; ignoring");
  logger.warn(() => "w");
  logger.error(() => "e");
  logger.debug(() => "d");
  const parsed = lines.map((line) => JSON.parse(line) as Record<string, string>);
  expect(parsed.map(({ level, msg }) => `${level} ${msg}`)).toEqual([
    "info 8e9e05c52164694d became leader at term 2",
    "debug entry at index 12 missing from unstable log; ignoring",
    "warn w",
    "error e",
    "debug d",
  ]);
  expect(parsed[0]?.["caller"]).toBe("raft");
});
