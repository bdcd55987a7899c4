/** `quorate restart`: applies a new setting or version, one machine at a time. */

import { setMaxListeners } from "node:events";
import { createAbortableClock } from "#agent/system/abort.ts";
import { restartCluster } from "#agent/upkeep/restart-cluster.ts";
import { defineCommand, printLine } from "#cli/support/command.ts";
import { rejectEmpty } from "#discovery-api/signed/secret-flags.ts";
import { boolean, duration, text, withoutVariable } from "#lib/flags/flags.ts";
import { exitOnOutputError } from "#lib/terminal/exit-on-output-error.ts";
import { AGENT_FLAGS, openAgents } from "../support/open-agents.ts";
import { confirmPlan } from "../support/prompt.ts";
import { readAllHints } from "../support/survey-agents.ts";

const HELP = `quorate restart: apply a new setting or version, one machine at a time

Usage: quorate restart [--name NAME] [--yes] [FLAGS]

Change the settings, or install a new etcd or quorate, on every machine first. The command then shows
its plan, and waits for you to confirm it. It restarts the machines that are not healthy first, and
the leader last. A healthy machine only stops while all the others are healthy, so the cluster keeps
serving. If a machine does not come back, the command stops there, and prints the member's error.

You can interrupt the command and run it again, and you can run it on several machines at once.

Under the packaged systemd unit, the agent exits and reads its settings again. Any other agent only
restarts its member, unless it runs with --exit-to-restart. With the Helm chart, use
\`helm upgrade\` instead.

Exit codes: 0 every machine is back, 1 the restart was rejected or has stopped, or a machine still
accepts a revoked certificate, 2 bad usage.
`;

const DAY_MS = 86_400_000;
const OPEN_TOKEN =
  "this is the URL of an open token, whose members have no agents; see `quorate docs bootstrap/by-hand restart-or-upgrade-a-member`";

export const restart = defineCommand({
  flags: {
    Plan: {
      name: withoutVariable({
        ...text("restart only the machine with this name or member ID", "", "NAME"),
        parse: rejectEmpty,
      }),
      yes: withoutVariable(boolean("accept the plan without asking")),
      force: withoutVariable(
        boolean("restart even if the cluster loses its quorum meanwhile, as it does with one or two voters"),
      ),
      "min-ready": withoutVariable(
        duration("how long a machine must stay healthy before the next one stops", "5s", 0, DAY_MS),
      ),
      timeout: withoutVariable(
        duration("how long one machine may take, including the wait for its turn", "10m", 1000, DAY_MS),
      ),
    },
    ...AGENT_FLAGS,
  },
  help: HELP,
  examples: [
    "# Apply a change to member.env\nquorate restart",
    "# Restart one machine from a script\nquorate restart --name infra2 --yes",
  ],
  async run(values) {
    exitOnOutputError();
    const { signal } = new AbortController();
    setMaxListeners(0, signal);
    const agents = await openAgents({ ...values, allowsStoppedAgent: true }, signal, OPEN_TOKEN);
    await restartCluster(
      {
        network: agents.network,
        addresses: agents.addresses,
        signal,
        clock: createAbortableClock(signal),
        readHints: () => readAllHints(agents),
        timeoutMs: values.timeout,
        minReadyMs: values.minReady,
        print: printLine,
        confirmPlan: () => (values.yes ? Promise.resolve() : confirmPlan("not_restarted")),
        random: Math.random,
      },
      { name: values.name || undefined, force: values.force },
    );
    return 0;
  },
});
