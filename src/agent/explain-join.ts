/** The dry run on a real machine, for `quorate join --dry-run` and doctor. */
import { setMaxListeners } from "node:events";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Logger } from "#lib/log/logger.ts";
import { type PreparedMachine, prepareMachine } from "./defaults/prepare-machine.ts";
import { type Explanation, explainStart, type ReadVersion } from "./explain-start.ts";
import { ChildProgram } from "./member/process/child-program.ts";
import { readProgramVersion } from "./member/process/try-etcd.ts";
import type { JoinCommand } from "./member/read-join-command.ts";
import { pinToken } from "./pin-token.ts";
import { checkFirstStart, createMachine, createTokenReader } from "./real-machine.ts";

/**
 * Explains what a start with a join URL would do. It leaves the data directory alone, takes no lock and opens no port.
 * @param asksVersion Whether to run the member's program with `--version`. Doctor must not do that, because it examines
 * other users' commands.
 */
export async function explainJoin(
  given: JoinCommand,
  logger: Logger,
  asksVersion = false,
): Promise<Explanation & Pick<PreparedMachine, "chosen">> {
  const settings = pinToken(given.settings);
  const ended = new AbortController();
  const { signal } = ended;
  setMaxListeners(0, signal);
  checkFirstStart(settings, signal);
  try {
    const { command, chosen, issue } = await prepareMachine(
      { ...given, settings },
      { logger, signal, isDry: true },
    );
    await issue();
    const readVersion = () =>
      readProgramVersion(command.etcd, mkdtempSync(join(tmpdir(), "quorate-")), signal);
    return { ...(await explain(command, logger, signal, asksVersion ? readVersion : undefined)), chosen };
  } finally {
    ended.abort();
  }
}

async function explain(
  command: JoinCommand,
  logger: Logger,
  signal: AbortSignal,
  readVersion: ReadVersion | undefined,
): Promise<Explanation> {
  const { settings } = command;
  const { machine, port } = createMachine(settings, new ChildProgram(command, logger), logger);
  const token = createTokenReader(settings, signal, { isReadOnly: true });
  try {
    return await explainStart(machine, token, signal, readVersion);
  } finally {
    await port.close();
  }
}
