/** The rows of `npm run attacks`: one attack or flood each. Consecutive rows share their victim while it is unharmed. */
import { must } from "#lib/assert.ts";
import { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { type Latency, readCpuMs, summarizeLatency } from "#test/support/lab/rig/measure.ts";
import { pause, startEvery } from "#test/support/lab/rig/time.ts";
import type { AttackOrder } from "./attacker.ts";
import { ATTACKS, FLOODS } from "./catalog.ts";
import { type AttackRun, AttackRunner } from "./runner.ts";
import { type RunningVictim, startVictim, type VictimKind, type VictimOptions } from "./victims.ts";

export interface Probes extends Latency {
  /** The errors of the requests that failed. */
  readonly failures: readonly string[];
}

export interface Row extends AttackRun<Probes> {
  readonly quiet: Probes;
  readonly hadElection: boolean;
}

interface Session extends RunningVictim {
  readonly kind: VictimKind;
  readonly lab: Lab;
  readonly quiet: Probes;
}

/** These rows flood another process, and so show how much of a delay comes from sharing the machine's cores. */
const CONTROLS = {
  "service control": { target: "filled-service" },
  "node control": { target: "filled-node" },
} as const;
const CONTROL_FLOOD = "service http GET /version";

const ALL: Readonly<Record<string, { readonly target: VictimKind }>> = { ...ATTACKS, ...CONTROLS, ...FLOODS };

const PROBE_INTERVAL_MS = 17;
const PROBE_TIMEOUT_MS = 60_000;
const WARM_UP_ROUNDS = 50;
const QUIET_SECONDS_MAX = 10;
/**
 * A victim is replaced if an attack leaves it busy for longer than this, or using much more memory, because that would
 * distort the next row.
 */
const SETTLE_MS_MAX = 3000;
const REUSED_BYTES_MAX = 350e6;
const SETTLE_STEP_MS = 100;
const IDLE_CPU_SHARE = 0.15;

const needsCopy = (name: string): boolean => ATTACKS[name]?.needsCopy === true;
const needsOwnVictim = (name: string): boolean => needsCopy(name) || FLOODS[name]?.needsOwnVictim === true;

/** The names of all attacks, in an order that needs few victims. */
export const ATTACK_NAMES: readonly string[] = [
  ...Map.groupBy(Object.keys(ALL), (name) => (needsOwnVictim(name) ? name : ALL[name]?.target)).values(),
].flat();

export class Rows {
  readonly #options: VictimOptions;
  readonly #runner: AttackRunner;
  #session: Session | undefined;

  constructor(lab: Lab, options: VictimOptions) {
    this.#options = options;
    this.#runner = new AttackRunner(lab);
    lab.onClose(() => this.#dropVictim());
  }

  async measure(name: string, seconds: number): Promise<Row> {
    const { target } = must(ALL[name], () => `no attack is named ${name}`);
    if (this.#session?.kind !== target || needsOwnVictim(name)) await this.#dropVictim();
    this.#session ??= await this.#open(target, name, seconds);
    const session = this.#session;
    const bystander = new Lab();
    let isReusable = false;
    try {
      const isControl = name in CONTROLS;
      const { victim } = isControl ? await startVictim(bystander, "default-service", this.#options) : session;
      const run = await this.#attack(session, { name: isControl ? CONTROL_FLOOD : name, victim }, seconds);
      const isUnharmed = !run.hadElection && !run.hasEnded && run.peakBytes < REUSED_BYTES_MAX;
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

  async #open(kind: VictimKind, name: string, seconds: number): Promise<Session> {
    const lab = new Lab();
    try {
      const running = await startVictim(lab, kind, { ...this.#options, needsCopy: needsCopy(name) });
      // Code that has not warmed up would make the quiet period look slow, and the attack harmless.
      // The limits of `--public` would reject that many requests.
      if (kind !== "service" && kind !== "filled-public") await warmUp(running.probe);
      const quietMs = Math.min(seconds, QUIET_SECONDS_MAX) * 1000;
      await measureLatency(running.probe, Promise.all([pause(quietMs / 4), waitUntilIdle(running.programs)]));
      return { ...running, kind, lab, quiet: await measureLatency(running.probe, pause(quietMs / 2)) };
    } catch (error) {
      await lab.close();
      throw error;
    }
  }

  async #attack(
    { programs, probe, term, quiet }: Session,
    order: AttackOrder,
    seconds: number,
  ): Promise<Row> {
    const termBefore = await term();
    const run = await this.#runner.run(order, programs, (stop) =>
      measureLatency(probe, pause(seconds * 1000).then(stop)),
    );
    return { ...run, quiet, hadElection: (await term().catch(() => termBefore)) !== termBefore };
  }
}

async function warmUp(probe: Session["probe"]): Promise<void> {
  for (let round = 0; round < WARM_UP_ROUNDS; round++)
    await Promise.all([1, 2, 3].map(() => probe(AbortSignal.timeout(PROBE_TIMEOUT_MS))));
}

async function measureLatency(probe: Session["probe"], end: Promise<unknown>): Promise<Probes> {
  const failures: string[] = [];
  const time = async (): Promise<number> => {
    const start = performance.now();
    await probe(AbortSignal.timeout(PROBE_TIMEOUT_MS)).catch((error: unknown) =>
      failures.push(String(error)),
    );
    return performance.now() - start;
  };
  return { ...summarizeLatency(await startEvery(PROBE_INTERVAL_MS, end, time)), failures };
}

/** Waits for the programs to become idle, and returns whether they did so in time. */
async function waitUntilIdle(programs: readonly Program[]): Promise<boolean> {
  const sumCpuMs = (): number => programs.reduce((sum, program) => sum + readCpuMs(program), 0);
  for (let waited = 0; waited < SETTLE_MS_MAX; waited += SETTLE_STEP_MS) {
    const beforeMs = sumCpuMs();
    await pause(SETTLE_STEP_MS);
    if (!programs.every(({ running }) => running)) return false;
    if (sumCpuMs() - beforeMs < IDLE_CPU_SHARE * SETTLE_STEP_MS * programs.length) return true;
  }
  return false;
}
