/** Reconstructs a terminal's contents from the output of `src/lib/terminal/live-lines.ts`. */

const ERASE = "\u001b[J";

/**
 * Returns the lines on the screen. Each update in the output moves the cursor up by some lines and erases from there.
 */
export function renderScreen(written: string): readonly string[] {
  const lines: string[] = [];
  for (const piece of written.replaceAll("\r\n", "\n").split("\r").slice(1)) {
    const [before = "", text = ""] = piece.split(ERASE);
    const up = /\[(\d+)A/.exec(before)?.[1];
    if (up !== undefined) lines.splice(lines.length - Number(up));
    lines.push(...text.split("\n").slice(0, -1));
  }
  return lines;
}
