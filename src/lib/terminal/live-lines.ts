/** A block of lines at the bottom of a terminal that is redrawn in place, while notes scroll by above it. */

export interface TerminalStream {
  readonly isTTY?: boolean;
  /** A terminal that does not know its size reports 0. */
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
}

export interface LiveLines {
  /** False for a pipe or journal, which gets only the notes. */
  readonly isLive: boolean;
  /** Prints a permanent line above the block. */
  note(line: string): void;
  show(lines: readonly string[]): void;
}

export async function openLiveLines(stream: TerminalStream): Promise<LiveLines> {
  if (stream.isTTY !== true) return { isLive: false, note: (line) => stream.write(`${line}\n`), show() {} };
  const { createLogUpdate } = await import("log-update");
  // The library draws nothing at a size of 0, but it has defaults for a missing size.
  const sized = {
    isTTY: true,
    write: (text: string) => stream.write(text),
    get columns() {
      return stream.columns || undefined;
    },
    get rows() {
      return stream.rows || undefined;
    },
  };
  // To hide the cursor, the library would install its own signal handlers.
  const update = createLogUpdate(sized as unknown as NodeJS.WritableStream, { showCursor: true });
  let shown = "";
  // The library would rewrite only the lines that changed, which garbles the block after Enter, or Ctrl-Z and `fg`.
  const redraw = (above: string): void => {
    update.clear();
    // `update.persist` would insert line breaks into a long command, which then could not be pasted.
    if (above !== "") stream.write(above);
    if (shown !== "") update(shown);
  };
  return {
    isLive: true,
    note: (line) => redraw(`${line}\n`),
    show(lines) {
      if (lines.join("\n") === shown) return;
      shown = lines.join("\n");
      redraw("");
    },
  };
}
