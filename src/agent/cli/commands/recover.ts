/** `quorate recover`: brings back a cluster that has lost its quorum, or all its machines. */

import { defineCommand } from "#cli/support/command.ts";
import { text, withoutVariable } from "#lib/flags/flags.ts";
import { RECOVERY_FLAGS, runRecovery } from "../support/run-recovery.ts";

const HELP = `quorate recover: recover a cluster that has lost its quorum or its machines

Usage: quorate recover [--gone NAME,…] [--yes] [FLAGS]

Asks every machine what data it has, shows you a plan, and waits for you to confirm it. The machine
with the newest data or backup then starts a new cluster, and the others join it. The old data is
moved aside, not deleted.

Run the command on one of the cluster's machines, or anywhere that can reach their agents (port
2384). \`quorate join\` must be running on the machines.

If the members that do not respond could keep running as a second cluster, you must name each of
them with --gone. Without --from, the command changes nothing while the cluster has a quorum. It is
safe to interrupt and to repeat.

Exit codes: 0 the cluster accepts writes, 1 the recovery stopped or failed, 2 bad usage.
`;

export const recover = defineCommand({
  flags: {
    Source: {
      from: withoutVariable(
        text(
          "machine or data to recover from instead of the newest; use the name that the plan shows",
          "",
          "NAME[/aside-…]",
        ),
      ),
    },
    ...RECOVERY_FLAGS,
  },
  help: HELP,
  examples: [
    "# Show the plan, and ask for confirmation\nquorate recover",
    "# Two of three machines are destroyed\nquorate recover --gone infra2,infra3 --yes",
    "# The discovery service is down as well\nquorate recover --machine 10.0.1.11",
  ],
  run: (values) => runRecovery(values, { from: values.from || undefined }),
});
