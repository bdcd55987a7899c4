/** `quorate recover`: brings back a cluster that has lost its quorum, or all its machines. */
import { text, withoutVariable } from "#lib/flags/flags.ts";
import { defineCommand } from "../support/command.ts";
import { RECOVERY_FLAGS, runRecovery } from "../support/run-recovery.ts";

const HELP = `quorate recover: bring back a cluster that has lost its quorum or its machines

Usage: quorate recover [--gone NAME,…] [--yes] [FLAGS]

Run it on one of the cluster's machines, or anywhere that reaches their agents' port. The machines must run \`quorate join\`.
It asks every machine what data it has, shows a plan, and waits for your consent. The machine with the newest data or
backup then starts a new cluster, and the others join it. No data is deleted.

If the members that do not answer could go on as a second cluster, you must name each of them with --gone.
The command changes nothing while the cluster has a quorum, and is safe to interrupt and to repeat.

Exit codes: 0 the cluster accepts writes, 1 stopped or failed, 2 bad usage.
`;

export const recover = defineCommand({
  flags: {
    Source: {
      from: withoutVariable(
        text("data to recover from instead of the newest, as the plan names it", "", "NAME[/aside-…]"),
      ),
    },
    ...RECOVERY_FLAGS,
  },
  help: HELP,
  examples: [
    "# Show the plan, and ask\nquorate recover",
    "# Two of three machines are destroyed\nquorate recover --gone infra2,infra3 --yes",
    "# The discovery service is down as well\nquorate recover --machine 10.0.1.11",
  ],
  run: (values) => runRecovery(values, { from: values.from || undefined }),
});
