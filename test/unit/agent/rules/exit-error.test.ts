/** The samples are from etcd 3.4.23 and 3.5.30 and from the node, with shorter times and stack traces. */
import { expect, test } from "vitest";
import { ExitErrorFinder } from "#agent/rules/member-failures.ts";

const toJson = (level: string, msg: string, more = {}): string => JSON.stringify({ level, msg, ...more });
const WARNING = toJson("warn", "simple token is not cryptographically signed");
const INFO = toJson("info", "closed etcd server");
const STACK = Array.from({ length: 1000 }, () => "goroutine 1 [running]:\n\tgo.etcd.io/bbolt/db.go:65").join(
  "\n",
);

function findError(output: string, isKilled?: boolean): string | undefined {
  const finder = new ExitErrorFinder();
  for (const line of output.split("\n")) finder.add(line);
  return finder.find(isKilled);
}

test.for([
  [
    "flag provided but not defined: -nope",
    "flag provided but not defined: -nope\nUsage:\n\n  etcd [flags]\n",
  ],
  [
    "failed to verify flags: too short",
    `${WARNING}\n${toJson("warn", "failed to verify flags", { error: "too short" })}\n${INFO}\n`,
  ],
  [
    "open /no/key: no such file or directory",
    toJson("fatal", "discovery failed", {
      error: "open /no/key: no such file or directory",
      stacktrace: "x",
    }),
  ],
  [
    "failed to open WAL: no space left on device",
    `${toJson("panic", "failed to open WAL", { error: "no space left on device" })}\npanic: failed to open WAL\n${STACK}`,
  ],
  [
    "execute job failed: unmarshal should never fail",
    toJson("panic", "execute job failed", { job: "server_applyAll", panic: "unmarshal should never fail" }),
  ],
  [
    "panic: assertion failed: Page expected to be: 3",
    `${WARNING}\npanic: assertion failed: Page expected to be: 3\n${STACK}`,
  ],
  [
    "cluster cannot be downgraded (3.4.23 is lower than 3.5)",
    "2026-01-31 08:00:00.487045 C | etcdserver/membership: cluster cannot be downgraded (3.4.23 is lower than 3.5).",
  ],
  [
    "error verifying flags, too short",
    "2026-01-31 08:00:00.267208 E | etcdmain: error verifying flags, too short\n2026-01-31 08:00:00.3 I | etcdmain: bye",
  ],
  [
    "listener failed: denied",
    '2026-01-31T08:00:00Z\tfatal\tetcd.go:219\tlistener failed\t{"error": "denied"}\nmain.main',
  ],
  ["cannot write the log: ENOSPC", "08:00:00 FATAL cannot write the log: ENOSPC\n           free some space"],
  [
    "Error [E_X]: no such module",
    "file:///x.js:1\n\nError [E_X]: no such module\n    at y (z.js)\n\nNode.js v26",
  ],
  ["wrapper: line 2: etcd: not found", "starting\nwrapper: line 2: etcd: not found\n"],
])("the error %j is found in its log", ([expected, output = ""]) => {
  expect(findError(output)).toBe(expected);
});

test("an old warning, or any warning before a kill, is not taken for the error", () => {
  expect(findError(WARNING + `\n${INFO}`.repeat(21))).toBeUndefined();
  expect(findError(WARNING, true)).toBeUndefined();
  expect(findError("FATAL ERROR: heap out of memory\n 1: 0xe36196", true)).toBe(
    "FATAL ERROR: heap out of memory",
  );
});

test("the error is one short line, without secrets and without a client's request", () => {
  const error = `a\nb quorate://${"0123456789abcdef".repeat(4)}@example.com ${"x".repeat(1000)}`;
  const found = findError(toJson("panic", "failed to apply", { request: "put password", error }));
  expect(found).toMatch(/^failed to apply: a\\nb quorate:\/\/SECRET@example.com x{500,600}…$/);
});
