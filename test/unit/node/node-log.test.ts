import { mkdtempSync, readFileSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { EnvironmentError } from "#lib/errors.ts";
import { createNodeLogger } from "#node/node-log.ts";
import { devFull } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";

afterEach(() => vi.restoreAllMocks());

function capture(stream: "stdout" | "stderr"): string[] {
  const lines: string[] = [];
  vi.spyOn(process[stream], "write").mockImplementation((text) => {
    lines.push(String(text));
    return true;
  });
  return lines;
}

const messages = (lines: readonly string[]): string[] =>
  lines.map((line) => (JSON.parse(line) as { msg: string }).msg);

test("each log line is written to every output", () => {
  const file = join(mkdtempSync(join(tmpdir(), "log-")), "node.log");
  const stdout = capture("stdout");
  const stderr = capture("stderr");
  const log = createNodeLogger({
    logLevel: "info",
    logOutputs: ["stdout", "stderr", file],
  });
  log.info("to all");
  log.debug("to none");
  expect([messages(stdout), messages(stderr)]).toEqual([["to all"], ["to all"]]);
  expect(messages(readFileSync(file, "utf8").trim().split("\n"))).toEqual(["to all"]);
});

test("after logrotate's copytruncate, the next line is at the start of the file", () => {
  const file = join(mkdtempSync(join(tmpdir(), "log-")), "node.log");
  const logger = createNodeLogger({ logLevel: "info", logOutputs: [file] });
  logger.info("before");
  truncateSync(file);
  logger.info("after");
  expect(messages([readFileSync(file, "utf8")])).toEqual(["after"]);
});

test("the output systemd/journal writes to standard error", () => {
  const stderr = capture("stderr");
  createNodeLogger({ logLevel: "info", logOutputs: ["systemd/journal"] }).warn("x");
  expect(messages(stderr)).toEqual(["x"]);
});

test("a change of the log level applies to the following lines", () => {
  const stderr = capture("stderr");
  const log = createNodeLogger({ logLevel: "error", logOutputs: ["stderr"] });
  log.info("1");
  log.level = "debug";
  log.debug("2");
  log.level = "fatal";
  log.error("3");
  expect(messages(stderr)).toEqual(["2"]);
});

test("the error for a log file that cannot be opened names the file and the flag", () => {
  expect(() => createNodeLogger({ logLevel: "info", logOutputs: ["/nowhere/x.log"] })).toThrow(
    EnvironmentError,
  );
  expect(() => createNodeLogger({ logLevel: "info", logOutputs: ["/nowhere/x.log"] })).toThrow(
    /cannot write the log to \/nowhere\/x\.log: .*--log-outputs/,
  );
});

test("on a full disk, the log line goes to standard error and the process continues", (context) => {
  requireFound(context, devFull);
  const stderr = capture("stderr");
  const log = createNodeLogger({ logLevel: "info", logOutputs: ["/dev/full"] });
  log.info("kept");
  expect(stderr.join("")).toContain("ENOSPC");
  expect(stderr.join("")).toContain('"msg":"kept"');
});

test("--enable-log-rotation creates the directory and a private file, as in etcd", () => {
  const file = join(mkdtempSync(join(tmpdir(), "log-")), "new", "node.log");
  createNodeLogger(buildNodeConfig("--enable-log-rotation", `--log-outputs=${file}`)).info("x");
  expect(statSync(file).mode & 0o777).toBe(0o600);
});
