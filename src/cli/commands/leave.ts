/** `quorate leave`: removes a member on purpose. */

import { readStateFile } from "#agent/jobs/state-file.ts";
import { removeMembers } from "#agent/membership/remove-members.ts";
import type { LocalAgent } from "#agent/operator/local-agent.ts";
import { locateCluster } from "#agent/operator/locate-cluster.ts";
import { labelOf } from "#agent/rules/decide-join.ts";
import { UsageError } from "#lib/errors.ts";
import { text } from "#lib/flags/flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import { defineCommand, printNote } from "../support/command.ts";
import { AGENT_FLAGS, openAgents } from "../support/open-agents.ts";
import { openRemoval } from "../support/open-removal.ts";
import { deadlineAfter, removalFlags } from "../support/removal-flags.ts";

const HELP = `quorate leave: remove a member before its machine stops

Usage: quorate leave [--name NAME] [FLAGS]

It moves the leadership away from the member, removes the member, and reports that to the token.
The token keeps its size, so a waiting machine takes the place at once. The removed member exits, and does not join again.

Run it on any machine that reaches the members' client URLs. It is safe to repeat.
Without --name, it removes this machine's own member, which needs root or the member's user.
It refuses to remove a member without which the others would have no quorum.

Exit codes: 0 the cluster no longer has that member, 1 refused or not finished in time, 2 bad usage.
`;

const OPEN_TOKEN =
  "--discovery is an open token, which does not follow its cluster; get a join URL with `quorate adopt`, or use `etcdctl member remove`";

export const leave = defineCommand({
  flags: {
    Leaving: {
      name: {
        ...text("name or ID of the member; defaults to this machine's", "", "NAME"),
        variablePrefix: "ETCD_",
      },
    },
    ...AGENT_FLAGS,
    ...removalFlags("1m"),
  },
  help: HELP,
  examples: [
    "# Retire a machine\nquorate leave --name infra3",
    "# In a termination hook on the machine itself\nquorate leave --timeout 25s",
  ],
  async run(values, _args, { given }) {
    // A script's unset variable must not remove this machine's member.
    if (given.has("name") && values.name === "") throw new UsageError("--name is empty");
    const signal = deadlineAfter(values.timeout);
    const agents = await openAgents(values, signal, OPEN_TOKEN);
    const { token, local } = agents;
    const name = values.name || readOwnId(local);
    const cluster = await locateCluster({
      token: agents.usesService ? token : undefined,
      agents,
      signal,
      waitMs: 0,
      note: printNote,
    });
    const removal = await openRemoval({ token, cluster, signal }, values, local);
    const others = await removeMembers(removal, (departure) => departure.leave(name));
    if (others !== undefined) {
      const line = `${name} is not a member; the cluster has ${others.map(labelOf).toSorted().join(", ")}`;
      process.stdout.write(`${printable(line)}\n`);
    }
    return 0;
  },
});

/** An ID cannot match a replacement that has taken this machine's name. */
function readOwnId(local: LocalAgent | undefined): string {
  const id = local && readStateFile(local.dataDir).member?.memberId;
  if (id !== undefined) return id;
  throw new UsageError("--name is missing: set it to the name of the member that leaves", {
    advice:
      "on that member's own machine, root needs no name, but needs --data-dir unless the packaged unit runs it",
  });
}
