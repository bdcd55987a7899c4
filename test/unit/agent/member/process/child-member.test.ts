import type { ChildProcess } from "node:child_process";
import { EventEmitter } from "node:events";
import { PassThrough } from "node:stream";
import { setImmediate as yieldTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { ChildMember } from "#agent/member/process/child-member.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";

const INFO = '{"level":"info","msg":"applied"}\n';
const FATAL = '{"level":"fatal","msg":"no space","request":"put hunter2"}\n';

/** Lets a member print these chunks and exit. Returns its error, and what the agent has written to its own log. */
async function runMember(chunks: readonly string[], backlogBytes = 0) {
  const written: unknown[] = [];
  const spies = [
    vi.spyOn(process.stderr, "write").mockImplementation((text) => written.push(text) > 0),
    vi.spyOn(process.stderr, "writableLength", "get").mockReturnValue(backlogBytes),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  const etcd = new EtcdCommand({ argv: ["etcd"], environment: {} }, { discovery: "http://service/token" });
  const { settings } = readJoinCommand(parseFlags(JOIN_FLAGS, [], {}), etcd, {});
  const child = Object.assign(new EventEmitter(), {
    stderr: new PassThrough(),
    exitCode: 1,
    signalCode: null,
  });
  const member = new ChildMember(child as unknown as ChildProcess, settings, silentLogger, () => undefined);
  for (const chunk of chunks) {
    child.stderr.write(chunk);
    await yieldTurn();
  }
  child.emit("close");
  return { error: (await member.exited).error, written };
}

test("a burst of output is passed on in whole lines, and the error at its end is found", async () => {
  const burst = INFO.repeat(3000);
  expect(await runMember([burst + FATAL.slice(0, 10), FATAL.slice(10)])).toEqual({
    error: "no space",
    written: [burst, FATAL],
  });
});

test("the rest of a very long line, which may be a client's value, is not taken for the error", async () => {
  const chunks = [`{"level":"info","request":"${"x".repeat(70_000)}`, 'Error: hunter2"}\n', "bad flag\n"];
  expect(await runMember(chunks)).toEqual({ error: "bad flag", written: chunks });
});

test("output is dropped while nobody reads the agent's log, but its error is still found", async () => {
  expect(await runMember([FATAL], 20_000_000)).toEqual({ error: "no space", written: [] });
});
