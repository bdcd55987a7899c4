/** A few lines at the end of a terminal that are written anew as they change; what happens scrolls by above them. */

export interface LiveStream {
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
}

export interface LiveLines {
  /** False where nothing can be rewritten (a pipe, a journal): then only notes are written. */
  readonly isLive: boolean;
  /** What stays. */
  note(line: string): void;
  /** What is so until the next call. */
  show(lines: readonly string[]): void;
}

const [COLUMNS, ROWS] = [80, 24];

export function createLiveLines(stream: LiveStream): LiveLines {
  const isLive = stream.isTTY === true;
  let shown: readonly string[] = [];
  let drawn = 0;
  const erase = (): string => {
    const up = drawn === 0 ? "" : `\u001b[${drawn}A`;
    return `\r${up}\u001b[J`;
  };
  // A terminal that does not know its size says 0. A line that wraps, or one that has left the screen, could not be rewritten.
  const draw = (): string => {
    const fitting = shown.slice(0, (stream.rows || ROWS) - 1);
    drawn = fitting.length;
    return fitting.map((line) => `${line.slice(0, (stream.columns || COLUMNS) - 1)}\n`).join("");
  };
  return {
    isLive,
    note(line) {
      stream.write(isLive ? `${erase()}${line}\n${draw()}` : `${line}\n`);
    },
    show(lines) {
      if (!isLive || lines.join("\n") === shown.join("\n")) return;
      shown = lines;
      stream.write(`${erase()}${draw()}`);
    },
  };
}
