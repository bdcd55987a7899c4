/** Writes to standard output and preserves bytes that are not UTF-8 (see `raw-text.ts`). */
import { rawOfText } from "#lib/bytes/raw-text.ts";
import { ExitCode } from "./exit.ts";

/** The exit code that a shell reports for a program killed by SIGPIPE. */
const PIPE_CODE = 128 + 13;

/** Ends the process when standard output becomes unwritable. */
export function exitOnOutputError(): void {
  process.stdout.once("error", (error: NodeJS.ErrnoException) => {
    // The reader has closed the pipe, as `| head` does.
    if (error.code === "EPIPE") process.exit(PIPE_CODE);
    process.stderr.write(`Error: cannot write to standard output: ${error.message}\n`);
    process.exit(ExitCode.error);
  });
}

export function write(printed: string | Uint8Array): void {
  process.stdout.write(typeof printed === "string" ? rawOfText(printed) : printed);
}
