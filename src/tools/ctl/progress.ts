/** A progress line for long operations, shown only on a terminal. */
import { ProgressLine } from "#lib/terminal/progress-line.ts";

const SILENT = new ProgressLine({ write: () => {} }, () => 0);

/** Starts a line on standard error. The caller must end it. */
export function startProgress(text: string): ProgressLine {
  if (!process.stderr.isTTY) return SILENT;
  const line = new ProgressLine(process.stderr, () => performance.now());
  line.show(text);
  return line;
}

/** Shows the line until the work is done. */
export async function withProgress<T>(text: string, work: Promise<T>): Promise<T> {
  const line = startProgress(text);
  try {
    return await work;
  } finally {
    line.end();
  }
}
