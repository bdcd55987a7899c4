/** Collects a command's output and the cores' log lines at or above a level. */
import type { RaftLogger } from "#raft/raft-logger.ts";

const LEVELS = ["DEBUG", "INFO", "WARN", "ERROR", "FATAL", "NONE"] as const;
type Level = (typeof LEVELS)[number];

export class Output {
  #text = "";
  #level: Level = "DEBUG";

  readonly logger: RaftLogger = {
    debug: (text) => this.#log("DEBUG", text),
    info: (text) => this.#log("INFO", text),
    warn: (text) => this.#log("WARN", text),
    error: (text) => this.#log("ERROR", text),
  };

  /** At level NONE, only errors are printed. */
  get isQuiet(): boolean {
    return this.#level === "NONE";
  }

  write(text: string): void {
    if (!this.isQuiet) this.#text += text;
  }

  line(text: string): void {
    this.write(`${text}\n`);
  }

  /** Returns the output since the last call. */
  take(): string {
    const text = this.#text;
    this.#text = "";
    return text;
  }

  /** Indents the output of `act` by two spaces. */
  indented(act: () => void): void {
    const before = this.#text;
    this.#text = "";
    try {
      act();
    } finally {
      const lines = this.#text.split("\n");
      if (lines.at(-1) === "") lines.pop();
      this.#text = before + lines.map((line) => `  ${line}\n`).join("");
    }
  }

  /** Sets the log level, and returns the previous one. */
  setLevel(name: string): string {
    const level = LEVELS.find((each) => each === name.toUpperCase());
    if (level === undefined) throw new Error(`log levels must be either of [${LEVELS.join(" ")}]`);
    const before = this.#level;
    this.#level = level;
    return before;
  }

  #log(level: Level, text: () => string): void {
    if (LEVELS.indexOf(this.#level) <= LEVELS.indexOf(level)) this.line(`${level} ${text()}`);
  }
}
