/** `quorate ctl`: selects the API version and runs one of its commands. */

import type { Environment } from "#lib/flags/parse.ts";
import { quoted } from "#lib/go/quote.ts";
import { dispatch } from "./dispatch.ts";
import { ExitCode } from "./exit.ts";

/** The command runners by the value of `ETCDCTL_API`. */
const APIS: Readonly<Record<string, (argv: readonly string[], environment: Environment) => Promise<number>>> =
  {
    "2": async (argv, environment) =>
      dispatch((await import("./v2/command-table.ts")).V2_COMMAND_TABLE, argv, environment),
    "3": async (argv, environment) =>
      dispatch((await import("./v3/command-table.ts")).V3_COMMAND_TABLE, argv, environment),
  };

/** These commands ignore `ETCDCTL_API`: a member's files serve both APIs, and no v2 command has these names. */
const FILE_COMMANDS: readonly string[] = ["snapshot", "wal"];

/** @returns the exit code. */
export async function runCtl(
  argv: readonly string[],
  { ETCDCTL_API: api, ...environment }: Environment,
): Promise<number> {
  const version = FILE_COMMANDS.includes(argv[0] ?? "") ? "3" : api || "3";
  const run = Object.hasOwn(APIS, version) ? APIS[version] : undefined;
  if (run !== undefined) return run(argv, environment);
  const known = Object.keys(APIS).join(" or ");
  process.stderr.write(
    `unsupported API version: ${version}\nhint: ETCDCTL_API must be ${known}, not ${quoted(version)}\n`,
  );
  return ExitCode.error;
}
