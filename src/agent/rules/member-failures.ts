/**
 * Counts a member's failed starts and crashes, finds the line of its output that explains the last one, and chooses the pause
 * before the next. Pure.
 */

import { DISK_FULL } from "#discovery-api/health/check-availability.ts";
import { RESTART_MACHINE } from "#discovery-api/health/finding.ts";
import { CRASHES } from "#discovery-api/health/thresholds.ts";
import { PATCH_FIRST } from "#etcd-core/cluster/check-version.ts";
import type { Problem } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import type { MemberCrashes, MemberExit, MemberFailure } from "./machine-status.ts";

/** The first restart comes at once. The limit is low, because a repaired cluster stays down for the rest of the pause. */
const BACKOFF = { minMs: 1000, maxMs: 15_000 };
/**
 * The pauses start over after a run of this length. It is not enough that the member has served, because one that
 * crashes a second later would then cause one election after another.
 */
const STABLE_MS = 60_000;
/** Higher exit codes stand for signals. */
const SIGNAL_CODES = 128;

const RESTART = `the agent keeps trying, but a corrected setting or file needs \`${RESTART_MACHINE}\``;
const ADVICE: readonly (readonly [error: RegExp, advice: string])[] = [
  [DISK_FULL, "free some space on that disk, but delete nothing in the data directory's `member` folder"],
  [/address already in use|the port is in use/, "stop the program that `ss -ltnp` shows on that port"],
  [/too many learner members/, `install etcd 3.5 on this machine again; ${PATCH_FIRST}`],
  [/the watchdog killed it/, "look for a disk that hangs, CPU overload or a suspended process"],
  [/killed by SIGKILL/, "see `journalctl -k` on that machine for a lack of memory"],
];

export class MemberFailures {
  /** Called after each failure, and with undefined once the member serves again. */
  onChange: (failure: MemberFailure | undefined) => void = () => undefined;
  readonly #now: () => number;
  #last: (Omit<MemberFailure, "forMs"> & { readonly sinceMs: number }) | undefined;
  #unstableRuns = 0;
  #hasServed = false;
  #crashCount = 0;
  /** The times of the last few crashes. */
  #crashedAtMs: readonly number[] = [];

  /** @param now Monotonic milliseconds. */
  constructor(now: () => number) {
    this.#now = now;
  }

  get current(): MemberFailure | undefined {
    if (this.#last === undefined) return undefined;
    const { sinceMs, ...failure } = this.#last;
    return { ...failure, forMs: Math.round(this.#now() - sinceMs) };
  }

  get crashes(): MemberCrashes {
    const recent = this.#crashedAtMs.filter((atMs) => this.#now() - atMs < CRASHES.minutes * 60_000);
    return { count: this.#crashCount, areFrequent: recent.length >= CRASHES.min };
  }

  /** Records a failure, and returns how many milliseconds to pause before the next start. */
  record({ problem, advice, exitCode, ranMs = 0 }: FailedStart): number {
    if (this.#hasServed && exitCode !== undefined) {
      this.#crashCount += 1;
      this.#crashedAtMs = [...this.#crashedAtMs, this.#now()].slice(-CRASHES.min);
    }
    this.#hasServed = false;
    const { attempts = 0, sinceMs = this.#now() } = this.#last ?? {};
    const cure = advice ?? ADVICE.find(([error]) => error.test(problem))?.[1];
    const fullAdvice = `${cure ?? "correct the cause, which that machine's log shows in full"}; ${RESTART}`;
    this.#last = { problem, advice: fullAdvice, exitCode, attempts: attempts + 1, sinceMs };
    this.onChange(this.current);
    if (ranMs >= STABLE_MS) this.#unstableRuns = 0;
    return computeBackoffMs(this.#unstableRuns++, BACKOFF);
  }

  noteServing(): void {
    this.#hasServed = true;
    this.#endFailure();
  }

  /** Forgets the failures and the recent crashes, because the next member may have other data or another program. */
  clear(): void {
    this.#hasServed = false;
    this.#crashedAtMs = [];
    this.#endFailure();
  }

  #endFailure(): void {
    if (this.#last === undefined) return;
    this.#last = undefined;
    this.onChange(undefined);
  }
}

/** Why the member has exited or may not start. Only a member that was started has the optional fields. */
export interface FailedStart extends Problem {
  readonly exitCode?: number;
  readonly ranMs?: number;
}

/** Whether the member has failed by itself. A signal or a clean exit says nothing about its data. */
export function isCrash({ code }: MemberExit): boolean {
  return code !== 0 && code <= SIGNAL_CODES;
}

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
  const { msg = text, panic, error = panic } = parseJsonObject(text) ?? parseJsonObject(consoleFields) ?? {};
  return typeof error === "string" ? `${String(msg)}: ${error}` : String(msg);
}
