/** `quorate up kill` and its relatives, which control a running `quorate up` from a second terminal. */

import { type Command, defineCommand } from "#cli/support/command.ts";
import { rejectEmpty } from "#discovery-api/signed/secret-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { text, withoutVariable } from "#lib/flags/flags.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { type ControlAction, locateFolder, sendControlRequest } from "#local-cluster/control-socket.ts";

export const CONTROL_COMMANDS = {
  kill: defineControlCommand("kill", "kill a member with SIGKILL", "leader"),
  pause: defineControlCommand("pause", "pause a member, to simulate a hung machine", "leader"),
  resume: defineControlCommand("resume", "resume a paused member", "infra1"),
  start: defineControlCommand("start", "restart a stopped member", "infra1"),
  destroy: defineControlCommand(
    "destroy",
    "replace a machine of a signed cluster with a blank one, and wait until it has joined",
    "leader",
  ),
};

/** Defines a subcommand that sends an action to the `quorate up` in another terminal. */
function defineControlCommand(action: ControlAction, summary: string, example: string): Command {
  const folderFlag = text(
    "directory of the running cluster; defaults to the cluster that was started from this directory",
    "",
    "DIR",
  );
  return defineCommand({
    flags: { Cluster: { "data-dir": withoutVariable({ ...folderFlag, parse: rejectEmpty }) } },
    help: `quorate up ${action}: ${summary}\n\nUsage: quorate up ${action} NAME [--data-dir DIR]\n`,
    examples: [`quorate up ${quoteForShell(action)} ${example}`],
    argumentsMax: 1,
    argumentWords: ["leader"],
    async run({ dataDir }, [name = ""]) {
      if (name === "")
        throw new UsageError("NAME is missing", { advice: "give a member's name, or `leader`" });
      const { socket } = await locateFolder(dataDir);
      process.stdout.write(`${await sendControlRequest(socket, action, name)}\n`);
      return 0;
    },
  });
}
