/** Limits how often the checkers may excuse a run, so that a bug cannot hide behind an excuse. README.md explains each one. */
import type { Report } from "../report.ts";
import type { AgentState } from "./coverage.ts";

type Excuse = Exclude<Extract<AgentState, `excused ${string}` | `end: ${string}`>, "end: healed">;

/** How many runs in a thousand may need each excuse. The comments have the rates that were measured over 2,000 seeds. */
const CEILINGS: Readonly<Record<Excuse, number>> = {
  "excused split: declared gone": 26, // 16
  "excused split: members unknown": 10, // 4
  "excused split: copied disk": 2, // 0
  "excused split: founding window": 9, // 3
  "excused loss: copied disk": 4, // 0.5
  "excused revision: generation unknown": 11, // 4.5
  "excused restore: writes under way": 9, // 3.5
  "excused restore: rollback unknown": 14, // 6
  "excused return: departure unknown": 4, // 0.5
  "excused promotion: swapped address": 2, // 0
  "excused version: just replaced": 2, // 0
  "excused promotion: no counters": 2, // 0
  "end: no data left": 70, // 52.5
  "end: two copies of a member diverged": 5, // 1
};

/** Returns a message for each excuse that these runs have needed too often. */
export function findOverusedExcuses({ passed, failed, states }: Report<string>): string[] {
  const runs = passed + failed;
  return Object.entries(CEILINGS).flatMap(([excuse, ceiling]) => {
    const count = states.counts[excuse] ?? 0;
    const expected = (runs * ceiling) / 1000;
    // A short series can exceed a rate by chance, so allow three standard deviations and one more run.
    const allowed = Math.ceil(expected + 3 * Math.sqrt(expected)) + 1;
    if (count <= allowed) return [];
    return `${count} of ${runs} runs needed "${excuse}", but at most ${allowed} may; see "Excuses" in test/sim/agent/README.md`;
  });
}
