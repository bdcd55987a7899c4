/**
 * Lets a server keep running if its log is closed or on a full disk. Lines are lost until the log can be written again.
 */
export function ignoreOutputErrors(): void {
  for (const stream of [process.stdout, process.stderr]) stream.off("error", ignore).on("error", ignore);
}

function ignore(): void {}
