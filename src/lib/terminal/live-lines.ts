/** A block of lines at the bottom of a terminal that is redrawn in place, while notes scroll by above it. */
import { fitLine, type TerminalStream } from "./progress-line.ts";

const ROWS = 24;

export class LiveLines {
  /** False for a pipe or journal, which gets only the notes. */
  readonly isLive: boolean;
  readonly #stream: TerminalStream;
  #lines: readonly string[] = [];
  #drawnRows = 0;

  constructor(stream: TerminalStream) {
    this.isLive = stream.isTTY === true;
    this.#stream = stream;
  }

  /** Prints a permanent line above the block. */
  note(line: string): void {
    if (this.isLive) this.#redraw(`${line}\n`);
    else this.#stream.write(`${line}\n`);
  }

  show(lines: readonly string[]): void {
    if (!this.isLive || lines.join("\n") === this.#lines.join("\n")) return;
    this.#lines = lines;
    this.#redraw("");
  }

  #redraw(above: string): void {
    const stream = this.#stream;
    const cursorUp = this.#drawnRows === 0 ? "" : `\u001b[${this.#drawnRows}A`;
    // A line that has scrolled off the screen cannot be redrawn.
    const rows = this.#lines.slice(0, (stream.rows || ROWS) - 1).map((line) => `${fitLine(line, stream)}\n`);
    this.#drawnRows = rows.length;
    stream.write(`\r${cursorUp}\u001b[J${above}${rows.join("")}`);
  }
}
