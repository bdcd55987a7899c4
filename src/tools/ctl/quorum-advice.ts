/** Advice for a cluster without a quorum. It names only commands that work without one. */
import { lacksQuorum } from "#node/membership/reconfig-check.ts";

/** Warns if the cluster cannot commit until the member that was just added starts. */
export function warnOfLostQuorum(name: string, voters: readonly { readonly name: string }[]): void {
  if (!lacksQuorum(voters)) return;
  process.stderr.write(
    `warning: the cluster has no quorum until ${name} starts, so writes and 'member remove' will fail. ` +
      "If it cannot start, restart one existing member once with --force-new-cluster. " +
      "To keep writes going, use 'member add --learner', and then 'member promote'\n",
  );
}
