/** Runs etcd so that a service manager sees its readiness, signals and exit code, with a task beside it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { constants as system } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { pipedSecrets } from "#client/signed/secret-from.ts";
import { codeOf, EnvironmentError, messageOf } from "#lib/errors.ts";
import { requireProgram } from "#lib/files/find-program.ts";
import { hideArguments } from "#lib/hide-secrets.ts";
import type { Launch } from "./etcd-command.ts";

/** Marks the side process, and holds a `Side` as JSON. Unlike a command line, other users cannot read it. */
const SIDE_VARIABLE = "_QUORATE_JOIN_SIDE";
/** The side process is idle for years, so it needs no room for garbage. */
const SIDE_NODE_FLAGS = ["--max-semi-space-size=1"];
const SHELL = "/bin/sh";
const PARENT_POLL_MS = 250;
/** A service manager gets this long to start the command again, before the side process does so itself. */
const MANAGER_MS = 10_000;
const FORWARDED = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;

interface Side {
  /** etcd's process ID. */
  readonly pid: number;
  /** The arguments of `quorate join`. */
  readonly argv: readonly string[];
  readonly piped: readonly (readonly [string, string])[];
}

/** Never rejects. Resolves to a `Relaunch` if etcd must stop for a recovery, and otherwise when etcd has ended. */
export type SideTask = (etcdEnded: AbortSignal) => Promise<Relaunch | undefined>;

export interface Relaunch {
  /** Turns false once another process has begun to start this member. */
  readonly isDue: () => boolean;
}

/** Instead of an exit code: `quorate join` must begin again in this process. */
export const START_AGAIN = -1;

/** Searches PATH, which `execve` does not. @throws EnvironmentError program_missing */
export const findEtcd = (name: string): string => requireProgram(name, "give its full path after --");

/** Replaces this process with etcd where that is possible. @returns etcd's exit code otherwise. */
export async function runEtcd(program: string, launch: Launch, task?: SideTask): Promise<number> {
  if (task === undefined && process.execve !== undefined)
    return process.execve(program, launch.argv, launch.environment);
  // As process 1 of a container, etcd would inherit the side process and never reap it.
  if (process.execve === undefined || process.pid === 1 || !existsSync(SHELL))
    return runAsChild(program, launch, task);
  // The shell exits at once, so init adopts and reaps the side process. Its arguments only identify it in `ps`.
  const [, main = "", command = "", ...argv] = process.argv;
  const own = [
    process.execPath,
    ...process.execArgv,
    ...SIDE_NODE_FLAGS,
    main,
    command,
    ...hideArguments(argv),
  ];
  const side: Side = { pid: process.pid, argv, piped: [...pipedSecrets] };
  const env = { ...process.env, [SIDE_VARIABLE]: JSON.stringify(side) };
  await once(
    spawn(SHELL, ["-c", '"$@" &', "sh", ...own], { env, stdio: ["ignore", "ignore", "inherit"] }),
    "exit",
  );
  return process.execve(program, launch.argv, launch.environment);
}

/** @returns undefined unless this is the side process that `runEtcd` started. */
export function sideProcess(): Side | undefined {
  const text = process.env[SIDE_VARIABLE];
  return text === undefined ? undefined : (JSON.parse(text) as Side);
}

/** Runs the task, and exits as soon as etcd has. The task keeps nothing that an exit could lose. */
export async function runSideProcess({ pid, argv, piped }: Side, task: SideTask): Promise<number> {
  for (const [path, text] of piped) pipedSecrets.set(path, text);
  const timer = setInterval(() => isRunning(pid) || process.exit(0), PARENT_POLL_MS);
  const restart = await task(new AbortController().signal);
  clearInterval(timer);
  if (restart === undefined || !isRunning(pid)) return 0;
  // After SIGTERM, a service manager would assume that etcd is meant to stay down.
  process.kill(pid, "SIGKILL");
  for (let waitedMs = 0; waitedMs < MANAGER_MS || isRunning(pid); waitedMs += PARENT_POLL_MS) {
    await sleep(PARENT_POLL_MS);
    if (!restart.isDue()) return 0;
  }
  delete process.env[SIDE_VARIABLE];
  process.argv = [...process.argv.slice(0, 3), ...argv];
  return START_AGAIN;
}

/** A zombie counts as ended, because its parent may wait for the end of the log, which the side process holds open. */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return !/\) Z [^)]*$/.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch (error) {
    return codeOf(error) !== "ESRCH";
  }
}

async function runAsChild(
  program: string,
  { argv, environment }: Launch,
  task: SideTask | undefined,
): Promise<number> {
  const child = spawn(program, argv.slice(1), { env: environment, stdio: "inherit" });
  let isStopping = false;
  const forward = (signal: NodeJS.Signals): void => {
    isStopping = true;
    child.kill(signal);
  };
  for (const signal of FORWARDED) process.on(signal, forward);
  const ended = new AbortController();
  const beside = task?.(ended.signal).then((restart) => restart !== undefined && child.kill("SIGKILL"));
  try {
    await once(child, "exit");
  } catch (cause) {
    throw new EnvironmentError("program_missing", `cannot run ${program}: ${messageOf(cause)}`, { cause });
  } finally {
    ended.abort();
    await beside;
  }
  for (const signal of FORWARDED) process.off(signal, forward);
  if ((await beside) === true && !isStopping) return START_AGAIN;
  const { exitCode, signalCode } = child;
  // etcd ends a clean shutdown by raising the signal again. As process 1, it would have exited with 0.
  if (signalCode === "SIGTERM" || signalCode === "SIGINT") return 0;
  return signalCode === null ? (exitCode ?? 1) : 128 + system.signals[signalCode];
}
