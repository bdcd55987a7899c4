/** Finds the one line in a member's output that says why it has exited. Pure. */
import { hideSecrets } from "#lib/hide-secrets.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";

export const NO_ERROR = "it has printed no error; see its --log-outputs";

const ERROR_CHARACTERS_MAX = 600;
/** A warning that is followed by more lines than this was not the reason for the exit. */
const RECENT_LINES = 20;

/** A line with which the program ends. */
const FATAL = new RegExp(
  [
    // The formats of etcd and the node: JSON, console, that of etcd 3.4, and the node's format for terminals.
    /^\{"level":"(?:fatal|panic)"/,
    /^\S+\t(?:fatal|panic)\t/,
    /^\S+ \S+ C \| /,
    /^\S+ (?:FATAL|PANIC) /,
    // Go's parser of flags, and a crash of Go or Node.js. Usage or a stack trace follows.
    /^(?:flag provided but|flag needs an|bad flag syntax|invalid (?:boolean )?value) /,
    /^(?:panic|fatal error|FATAL ERROR|\w*Error(?: \[\w+\])?): /,
  ]
    .map(({ source }) => source)
    .join("|"),
);
/** A line that never explains an exit, such as one below the level of warnings, or an indented one. */
const ROUTINE =
  /^\{"level":"(?:debug|info)"|^\S+\t(?:debug|info)\t|^\S+ \S+ [DIN] \| |^raft\S+ \S+ INFO: |^\s|^$/;
/** The time, the level and the source, in each format but JSON. */
const PREFIX = /^\S+\t\w+\t\S+\t|^\S+ \S+ [A-Z] \| (?:[\w/.]+: )?|^\d\d:\d\d:\d\d [A-Z]+ /;
/** etcd ends almost every failed start with these words, even if it does not use discovery. */
const MISLEADING = /^discovery failed: /;

/** Reads the output line by line, because the stack traces after a crash can be longer than any buffer. */
export class ExitErrorFinder {
  #fatal: string | undefined;
  #last: string | undefined;
  #linesSinceLast = 0;

  add(line: string): void {
    // Keep the first fatal line. etcd logs a panic with its cause, and Go then repeats it without.
    if (this.#fatal === undefined && FATAL.test(line)) this.#fatal = line;
    const isRoutine = ROUTINE.test(line);
    if (!isRoutine) this.#last = line;
    this.#linesSinceLast = isRoutine ? this.#linesSinceLast + 1 : 0;
  }

  /**
   * Returns the error as one printable line without secrets, or undefined if the output has none.
   * @param isKilled Whether a signal has ended the program. An ordinary warning then has nothing to do with the exit.
   */
  find(isKilled = false): string | undefined {
    const isLastRelevant = !isKilled && this.#linesSinceLast <= RECENT_LINES;
    const line = this.#fatal ?? (isLastRelevant ? this.#last : undefined);
    if (line === undefined) return undefined;
    const text = extractMessage(line).replace(MISLEADING, "").replace(/\.$/, "");
    return toPrintable(truncate(hideSecrets(text), ERROR_CHARACTERS_MAX));
  }
}

/** Returns the message and the error. It drops all other fields, which may hold a client's keys and values. */
function extractMessage(line: string): string {
  const [text = "", consoleFields = ""] = line.replace(PREFIX, "").split("\t");
  const { msg = text, error } = parseJsonObject(text) ?? parseJsonObject(consoleFields) ?? {};
  return typeof error === "string" ? `${String(msg)}: ${error}` : String(msg);
}
