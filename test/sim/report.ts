/** Summarizes many runs in a table. */
import { EventCounts } from "./event-counts.ts";
import { FAULT_KINDS } from "./faults.ts";
import type { SimResult } from "./result.ts";

/** The totals of many runs. `S` is the type of the names of the counted states. */
export class Report<S extends string> {
  passed = 0;
  failed = 0;
  steps = 0;
  /** The longest time that a run took to converge, in ticks. */
  restTicksMost = 0;
  readonly faults: EventCounts<string>;
  readonly states: EventCounts<S>;
  stranded = 0;
  #lost = 0;
  #reordered = 0;

  constructor(states: readonly S[], faults: readonly string[] = FAULT_KINDS) {
    this.faults = new EventCounts(faults);
    this.states = new EventCounts(states);
  }

  add({ failure, steps, faults, states, torn, restTicks, isStranded }: SimResult<S>): void {
    if (failure === undefined) this.passed++;
    else this.failed++;
    this.steps += steps;
    if (isStranded) this.stranded++;
    this.restTicksMost = Math.max(this.restTicksMost, restTicks);
    this.faults.addAll(faults);
    this.states.addAll(states);
    this.#lost += torn?.lost ?? 0;
    this.#reordered += torn?.reordered ?? 0;
  }

  format(): string {
    const faults = {
      ...this.faults.counts,
      ...(this.#lost > 0 && { "records lost": this.#lost, "records after a lost one": this.#reordered }),
    };
    return [
      `${formatCount(this.steps)} steps; at rest at most ${this.restTicksMost} ticks after the faults`,
      ...(this.stranded > 0
        ? [`${formatCount(this.stranded)} runs that cannot converge without an operator`]
        : []),
      "faults injected",
      ...formatRows(faults),
      "states reached",
      ...formatRows(this.states.counts),
    ].join("\n");
  }
}

const formatCount = (value: number): string => value.toLocaleString("en");

function formatRows(counts: Readonly<Record<string, number>>): string[] {
  return Object.entries(counts).map(([name, value]) => `${formatCount(value).padStart(14)}  ${name}`);
}
