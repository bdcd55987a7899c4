/** Asks the operator before a command changes a cluster. */
import type { Socket } from "node:net";
import { readNextLine } from "#cli/ctl/input.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { RefusedError } from "#lib/errors.ts";
import { toPrintable } from "#lib/terminal/printable.ts";

/** @throws RefusedError with this code, unless the operator types "yes". */
export async function confirmPlan(code: ErrorCode): Promise<void> {
  if ((await promptUser('Type "yes" to continue: ')) === "yes") return;
  throw new RefusedError(code, "the plan was not accepted, and nothing was changed", {
    advice: "in a script, add --yes",
  });
}

export async function promptUser(question: string): Promise<string> {
  process.stderr.write(toPrintable(question));
  // A pipe that stays open would keep the command from ending. A file has neither method.
  const stdin: Partial<Pick<Socket, "ref" | "unref">> = process.stdin;
  stdin.ref?.();
  const answer = await readNextLine();
  stdin.unref?.();
  if (!process.stdin.isTTY) process.stderr.write("\n");
  return answer.trim();
}
