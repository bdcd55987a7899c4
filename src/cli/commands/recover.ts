/** `quorate recover`: restores a cluster that has lost its quorum, or all its machines. */
import { setTimeout as sleep } from "node:timers/promises";
import { ANSWER_MS, Recovery } from "#agent/recovery/recover-cluster.ts";
import { RefusedError } from "#lib/errors.ts";
import { DISCOVERY_TLS_FLAGS } from "#lib/flags/discovery-tls-flags.ts";
import { boolean, duration, formatDuration, integer, withoutVariable } from "#lib/flags/flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import { nextLine } from "#tools/ctl/input.ts";
import { defineCommand } from "../support/command.ts";
import { SERVICE_FLAGS, SETTING_FLAGS, settingsOf } from "../support/service-flags.ts";
import { JOIN_URL_FLAGS, joinUrlIn, signedTokenAt } from "../support/signed-token-at.ts";

const FLAGS = {
  Recovery: {
    ...JOIN_URL_FLAGS,
    yes: withoutVariable(boolean("accept the plan and its loss without asking")),
    wait: withoutVariable(
      duration(
        "how long the machines get to answer; a shorter time can miss a member or a quorum",
        formatDuration(ANSWER_MS),
        1,
        600_000,
      ),
    ),
  },
  "Discovery service": DISCOVERY_TLS_FLAGS,
  "If the service has lost the token": {
    size: withoutVariable(integer("number of voting members; 0 does not create the token", 0, 0, 255)),
    ...SETTING_FLAGS,
    "access-key-file": SERVICE_FLAGS.Service["access-key-file"],
  },
} as const;

const HELP = `quorate recover: restore a cluster that has lost its quorum or its machines

Usage: quorate recover --discovery JOIN_URL [--yes] [FLAGS]

Run it on any machine that reaches the discovery service. The cluster's machines must run their usual command.
The machine with the newest data or backup starts a new cluster, and the others join it.
The command shows the plan and the loss, and asks. It refuses while a quorum exists, and is safe to repeat.

Exit codes: 0 the new cluster runs, 1 refused or failed, 2 bad usage.
`;

const OPEN_TOKEN =
  "--discovery is an open token, which cannot recover a cluster; see `quorate docs cluster/lost-quorum without-a-join-url`";

export const recover = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    '# Show the plan, and ask\nquorate recover --discovery "$JOIN_URL"',
    '# Recover although the discovery service has also lost its registry\nquorate recover --discovery "$JOIN_URL" --size 3',
  ],
  async run(values) {
    const { size } = values;
    await new Recovery({
      token: signedTokenAt(joinUrlIn(values), values, OPEN_TOKEN),
      clock: { now: () => performance.now(), date: Date.now, sleep },
      waitMs: values.wait,
      settings: size === 0 ? undefined : { ...settingsOf(values), size },
      print: (line) => void process.stdout.write(`${printable(line)}\n`),
      confirm: () => (values.yes ? Promise.resolve() : ask()),
    }).run();
    return 0;
  },
});

async function ask(): Promise<void> {
  process.stderr.write('Type "yes" to continue: ');
  const answer = await nextLine();
  if (!process.stdin.isTTY) process.stderr.write("\n");
  if (answer.trim() !== "yes")
    throw new RefusedError(
      "not_recovered",
      "the plan was not accepted, and nothing was changed; in a script, add --yes",
    );
}
