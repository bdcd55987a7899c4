/** `quorate leave`: removes a member on purpose. */

import { locateCluster } from "#agent/api/locate-cluster.ts";
import { readStateFile } from "#agent/member/data/state-file.ts";
import { leaveCluster } from "#agent/membership/remove-members.ts";
import type { RememberedMember } from "#agent/rules/agent-state.ts";
import { defineCommand, printLine, printNote } from "#cli/support/command.ts";
import { formatMemberLabel } from "#discovery-api/signed/members.ts";
import { isExpectedError, UsageError } from "#lib/errors.ts";
import { boolean, text, withoutVariable } from "#lib/flags/flags.ts";
import { AGENT_FLAGS, openAgents } from "../support/open-agents.ts";
import { openRemoval } from "../support/open-removal.ts";
import { createDeadline, defineRemovalFlags } from "../support/removal-flags.ts";

const HELP = `quorate leave: remove a member before its machine stops

Usage: quorate leave [--name NAME] [FLAGS]

Moves the leadership away from the member, removes the member from the cluster, and reports that to
the discovery service. The member then exits, and does not join again. The cluster's wanted size
stays the same, so a waiting machine takes the member's place at once.

To keep enough copies of the data, the command waits while another member is down, or while an
earlier vacancy has not been filled. It removes a dead member without waiting. Even with --force, it
never removes a member that the others need for their quorum.

You can run the command on any machine that reaches the members' client URLs, and it is safe to
repeat. Without --name, it removes this machine's own member, so run it as root or as the member's
user. If the discovery service is down, run it as root on a member, or set --machine.

Exit codes: 0 the member has left, now or earlier; 1 the removal was rejected or timed out, or the
name is unknown; 2 bad usage.
`;

const OPEN_TOKEN =
  "this is the URL of an open token, which does not follow its cluster; get a join URL with `quorate adopt`, or use `etcdctl member remove`";

export const leave = defineCommand({
  flags: {
    Leaving: {
      name: {
        ...text("name or ID of the member; defaults to this machine's", "", "NAME"),
        variablePrefix: "ETCD_",
      },
      force: withoutVariable(
        boolean("leave even if another member is down or an earlier vacancy has not been filled"),
      ),
    },
    ...AGENT_FLAGS,
    ...defineRemovalFlags("1m"),
  },
  help: HELP,
  examples: [
    "# Remove a machine for good\nquorate leave --name infra3",
    "# In a termination hook on the machine itself\nquorate leave --timeout 10m",
    "# On a machine that will be shut down in two minutes regardless\nquorate leave --timeout 80s || quorate leave --force --timeout 25s",
  ],
  async run(values) {
    let awaited = "the agents";
    const signal = createDeadline(values.timeout, () => awaited);
    // The agent exits once its member has left, and the command may be repeated after that.
    const agents = await openAgents({ ...values, allowsStoppedAgent: true }, signal, OPEN_TOKEN);
    const { token, local, usesService } = agents;
    const isOwn = values.name === "";
    const own = local && readOwnMember(local.dataDir, isOwn);
    const name = values.name || getOwnId(own);
    const search = {
      token: usesService ? token : undefined,
      agents,
      contacts: own?.members,
      signal,
      waitMs: 0,
      note: printNote,
      onAsk: (whom: string) => {
        awaited = whom;
      },
    };
    const cluster = await locateCluster(search);
    const removal = await openRemoval({ token, cluster, signal, skipsReport: !usesService }, values, local);
    const others = await leaveCluster(removal, search, { name, isOwn, force: values.force });
    if (others !== undefined) {
      const line = `${name} is not a member any more; the cluster has ${others.map(formatMemberLabel).toSorted().join(", ")}`;
      printLine(line);
    }
    return 0;
  },
});

/**
 * Reads this machine's member from the agent's state. With --name, an unreadable state is fine, because it would only
 * add machines to ask.
 */
function readOwnMember(dataDir: string, isNeeded: boolean): RememberedMember | undefined {
  try {
    return readStateFile(dataDir).member;
  } catch (error) {
    if (isNeeded || !isExpectedError(error)) throw error;
    return undefined;
  }
}

/**
 * Returns the own member's ID. Unlike the name, the ID cannot match a replacement that has taken over this machine's
 * name.
 */
function getOwnId(own: RememberedMember | undefined): string {
  if (own !== undefined) return own.memberId;
  throw new UsageError("--name is missing: set it to the name of the member that leaves", {
    advice:
      "on that member's own machine, root needs no name, but needs --data-dir unless the packaged unit runs it",
  });
}
