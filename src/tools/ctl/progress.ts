/** A progress line for long operations, shown only on a terminal. */
import { ProgressLine } from "../../lib/progress-line.ts";

const SILENT = new ProgressLine({ write: () => {} }, () => 0);

export function progress(text: string): ProgressLine {
  if (!process.stderr.isTTY) return SILENT;
  const line = new ProgressLine(process.stderr, () => performance.now());
  line.show(text);
  return line;
}

/** Shows the line until the work is done. */
export async function withProgress<T>(text: string, work: Promise<T>): Promise<T> {
  const line = progress(text);
  try {
    return await work;
  } finally {
    line.end();
  }
}

const WIDTH = 30;

/** `[#####.....] 50%` */
export function bar(done: number, all: number): string {
  const part = all === 0 ? 1 : Math.min(1, done / all);
  const full = Math.round(part * WIDTH);
  return `[${"#".repeat(full)}${".".repeat(WIDTH - full)}] ${Math.floor(part * 100)}%`;
}
