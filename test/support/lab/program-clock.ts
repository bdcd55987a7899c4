/** Lets a test decide when a token or a certificate expires in another process, however slow the machine is. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Lab } from "./lab.ts";

/**
 * The value of `Date.now()` in the Node programs that are started with `env`. It stands still until the test moves it.
 * Their timers keep running, but a sleep from `node:timers/promises` lasts a second at most, so that a loop that sleeps
 * until a date notices the move. Let tokens live for seconds, because the service distrusts a jump of over a minute.
 */
export class ProgramClock {
  readonly env: Readonly<Record<string, string>>;
  readonly #file: string;
  #nowMs = Date.now();

  constructor(lab: Lab) {
    this.#file = join(lab.dir, "clock.txt");
    this.set(this.#nowMs);
    const preload = join(lab.dir, "clock.mjs");
    writeFileSync(
      preload,
      `import { readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
const sleep = timers.setTimeout;
timers.setTimeout = (ms, ...rest) => sleep(Math.min(ms, 1000), ...rest);
syncBuiltinESMExports();
Date.now = () => Number(readFileSync(${JSON.stringify(this.#file)}, "utf8"));\n`,
    );
    this.env = { NODE_OPTIONS: `--import=${pathToFileURL(preload).href}` };
  }

  /** @param nowMs Milliseconds since 1970. */
  set(nowMs: number): void {
    this.#nowMs = nowMs;
    // Replace the file in one step, because a program may read it at any time.
    writeFileSync(`${this.#file}.new`, String(nowMs));
    renameSync(`${this.#file}.new`, this.#file);
  }

  advance(ms: number): void {
    this.set(this.#nowMs + ms);
  }
}
