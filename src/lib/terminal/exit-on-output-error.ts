/** Replaces the stack trace that Node prints when standard output becomes unwritable. */

/** The exit code that a shell reports for a program killed by SIGPIPE. */
const PIPE_CODE = 128 + 13;

/** Makes a failed write to standard output end the process. Calling it again changes nothing. */
export function exitOnOutputError(): void {
  process.stdout.off("error", exit).once("error", exit);
}

function exit(error: NodeJS.ErrnoException): void {
  // The reader has closed the pipe, as `| head` does.
  if (error.code === "EPIPE") process.exit(PIPE_CODE);
  process.stderr.write(`Error: cannot write to standard output: ${error.message}\n`);
  process.exit(1);
}
