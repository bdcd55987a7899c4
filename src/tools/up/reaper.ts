/**
 * Kills the cluster's processes if `quorate up` dies without stopping them. A shell reads their process groups from a pipe,
 * and kills them when the pipe closes. Members survive SIGKILL as they survive a power cut.
 */
import { spawn } from "node:child_process";

/** Each line lists all running groups, so only the last line matters. */
const SCRIPT =
  'while read -r line; do groups=$line; done; for group in $groups; do kill -s KILL -- "-$group"; done';

export class Reaper {
  /** The shell is detached, so that signals to our process group or terminal do not reach it. */
  readonly #shell = spawn("/bin/sh", ["-c", SCRIPT], { stdio: ["pipe", "ignore", "ignore"], detached: true });

  constructor() {
    // The cluster also works without a reaper.
    for (const part of [this.#shell, this.#shell.stdin]) part.on("error", () => {});
    this.#shell.unref();
  }

  watch(groups: readonly number[]): void {
    this.#shell.stdin.write(`${groups.join(" ")}\n`);
  }

  /** Lets the shell exit without killing anything. */
  close(): void {
    this.#shell.stdin.end("\n");
  }
}
