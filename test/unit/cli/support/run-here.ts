/** Runs a command in the test's own process, which saves starting a new one. Only for commands that need no server. */
import { vi } from "vitest";
import { runCli } from "#cli/run.ts";
import type { CommandResult } from "./command.ts";

/** Calls must not overlap, because each one captures the process's output. */
export async function runHere(args: readonly string[]): Promise<Omit<CommandResult, "signal">> {
  const printed = { stdout: "", stderr: "" };
  const spies = (["stdout", "stderr"] as const).map((name) =>
    vi.spyOn(process[name], "write").mockImplementation((part) => {
      printed[name] += Buffer.from(part).toString();
      return true;
    }),
  );
  try {
    const code = await runCli(args);
    return { code, ...printed };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}
