/** Measures an ordinary client during one attack after another. Consecutive attacks share their victim while it is unharmed. */
import { type ChildProcess, fork } from "node:child_process";
import { on } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { readCpuSeconds } from "#bench/processes.ts";
import { must } from "#lib/assert.ts";
import { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Attack } from "./attack.ts";
import type { AttackOrder, AttackResult } from "./attacker.ts";
import { ATTACKS } from "./attacks.ts";
import type { Flood } from "./floods/flood.ts";
import { FLOODS } from "./floods/floods.ts";
import { type RunningVictim, startVictim, type VictimKind, type VictimOptions } from "./victims.ts";

export interface Latency {
  readonly medianMs: number;
  readonly worstMs: number;
  /** The errors of the requests that failed. */
  readonly failures: readonly string[];
}

export interface Measurement extends AttackResult {
  readonly quiet: Latency;
  readonly attacked: Latency;
  readonly hadElection: boolean;
  /** The peak resident memory of the largest process during the attack; NaN if a process has ended. */
  readonly peakMegabytes: number;
}

interface Session extends RunningVictim {
  readonly kind: VictimKind;
  readonly lab: Lab;
  readonly quiet: Latency;
}

/** These rows flood another process, and so show how much of a delay comes from sharing the machine's cores. */
const CONTROLS = {
  "service control": { target: "filled-service" },
  "node control": { target: "filled-node" },
} as const;
const CONTROL_FLOOD = "service http GET /version";

const ALL: Readonly<Record<string, Pick<Attack | Flood, "target"> & Partial<Attack | Flood>>> = {
  ...ATTACKS,
  ...CONTROLS,
  ...FLOODS,
};

const PROBE_INTERVAL_MS = 17;
const PROBE_TIMEOUT_MS = 60_000;
const WARM_UP_ROUNDS = 50;
const QUIET_SECONDS_MAX = 10;
/**
 * A victim is replaced if an attack leaves it busy for longer than this, or using much more memory, because that would
 * distort the next row.
 */
const SETTLE_MS_MAX = 3000;
const REUSED_MEGABYTES_MAX = 350;
const SETTLE_STEP_MS = 100;
const IDLE_CPU_SHARE = 0.15;

const needsCopy = (name: string): boolean => ATTACKS[name]?.needsCopy === true;
const needsOwnVictim = (name: string): boolean => needsCopy(name) || FLOODS[name]?.needsOwnVictim === true;

/** The names of all attacks, in an order that needs few victims. */
export const ATTACK_NAMES: readonly string[] = [
  ...Map.groupBy(Object.keys(ALL), (name) => (needsOwnVictim(name) ? name : ALL[name]?.target)).values(),
].flat();

export class AttackRunner {
  readonly #options: VictimOptions;
  readonly #attacker: ChildProcess = fork(join(import.meta.dirname, "attacker.ts"), { execArgv: [] });
  readonly #replies = on(this.#attacker, "message", { close: ["exit"] });
  #session: Session | undefined;

  constructor(options: VictimOptions) {
    this.#options = options;
  }

