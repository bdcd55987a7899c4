/** A progress line for long operations, shown only on a terminal. */
import { openLiveLines } from "#lib/terminal/live-lines.ts";
import { ProgressLine } from "#lib/terminal/progress-line.ts";

const SILENT = new ProgressLine({ isLive: false, note() {}, show() {} });

/** Starts a line on standard error. The caller must end it. */
export async function startProgress(text: string): Promise<ProgressLine> {
  if (!process.stderr.isTTY) return SILENT;
  const line = new ProgressLine(await openLiveLines(process.stderr));
  line.show(text);
  return line;
}

/** Shows the line until the work is done. */
export async function withProgress<T>(text: string, work: () => Promise<T>): Promise<T> {
  const line = await startProgress(text);
  try {
    return await work();
  } finally {
    line.end();
  }
}
