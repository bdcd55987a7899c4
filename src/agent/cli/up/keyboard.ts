/** Reads single keys from the terminal, and keeps Ctrl-C, Ctrl-\ and Ctrl-Z working. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { isatty } from "node:tty";

/** In raw mode, the terminal sends these characters instead of the signals. */
const SIGNALS = new Map<string, NodeJS.Signals>([
  ["\u0003", "SIGINT"],
  ["\u001c", "SIGQUIT"],
  ["\u001a", "SIGTSTP"],
]);

export class Keyboard {
  readonly #onKey: (key: string) => void;
  #isListening = false;

  constructor(onKey: (key: string) => void) {
    this.#onKey = onKey;
  }

  /**
   * Starts reading keys if this process is in the terminal's foreground, and returns whether keys are being read. A
   * background job that tried would be stopped. Call this regularly, because a job is not told when it comes to the
   * foreground.
   */
  listen(): boolean {
    if (!this.#isListening && isatty(0) && isForeground()) {
      process.stdin.on("error", ignoreHangUp).on("data", this.#read).setRawMode(true).resume();
      this.#isListening = true;
    }
    return this.#isListening;
  }

  release(): void {
    if (!this.#isListening) return;
    this.#isListening = false;
    process.stdin.setRawMode(false).pause().off("data", this.#read).off("error", ignoreHangUp);
  }

  readonly #read = (chunk: Buffer): void => {
    const text = chunk.toString();
    for (const [character, signal] of SIGNALS) {
      if (!text.includes(character)) continue;
      this.release();
      // Like the terminal, signal the whole job, which may include npm.
      process.kill(0, signal);
      return;
    }
    // Ignore pasted text and the escape sequences of function keys, which arrive as several characters at once.
    if (text.length === 1) this.#onKey(text);
  };
}

/** Ignores the error from a closed terminal, because the terminal also sends SIGHUP, which ends the process. */
function ignoreHangUp(): void {}

function isForeground(): boolean {
  try {
    if (process.platform !== "linux")
      return execFileSync("/bin/ps", ["-o", "stat=", "-p", String(process.pid)]).includes("+");
    // Source: proc_pid_stat(5).
    const stat = readFileSync("/proc/self/stat", "utf8");
    const [, , ownGroup, , , foregroundGroup] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return ownGroup === foregroundGroup;
  } catch {
    return false;
  }
}
