/** Reconstructs a terminal's contents from the output of `src/lib/terminal/live-lines.ts`. */

// oxlint-disable-next-line no-control-regex -- it splits the output at escape sequences
const PIECES = /\u001b\[[?\d;]*[a-zA-Z]|[^]/g;

/** Returns the lines on a screen of unlimited size. */
export function renderScreen(written: string): readonly string[] {
  const lines: string[] = [];
  let row = 0;
  let column = 0;
  for (const [piece] of written.matchAll(PIECES)) {
    const line = lines[row] ?? "";
    const command = piece.length > 1 ? piece.at(-1) : undefined;
    const count = Number(piece.slice(2, -1)) || 1;
    if (piece === "\n") row += 1;
    if (piece === "\n" || piece === "\r" || command === "G") column = 0;
    else if (command === "A") row = Math.max(0, row - count);
    else if (command === "K") lines[row] = count === 2 ? "" : line.slice(0, column);
    else if (command === undefined) {
      lines[row] = line.slice(0, column).padEnd(column) + piece + line.slice(column + 1);
      column += 1;
    }
  }
  return Array.from({ length: lines.findLastIndex(Boolean) + 1 }, (_, at) => lines[at] ?? "");
}
