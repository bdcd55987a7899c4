/** Standard output: text whose bytes are kept as they came (`raw-text.ts`). */
import { rawOfText } from "../../lib/raw-text.ts";
import { ExitCode } from "./exit.ts";

/** What a shell says of a program that SIGPIPE has ended. */
const PIPE_CODE = 128 + 13;

/** Ends the process when it cannot be written to any more. */
export function endWithOutput(): void {
  process.stdout.once("error", (error: NodeJS.ErrnoException) => {
    // Whoever reads has enough: `| head`.
    if (error.code === "EPIPE") process.exit(PIPE_CODE);
    process.stderr.write(`Error: cannot write to standard output: ${error.message}\n`);
    process.exit(ExitCode.error);
  });
}

export function write(printed: string | Uint8Array): void {
  process.stdout.write(typeof printed === "string" ? rawOfText(printed) : printed);
}
