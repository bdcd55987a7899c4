/** Starts the processes of a run, reads their CPU time and stops them however the run ends. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { accessSync, constants, globSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { delimiter, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { EnvironmentError } from "#lib/errors.ts";

/** How long a server may take from its start to its first response, even while busy loops compete for the CPU. */
const READY_TIMEOUT_MS = 90_000;
const READY_POLL_MS = 20;
/** How long a server may take to end on SIGTERM before it is killed. */
const STOP_TIMEOUT_MS = 5000;
/** The number of trailing output characters to show if a server dies. */
const OUTPUT_KEPT = 4000;
/** The unit of /proc/PID/stat, which Linux fixes at 100 for user space. */
const TICKS_PER_SECOND = 100;

/** With pinning, `server` and `load` each get one core. `any` may use all cores. */
export type Cores = "server" | "load" | "any";

export interface Running {
  readonly pid: number;
  /** Sends SIGTERM, then SIGKILL after a timeout. Resolves when the process has exited. */
  readonly stop: () => Promise<void>;
}

/** Debian installs servers in sbin folders, which PATH may lack. */
const SEARCH = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin", "/usr/local/sbin", "/sbin"];

/** Returns the path of an installed program. A name that contains a slash is treated as a path. */
export function findProgram(name: string): string | undefined {
  const files = name.includes("/") ? [name] : SEARCH.map((folder) => join(folder, name));
  return files.find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/** Returns a program's output, or an empty string if it cannot be run. */
export function captureOutput(program: string, args: readonly string[]): string {
  const path = findProgram(program);
  if (path === undefined) return "";
  const done = spawnSync(path, args, { encoding: "utf8" });
  return `${done.stdout ?? ""}${done.stderr ?? ""}`.trim();
}

export class Processes {
  readonly #pinned: boolean;
  readonly #taskset = findProgram("taskset");
  readonly #live = new Map<number, { readonly child: ChildProcess; readonly exited: Promise<unknown> }>();

  /** @param pinned Whether to run servers on core 1 and load generators on core 0. This requires taskset. */
  constructor(pinned: boolean) {
    this.#pinned = pinned && this.#taskset !== undefined;
    // This also covers uncaught errors. A stray server would distort the next measurement.
    process.on("exit", () => this.#killAll());
  }

  get pinned(): boolean {
    return this.#pinned;
  }

  #buildCommand(cores: Cores, program: string, args: readonly string[]): [string, string[]] {
    const path = findProgram(program);
    if (path === undefined) throw new EnvironmentError("program_missing", `${program} is not installed`);
    if (!this.#pinned || this.#taskset === undefined || cores === "any") return [path, [...args]];
    return [this.#taskset, ["-c", cores === "server" ? "1" : "0", path, ...args]];
  }

  /**
   * Starts a server and polls until `ready` returns true.
   * @throws EnvironmentError with the server's last output if it exits or times out.
   */
  async start(
    cores: Cores,
    program: string,
    args: readonly string[],
    ready: () => Promise<boolean>,
    environment: Readonly<Record<string, string>> = {},
  ): Promise<Running> {
    const [command, argv] = this.#buildCommand(cores, program, args);
    const child = spawn(command, argv, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...environment },
    });
    const { pid } = child;
    if (pid === undefined) throw new EnvironmentError("benchmark_failed", `${command} cannot be started`);
    let output = "";
    const keep = (chunk: Buffer): void => {
      output = (output + chunk.toString("utf8")).slice(-OUTPUT_KEPT);
    };
    child.stdout.on("data", keep);
    child.stderr.on("data", keep);
    const exited = once(child, "exit");
    this.#live.set(pid, { child, exited });
    const deadline = Date.now() + READY_TIMEOUT_MS;
    let lastFailure = "it was not ready";
    const noteFailure = (error: unknown): false => {
      lastFailure = String(error);
      return false;
    };
    while (!(await ready().catch(noteFailure))) {
      const dead = child.exitCode !== null || child.signalCode !== null;
      if (dead || Date.now() > deadline) {
        await this.#stop(pid);
        const what = dead
          ? `ended (${child.signalCode ?? child.exitCode})`
          : `did not start within ${READY_TIMEOUT_MS / 1000} s (${lastFailure})`;
        throw new EnvironmentError("benchmark_failed", `${program} ${what}:\n${output.trim()}`);
      }
      await delay(READY_POLL_MS);
    }
    return { pid, stop: () => this.#stop(pid) };
  }

  /** Runs a load generator to completion and returns its stdout and stderr. */
  async run(cores: Cores, program: string, args: readonly string[]): Promise<string> {
    const [command, argv] = this.#buildCommand(cores, program, args);
    const child = spawn(command, argv, { stdio: ["ignore", "pipe", "pipe"] });
    const exited = once(child, "close");
    if (child.pid !== undefined) this.#live.set(child.pid, { child, exited });
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString("utf8")));
    child.stderr.on("data", (chunk: Buffer) => (output += chunk.toString("utf8")));
    const [code] = (await exited) as [number | null];
    if (child.pid !== undefined) this.#live.delete(child.pid);
    if (code !== 0) throw new EnvironmentError("benchmark_failed", `${program} failed (${code}):\n${output}`);
    return output;
  }

  async #stop(pid: number): Promise<void> {
    const entry = this.#live.get(pid);
    if (entry === undefined) return;
    const { child, exited } = entry;
    if (child.exitCode === null && child.signalCode === null) {
      child.kill("SIGTERM");
      const killTimer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
      await exited;
      clearTimeout(killTimer);
    }
    this.#live.delete(pid);
  }

  async stopAll(): Promise<void> {
    await Promise.all([...this.#live.keys()].map((pid) => this.#stop(pid)));
  }

  #killAll(): void {
    for (const { child } of this.#live.values()) child.kill("SIGKILL");
  }
}

/** Returns the user and system CPU seconds that these processes have used so far (proc(5), fields 14 and 15). */
export function readCpuSeconds(pids: readonly number[]): number {
  const ticks = pids.map((pid) => {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The second field is the program's name in parentheses and may hold spaces.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return Number(fields[11]) + Number(fields[12]);
  });
  return ticks.reduce((sum, value) => sum + value, 0) / TICKS_PER_SECOND;
}

/** Returns a function that gives the CPU milliseconds that these processes have used since this call. */
export function startCpuClock(pids: readonly number[]): () => number {
  const secondsBefore = readCpuSeconds(pids);
  const threadsBefore = readThreadMs(pids);
  return () => readCpuMs(pids, secondsBefore, threadsBefore);
}

/**
 * Like `readCpuSeconds`, but exact enough for short work. The threads' own clocks are exact, but they vanish with a
 * thread. The process's clock includes such threads, but has steps of 10 ms.
 */
export function readCpuMs(
  pids: readonly number[],
  secondsBefore = 0,
  threadsBefore = new Map<string, number>(),
): number {
  const coarseMs = (readCpuSeconds(pids) - secondsBefore) * 1000;
  let exactMs = 0;
  for (const [thread, ms] of readThreadMs(pids)) exactMs += ms - (threadsBefore.get(thread) ?? 0);
  // User time and system time can each be one step ahead.
  const errorMs = (2 * pids.length * 1000) / TICKS_PER_SECOND;
  return exactMs === 0 || coarseMs > exactMs + errorMs ? coarseMs : exactMs;
}

function readThreadMs(pids: readonly number[]): Map<string, number> {
  const entries = pids.flatMap((pid) => readThreadFiles(pid, "schedstat"));
  return new Map(entries.map(([path, text]) => [path, Number.parseInt(text, 10) / 1e6]));
}

/** Returns the children of a process, their children, and so on. */
export function listDescendants(pid: number): number[] {
  const children = readThreadFiles(pid, "children").flatMap(([, text]) => text.match(/\d+/g) ?? []);
  return children.map(Number).flatMap((child) => [child, ...listDescendants(child)]);
}

function readThreadFiles(pid: number, name: string): (readonly [path: string, text: string])[] {
  return globSync(`/proc/${pid}/task/*/${name}`).flatMap((path) => {
    try {
      return [[path, readFileSync(path, "utf8")] as const];
    } catch {
      // The thread has just ended.
      return [];
    }
  });
}

/** Ends a server whose data is no longer needed. On SIGTERM, a leader would first wait for a successor. */
export async function kill({ pid, stop }: Running): Promise<void> {
  process.kill(pid, "SIGKILL");
  await stop();
}

/** Returns how much a process has sent to storage so far (proc(5)). */
export function readWrittenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** Below the ephemeral ports, so that no outgoing connection takes one between its choice and its use. */
const PORTS = { first: 20_000, count: 2000 };
let portsTried = 0;

/** Finds a loopback port that is currently free for both TCP and UDP, and that was not returned recently. */
export async function findFreePort(): Promise<number> {
  for (;;) {
    const port = PORTS.first + (portsTried++ % PORTS.count);
    const tcp = createServer().listen(port, "127.0.0.1");
    const udp = createSocket("udp4").bind(port, "127.0.0.1");
    const results = await Promise.allSettled([once(tcp, "listening"), once(udp, "listening")]);
    await Promise.all([once(tcp.close(), "close"), once(udp.close(), "close")]);
    if (results.every(({ status }) => status === "fulfilled")) return port;
  }
}
