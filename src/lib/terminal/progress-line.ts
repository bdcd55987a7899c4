/** Shows the progress of a wait. A terminal gets one line that is redrawn. A pipe or journal gets a line per change. */
import type { LiveLines } from "./live-lines.ts";
import { toPrintable } from "./printable.ts";

const TICK_MS = 1000;

export class ProgressLine {
  readonly #screen: LiveLines;
  readonly #timer: NodeJS.Timeout | undefined;
  #status = "";
  #since = 0;

  constructor(screen: LiveLines) {
    this.#screen = screen;
    this.#timer = screen.isLive ? setInterval(() => this.#draw(), TICK_MS) : undefined;
  }

  /** A terminal also shows the age of the status. */
  show(status: string): void {
    if (status === this.#status) return;
    this.#status = status;
    this.#since = performance.now();
    if (this.#screen.isLive) this.#draw();
    else this.note(status);
  }

  /** Prints a permanent line above the status. */
  note(text: string): void {
    this.#screen.note(`quorate: ${toPrintable(text)}`);
  }

  /** Erases the status, so that later output starts on an empty line. */
  end(): void {
    clearInterval(this.#timer);
    this.#screen.show([]);
  }

  #draw(): void {
    if (this.#status === "") return;
    const seconds = Math.floor((performance.now() - this.#since) / TICK_MS);
    this.#screen.show([`quorate: ${toPrintable(this.#status)}${seconds > 0 ? ` (${seconds}s)` : ""}`]);
  }
}
