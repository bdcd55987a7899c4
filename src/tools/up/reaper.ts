/**
 * Ends the processes of a cluster when we are killed and cannot. A shell waits at a pipe whose other end closes with us, in
 * whichever way; it knows their groups, and costs next to nothing. Members survive SIGKILL as they survive a power cut.
 */
import { spawn } from "node:child_process";

/** Each line holds all groups that run then. */
const SCRIPT =
  'while read -r line; do groups=$line; done; for group in $groups; do kill -s KILL -- "-$group"; done';

export interface Keeper {
  /** @param groups Of processes, by the pid of their first. */
  watch(groups: readonly number[]): void;
  /** Everything has ended: it may go, too. */
  close(): void;
}

export function startKeeper(): Keeper {
  // Detached: what ends us by our group, or by our terminal, is to leave it alone.
  const shell = spawn("/bin/sh", ["-c", SCRIPT], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  // Without it all goes on as well, and nothing more can be done about it.
  for (const part of [shell, shell.stdin]) part.on("error", () => {});
  shell.unref();
  const watch = (groups: readonly number[]): void => void shell.stdin.write(`${groups.join(" ")}\n`);
  return {
    watch,
    close() {
      watch([]);
      shell.stdin.end();
    },
  };
}
