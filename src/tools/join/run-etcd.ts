/** Runs etcd so that a service manager sees its readiness, signals and exit code, with a short task beside it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { constants as system } from "node:os";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import { requireProgram } from "#lib/files/find-program.ts";
import type { Launch } from "./etcd-command.ts";

/** Marks the side process. Its value is etcd's process ID, a space, and a secret for the task. */
const SIDE_VARIABLE = "_QUORATE_JOIN_SIDE";
const SHELL = "/bin/sh";
const PARENT_POLL_MS = 200;
const FORWARDED = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;

export type SideTask = (secret: string, etcdEnded: AbortSignal) => Promise<void>;

/** Searches PATH, which `execve` does not. @throws EnvironmentError program_missing */
export const findEtcd = (name: string): string => requireProgram(name, "give its full path after --");

/** Replaces this process with etcd where that is possible. @returns etcd's exit code otherwise. */
export async function runEtcd(
  program: string,
  launch: Launch,
  task?: SideTask,
  secret = "",
): Promise<number> {
  if (task === undefined && process.execve !== undefined)
    return process.execve(program, launch.argv, launch.environment);
  // As process 1 of a container, etcd would inherit the side process and never reap it.
  if (process.execve === undefined || process.pid === 1 || !existsSync(SHELL))
    return runAsChild(program, launch, task, secret);
  // The shell exits at once, so init adopts and reaps the side process. That process repeats our command line.
  const own = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const env = { ...process.env, [SIDE_VARIABLE]: `${process.pid} ${secret}` };
  await once(
    spawn(SHELL, ["-c", '"$@" &', "sh", ...own], { env, stdio: ["ignore", "ignore", "inherit"] }),
    "exit",
  );
  return process.execve(program, launch.argv, launch.environment);
}

/** @returns false unless this is the side process that `runEtcd` started. */
export async function runIfSideProcess(task: SideTask): Promise<boolean> {
  const [pid, secret] = process.env[SIDE_VARIABLE]?.split(" ") ?? [];
  if (secret === undefined) return false;
  const ended = new AbortController();
  const timer = setInterval(() => {
    try {
      process.kill(Number(pid), 0);
    } catch {
      ended.abort();
    }
  }, PARENT_POLL_MS);
  await task(secret, ended.signal).finally(() => clearInterval(timer));
  return true;
}

async function runAsChild(
  program: string,
  { argv, environment }: Launch,
  task: SideTask | undefined,
  secret: string,
): Promise<number> {
  const child = spawn(program, argv.slice(1), { env: environment, stdio: "inherit" });
  for (const signal of FORWARDED) process.on(signal, () => child.kill(signal));
  const ended = new AbortController();
  const beside = task?.(secret, ended.signal);
  try {
    await once(child, "exit");
  } catch (cause) {
    throw new EnvironmentError("program_missing", `cannot run ${program}: ${messageOf(cause)}`, { cause });
  } finally {
    ended.abort();
    await beside;
  }
  const { exitCode, signalCode } = child;
  // etcd ends a clean shutdown by raising the signal again. As process 1, it would have exited with 0.
  if (signalCode === "SIGTERM" || signalCode === "SIGINT") return 0;
  return signalCode === null ? (exitCode ?? 1) : 128 + system.signals[signalCode];
}