  async measure(name: string, seconds: number): Promise<Measurement> {
    const { target } = must(ALL[name], () => `no attack is named ${name}`);
    if (this.#session?.kind !== target || needsOwnVictim(name)) await this.#dropVictim();
    this.#session ??= await this.#open(target, name, seconds);
    const session = this.#session;
    const bystander = new Lab();
    let isReusable = false;
    try {
      const isControl = name in CONTROLS;
      const { victim } = isControl ? await startVictim(bystander, "default-service", this.#options) : session;
      const run = await this.#attack(session, { name: isControl ? CONTROL_FLOOD : name, victim, seconds });
      const isUnharmed = !run.hadElection && run.peakMegabytes < REUSED_MEGABYTES_MAX;
      isReusable = isUnharmed && !needsOwnVictim(name) && (await waitUntilIdle(session.programs));
      return run;
    } finally {
      await bystander.close();
      if (!isReusable) await this.#dropVictim();
    }
  }

  /** Makes the next attack start a new victim, with a new quiet period. */
  async #dropVictim(): Promise<void> {
    await this.#session?.lab.close();
    this.#session = undefined;
  }

  async close(): Promise<void> {
    this.#attacker.kill("SIGKILL");
    await this.#dropVictim();
  }

  async #open(kind: VictimKind, name: string, seconds: number): Promise<Session> {
    const lab = new Lab();
    try {
      const running = await startVictim(lab, kind, { ...this.#options, needsCopy: needsCopy(name) });
      // Code that has not warmed up would make the quiet period look slow, and the attack harmless.
      // The limits of `--public` would reject that many requests.
      if (kind !== "service" && kind !== "filled-public") await warmUp(running.probe);
      const quietMs = Math.min(seconds, QUIET_SECONDS_MAX) * 1000;
      await measureLatency(running.probe, Promise.all([sleep(quietMs / 4), waitUntilIdle(running.programs)]));
      return { ...running, kind, lab, quiet: await measureLatency(running.probe, sleep(quietMs / 2)) };
    } catch (error) {
      await lab.close();
      throw error;
    }
  }

  async #attack({ programs, probe, term, quiet }: Session, order: AttackOrder): Promise<Measurement> {
    const termBefore = await term();
    // This resets the peak of the resident memory (proc(5)).
    for (const { pid } of programs) writeFileSync(`/proc/${pid}/clear_refs`, "5");
    this.#attacker.send(order);
    await this.#reply();
    const outcome = this.#reply();
    const attacked = await measureLatency(probe, outcome);
    const hadElection = (await term().catch(() => termBefore)) !== termBefore;
    const peakMegabytes = Math.max(...programs.map(readPeakMegabytes));
    return { ...((await outcome) as AttackResult), quiet, attacked, hadElection, peakMegabytes };
  }

  async #reply(): Promise<unknown> {
    const reply: IteratorResult<unknown[], unknown> = await this.#replies.next();
    if (reply.done === true) throw new Error("the attacker's process has ended; see its output above");
    return reply.value[0];
  }
}

async function warmUp(probe: Session["probe"]): Promise<void> {
  for (let round = 0; round < WARM_UP_ROUNDS; round++)
    await Promise.all([1, 2, 3].map(() => probe(AbortSignal.timeout(PROBE_TIMEOUT_MS))));
}

/** Probes on a fixed schedule. A client that waited for each response would record a long stall as one slow request. */
async function measureLatency(probe: Session["probe"], until: Promise<unknown>): Promise<Latency> {
  const failures: string[] = [];
  const time = async (): Promise<number> => {
    const start = performance.now();
    await probe(AbortSignal.timeout(PROBE_TIMEOUT_MS)).catch((error: unknown) =>
      failures.push(String(error)),
    );
    return performance.now() - start;
  };
  const probes = [time()];
  const timer = setInterval(() => probes.push(time()), PROBE_INTERVAL_MS);
  await until.finally(() => clearInterval(timer));
  const times = (await Promise.all(probes)).toSorted((a, b) => a - b);
  return { medianMs: times[times.length >> 1] ?? 0, worstMs: times.at(-1) ?? 0, failures };
}

/** Waits for the programs to become idle, and returns whether they did so in time. */
async function waitUntilIdle(programs: readonly Program[]): Promise<boolean> {
  const pids = programs.flatMap(({ pid }) => pid ?? []);
  for (let waited = 0; waited < SETTLE_MS_MAX; waited += SETTLE_STEP_MS) {
    const before = readCpuSeconds(pids);
    await sleep(SETTLE_STEP_MS);
    if (!programs.every(({ running }) => running)) return false;
    if ((readCpuSeconds(pids) - before) * 1000 < IDLE_CPU_SHARE * SETTLE_STEP_MS * pids.length) return true;
  }
  return false;
}

function readPeakMegabytes({ pid, running }: Program): number {
  const status = running ? readFileSync(`/proc/${pid}/status`, "utf8") : "";
  return (Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) * 1024) / 1e6;
}
