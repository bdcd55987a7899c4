/** The dry run on a real machine, for `quorate join --dry-run` and doctor. */
import { setMaxListeners } from "node:events";
import type { Logger } from "#lib/log/logger.ts";
import { type Explanation, explainStart } from "./explain-start.ts";
import { ChildProgram } from "./member/process/child-program.ts";
import type { JoinCommand } from "./member/read-join-command.ts";
import { checkFirstStart, createMachine, createTokenReader } from "./real-machine.ts";

/** Says what a start with a join URL would do. It writes nothing, takes no lock and opens no port. */
export async function explainJoin(command: JoinCommand, logger: Logger): Promise<Explanation> {
  const { settings } = command;
  const ended = new AbortController();
  const { signal } = ended;
  setMaxListeners(0, signal);
  checkFirstStart(settings, signal);
  const { machine, port } = createMachine(settings, new ChildProgram(command, logger), logger);
  const token = createTokenReader(settings, signal, { isReadOnly: true });
  try {
    return await explainStart(machine, token, signal);
  } finally {
    ended.abort();
    await port.close();
  }
}
