/** `quorate ctl`: the operator's commands, by the API that they are for. */
import { quoted } from "../../lib/go-quote.ts";
import type { Environment } from "./command.ts";
import { dispatch } from "./dispatch.ts";
import { ExitCode } from "./exit.ts";

/** By `ETCDCTL_API`. */
const APIS: Readonly<Record<string, (argv: readonly string[], environment: Environment) => Promise<number>>> =
  {
    "2": async (argv, environment) => dispatch((await import("./v2/command-table.ts")).V2, argv, environment),
    "3": async (argv, environment) => dispatch((await import("./v3/command-table.ts")).V3, argv, environment),
  };

/** Whatever `ETCDCTL_API` says: the files of a member are for both APIs, and no v2 command has these names. */
const OF_FILES: readonly string[] = ["snapshot", "wal"];

/** @returns the exit code. */
export async function runCtl(
  argv: readonly string[],
  { ETCDCTL_API: api, ...environment }: Environment,
): Promise<number> {
  const asked = OF_FILES.includes(argv[0] ?? "") ? "3" : api || "3";
  const run = Object.hasOwn(APIS, asked) ? APIS[asked] : undefined;
  if (run !== undefined) return run(argv, environment);
  const known = Object.keys(APIS).join(" or ");
  process.stderr.write(
    `unsupported API version: ${asked}\nhint: ETCDCTL_API is ${known}, not ${quoted(asked)}\n`,
  );
  return ExitCode.error;
}
