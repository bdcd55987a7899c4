/** `quorate ctl`: runs one of etcdctl's v3 commands. */

import type { Environment } from "#lib/flags/parse.ts";
import { quoted } from "#lib/go/quote.ts";
import { refuseRemoved } from "../removed-commands.ts";
import { dispatch } from "./dispatch.ts";
import { ExitCode } from "./exit.ts";
import { V3_COMMAND_TABLE } from "./global-flags.ts";

/** These commands ignore `ETCDCTL_API`, because a member's files serve both APIs. */
const FILE_COMMANDS: readonly string[] = ["backup", "snapshot", "wal"];

/** @returns the exit code. @throws RemovedCommandError */
export async function runCtl(
  argv: readonly string[],
  { ETCDCTL_API: api, ...environment }: Environment,
): Promise<number> {
  const version = FILE_COMMANDS.includes(argv[0] ?? "") ? "3" : api || "3";
  if (version === "3") return dispatch(V3_COMMAND_TABLE, argv, environment);
  refuseRemoved(`ETCDCTL_API=${version} quorate ctl`);
  process.stderr.write(
    `unsupported API version: ${version}\nhint: ETCDCTL_API must be 3, not ${quoted(version)}\n`,
  );
  return ExitCode.error;
}
