/** Runs the rows of one group of `breadth`. A contender that fails or is not installed costs only its own figures. */
import { EnvironmentError, getErrorMessage, hasCode } from "#lib/errors.ts";
import type { Outcome, Ratio, Report, Unit } from "../report.ts";
import { type Measured, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";

/** There are so many rows that a round gets only this part of `--seconds`. */
const ROUND_SHARE = 1 / 20;
const WARM_UP_ROUNDS = { usual: 2, long: 10 };
/** A contender gets no further round of a row after the time of this many rounds. Slow work varies little. */
const ROUNDS_OF_TIME_MAX = 6;
/** A start or a round that takes longer hangs. `Processes` gives up a little earlier, and then has the server's output. */
const HANG_MS = 100_000;

export interface Contender<T> {
  readonly role: "ours" | "baseline" | "peer";
  readonly name: string;
  /**
   * Called before each row that is selected, so it usually comes from `lazily`.
   * @throws EnvironmentError `program_missing` if the contender is not installed.
   */
  readonly start: () => Promise<T>;
}

export interface Row {
  readonly title: string;
  /** It applies to the first peer. See `Ratio`. */
  readonly aim?: number | undefined;
  /** The default is `ms`. */
  readonly unit?: Unit;
  /** Exactly this many rounds and no warm-up, for work that cannot be repeated or that starts new processes. */
  readonly rounds?: number;
  /** Set for a steady load whose work is so slow that the usual warm-up would end before V8 has optimized its code. */
  readonly needsLongWarmUp?: boolean;
}

/** Measures one round, which should last about `ms`. It throws if a response is wrong. */
export type Measure<T> = (target: T, ms: number) => Promise<Measured>;

/** The progress of one contender in one row. */
interface Side<T> {
  readonly contender: Contender<T>;
  readonly rounds: Measured[];
  spentMs: number;
  problem?: Outcome;
}

/** Returns a function that calls `start` the first time, and then repeats its result. */
export function lazily<T>(start: () => Promise<T>): () => Promise<T> {
  let started: Promise<T> | undefined;
  return () => (started ??= Promise.try(start));
}

export class Group {
  readonly run: Run;
  readonly #name: string;
  readonly #ratios: Ratio[] = [];
  /** The titles of the rows that each problem has affected. */
  readonly #problems = new Map<string, string[]>();
  /** These would hang again in each of their rows. */
  readonly #hanging = new Set<Contender<unknown>>();
  #names = 0;

  constructor(run: Run, name: string) {
    this.run = run;
    this.#name = name;
  }

  get report(): Report {
    const missing = [...this.#problems].map(
      ([problem, titles]) => `${titles.join("; ")}, because ${problem}`,
    );
    return { comparisons: [], ratios: this.#ratios, missing };
  }

  /** Returns a new name for a server or a folder. */
  createName(): string {
    return `breadth-${this.#name}-${this.#names++}`;
  }

  /** Applies `--scale` to the size of a large input. */
  scale(size: number): number {
    return Math.ceil(size * this.run.scale);
  }

  isSelected(title: string): boolean {
    return this.run.rows.test(this.#qualify(title));
  }

  /** Measures the contenders in alternating rounds after a warm-up, and records the medians beside each peer. */
  async compare<T>(row: Row, contenders: readonly Contender<T>[], measure: Measure<T>): Promise<void> {
    if (!this.isSelected(row.title)) return;
    const startedAt = performance.now();
    const sides = contenders.map((contender): Side<T> => ({ contender, rounds: [], spentMs: 0 }));
    const roundMs = this.run.seconds * 1000 * ROUND_SHARE;
    const hasTime = (side: Side<T>): boolean =>
      row.rounds !== undefined || side.spentMs < ROUNDS_OF_TIME_MAX * roundMs;
    const warmUpMs = WARM_UP_ROUNDS[row.needsLongWarmUp === true ? "long" : "usual"] * roundMs;

    for (const side of sides) await this.#attempt(side, side.contender.start);
    for (const side of row.rounds === undefined ? sides : []) {
      await this.#measureRound(side, measure, warmUpMs);
      side.rounds.length = 0;
      side.spentMs = 0;
    }
    for (let round = 0; round < (row.rounds ?? this.run.rounds); round++) {
      for (const side of sides.filter(hasTime)) await this.#measureRound(side, measure, roundMs);
    }
    this.#record(row, sides);
    printProgress(`  ${row.title} (${((performance.now() - startedAt) / 1000).toFixed(1)} s)`);
  }

  #qualify(title: string): string {
    return `${this.#name}: ${title}`;
  }

  async #measureRound<T>(side: Side<T>, measure: Measure<T>, ms: number): Promise<void> {
    const startedAt = performance.now();
    await this.#attempt(side, async () => side.rounds.push(await measure(await side.contender.start(), ms)));
    side.spentMs += performance.now() - startedAt;
  }

  async #attempt<T>(side: Side<T>, work: () => Promise<unknown>): Promise<void> {
    if (side.problem !== undefined) return;
    const { contender } = side;
    const hang = Promise.withResolvers<never>();
    const timer = setTimeout(() => {
      this.#hanging.add(contender);
      hang.reject(new EnvironmentError("benchmark_failed", `it did not finish in ${HANG_MS / 1000} s`));
    }, HANG_MS);
    try {
      if (this.#hanging.has(contender))
        throw new EnvironmentError("benchmark_failed", "it hung in an earlier row");
      await Promise.race([work(), hang.promise]);
    } catch (error) {
      const type = hasCode(error, "program_missing") ? "absent" : "failed";
      side.problem = {
        type,
        reason: `${contender.name} ${type === "absent" ? "is absent" : "failed"}: ${getErrorMessage(error)}`,
      };
    } finally {
      clearTimeout(timer);
    }
  }

  #record<T>({ title, aim, unit = "ms" }: Row, sides: readonly Side<T>[]): void {
    const qualified = this.#qualify(title);
    for (const { problem } of sides) {
      if (problem !== undefined && problem.type !== "measured")
        this.#problems.getOrInsert(problem.reason, []).push(qualified);
    }
    const {
      ours = [],
      baseline = [],
      peer: peers = [],
    } = Object.groupBy(sides, (side) => side.contender.role);
    for (const own of ours) {
      for (const [at, peer] of peers.entries()) {
        this.#ratios.push({
          title: qualified,
          unit,
          aim: at === 0 ? aim : undefined,
          peerName: peer.contender.name,
          ours: toOutcome(own),
          peer: toOutcome(peer),
          baseline: baseline.map(toOutcome)[0],
        });
      }
    }
  }
}

function toOutcome<T>({ problem, rounds }: Side<T>): Outcome {
  if (problem !== undefined) return problem;
  const { median, cpuMicros } = summarizeRounds(rounds);
  return { type: "measured", cost: { value: median, ...(cpuMicros !== undefined && { cpuMicros }) } };
}
