/** The dry run on a real machine, for `quorate join --dry-run` and doctor. */
import { setMaxListeners } from "node:events";
import type { Logger } from "#lib/log/logger.ts";
import { type Explanation, explainStart } from "./dry-run.ts";
import { ChildProgram } from "./member/process/child-program.ts";
import type { JoinCommand } from "./member/settings/read-join-command.ts";
import { pinToken } from "./pin-token.ts";
import { type PreparedMachine, prepareMachine } from "./prepare-machine.ts";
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
    return { ...(await explain(command, logger, signal, asksVersion)), chosen };
  } finally {
    ended.abort();
  }
}

async function explain(
  command: JoinCommand,
  logger: Logger,
  signal: AbortSignal,
  asksVersion: boolean,
): Promise<Explanation> {
  const { settings } = command;
  const { machine, port } = createMachine(settings, new ChildProgram(command, logger), logger);
  const token = createTokenReader(settings, signal, { isReadOnly: true });
  try {
    return await explainStart(machine, token, signal, asksVersion);
  } finally {
    await port.close();
  }
}
