/** Runs a script's `main` and sets the exit code. A usage error prints one line and exits with 2. */
import { UsageError } from "#lib/errors.ts";

/**
 * Calls `main` with the command line's arguments.
 * @param name The prefix of error messages.
 */
export async function runMain(
  name: string,
  main: (argv: readonly string[]) => number | Promise<number>,
): Promise<void> {
  try {
    process.exitCode = await main(process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${name}: ${error.message}\n`);
    process.exitCode = 2;
  }
}
