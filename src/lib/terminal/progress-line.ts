/** Shows the progress of a wait. A terminal gets one line that is redrawn. A pipe or journal gets a line per change. */
import { toPrintable } from "./printable.ts";

export interface TerminalStream {
  readonly isTTY?: boolean;
  /** A terminal that does not know its size reports 0. */
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
}

const ERASE_LINE = "\r\u001b[K";
const TICK_MS = 1000;
const COLUMNS = 80;

/** Cuts a line to the terminal's width, because a wrapped line cannot be redrawn. */
export function fitLine(line: string, { columns }: TerminalStream): string {
  return line.slice(0, (columns || COLUMNS) - 1);
}

export class ProgressLine {
  readonly #stream: TerminalStream;
  readonly #now: () => number;
  readonly #timer: NodeJS.Timeout | undefined;
  #status = "";
  #since = 0;

  /** @param now Returns monotonic milliseconds. A terminal shows the age of the status. */
  constructor(stream: TerminalStream, now: () => number) {
    this.#stream = stream;
    this.#now = now;
    this.#timer = stream.isTTY ? setInterval(() => this.#draw(), TICK_MS) : undefined;
  }

  show(status: string): void {
    if (status === this.#status) return;
    this.#status = status;
    this.#since = this.#now();
    if (this.#stream.isTTY) this.#draw();
    else this.note(status);
  }

  /** Prints a permanent line above the status. */
  note(text: string): void {
    this.#stream.write(`${this.#stream.isTTY ? ERASE_LINE : ""}quorate: ${toPrintable(text)}\n`);
    this.#draw();
  }

  /** Erases the status, so that later output starts on an empty line. */
  end(): void {
    clearInterval(this.#timer);
    if (this.#stream.isTTY && this.#status !== "") this.#stream.write(ERASE_LINE);
  }

  #draw(): void {
    if (!this.#stream.isTTY || this.#status === "") return;
    const seconds = Math.floor((this.#now() - this.#since) / TICK_MS);
    const line = `quorate: ${toPrintable(this.#status)}${seconds > 0 ? ` (${seconds}s)` : ""}`;
    this.#stream.write(ERASE_LINE + fitLine(line, this.#stream));
  }
}
