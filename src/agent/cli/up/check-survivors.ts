/** Decides whether a cluster can lose one machine for good. Pure. */

import { RefusedError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { getQuorum } from "#lib/quorum.ts";
import { HEALING_SIZE_MIN } from "#local-cluster/plan.ts";

/**
 * Checks that the other machines would still have a quorum without this one.
 * @param counts For each other machine, the number of voters that it lists, or undefined if it does not serve as a
 * voter.
 * @throws RefusedError wrong_state
 */
export function checkSurvivors(name: string, counts: readonly (number | undefined)[]): void {
  const size = counts.length + 1;
  if (size < HEALING_SIZE_MIN) {
    throw new RefusedError(
      "wrong_state",
      `cannot destroy ${name}: a cluster of ${size} would lose its quorum`,
      {
        advice: `start a larger one with \`quorate up --signed --rm --size ${HEALING_SIZE_MIN}\``,
      },
    );
  }
  const serving = counts.filter((count) => count !== undefined);
  // The user may have added or removed members since the start.
  const voters = serving.length === 0 ? size : Math.max(...serving);
  const quorum = getQuorum(voters);
  if (serving.length >= quorum) return;
  throw new RefusedError(
    "wrong_state",
    `cannot destroy ${name}: that would leave ${plural(serving.length, "working member")}, and the quorum is ${quorum}`,
    {
      advice:
        "first bring the others back with `quorate up start` or `quorate up resume`, or wait until they serve",
    },
  );
}
