/** Builds a comparison between kinds of nodes. */
import { must } from "#lib/assert.ts";
import type { Better, Comparison } from "./report.ts";
import { type Measured, summarizeRounds } from "./rounds.ts";
import type { NodeKind } from "./servers/nodes.ts";

/**
 * Summarizes the rounds as a comparison with one line for each kind of node.
 * @param rounds The rounds of each kind, quorate first.
 */
export function compare(
  title: string,
  unit: string,
  better: Better,
  kinds: readonly Pick<NodeKind, "name">[],
  rounds: readonly (readonly Measured[])[],
): Comparison {
  return {
    title,
    unit,
    better,
    lines: kinds.map(({ name }, at) => ({
      server: name,
      sample: summarizeRounds(must(rounds[at], () => `no rounds of ${name}`)),
    })),
  };
}
