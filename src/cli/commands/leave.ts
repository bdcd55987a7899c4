/** `quorate leave`: removes a member on purpose. */

import { operatorAccess } from "#agent/member/cluster-access.ts";
import { lastReport, removeMembers } from "#agent/membership/remove-members.ts";
import { labelOf } from "#agent/rules/decide-join.ts";
import { UsageError } from "#lib/errors.ts";
import { text } from "#lib/flags/flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import { defineCommand, printNote } from "../support/command.ts";
import { deadlineAfter, removalFlags } from "../support/removal-flags.ts";
import { JOIN_URL_FLAGS, joinUrlIn, signedTokenAt } from "../support/signed-token-at.ts";

const HELP = `quorate leave: remove a member before its machine stops

Usage: quorate leave --discovery JOIN_URL --name NAME [FLAGS]

It moves the leadership away from the member, removes the member, and reports that to the token.
The token keeps its size, so a waiting machine takes the place at once. The removed member exits, and does not join again.

Run it on any machine that reaches the members' client URLs. It is safe to repeat.
It refuses to remove a member without which the others would have no quorum.

Exit codes: 0 the cluster no longer has that member, 1 refused or not finished in time, 2 bad usage.
`;

const OPEN_TOKEN =
  "--discovery is an open token, which does not follow its cluster; get a join URL with `quorate adopt`, or use `etcdctl member remove`";

export const leave = defineCommand({
  flags: {
    Leaving: {
      ...JOIN_URL_FLAGS,
      name: { ...text("name or ID of the member", "", "NAME"), variablePrefix: "ETCD_" },
    },
    ...removalFlags("1m"),
  },
  help: HELP,
  examples: [
    '# Retire a machine\nquorate leave --discovery "$JOIN_URL" --name infra3',
    "# In a termination hook that has etcd's variables\nquorate leave --timeout 25s",
  ],
  async run(values) {
    const { name, timeout: timeoutMs } = values;
    const joinUrl = joinUrlIn(values);
    if (name === "") throw new UsageError("--name is missing: set it to the name of the member that leaves");
    const signal = deadlineAfter(timeoutMs);
    const token = signedTokenAt(joinUrl, values, OPEN_TOKEN, { signal });
    const access = operatorAccess(values);
    const removal = { token, report: await lastReport(token), access, signal, timeoutMs, note: printNote };
    const others = await removeMembers(removal, (departure) => departure.leave(name));
    if (others !== undefined) {
      const line = `${name} is not a member; the cluster has ${others.map(labelOf).toSorted().join(", ")}`;
      process.stdout.write(`${printable(line)}\n`);
    }
    return 0;
  },
});
