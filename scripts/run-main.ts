/** Runs a script's `main` and sets the exit code. A usage error prints one line and exits with 2. */
import { UsageError } from "#lib/errors.ts";
import { describeFlags, type FlagGroups } from "#lib/flags/flags.ts";
import { checkNoArguments, type ParsedFlags, parseFlags } from "#lib/flags/parse.ts";

/**
 * Calls `main` with the command line's arguments.
 * @param name The prefix of error messages.
 */
export async function runMain(
  name: string,
  main: (argv: readonly string[]) => number | Promise<number>,
): Promise<void> {
  try {
    process.exitCode = await main(process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${name}: ${error.message}\n`);
    process.exitCode = 2;
  }
}

export interface Script<G extends FlagGroups> {
  /** The name of its file in scripts/. Each flag can also be set with the variable `QUORATE_NAME_FLAG`. */
  readonly name: string;
  readonly flags: G;
  /** How the usage line shows the positional arguments. Without this, the script takes none. */
  readonly args?: string;
  /** A paragraph for the end of `--help`. */
  readonly note?: string;
}

export type ScriptValues<G extends FlagGroups> = ParsedFlags<G>["values"];

/** Like `runMain`, but parses the flags first, and answers `--help`. */
export function runScript<G extends FlagGroups>(
  { name, flags, args, note }: Script<G>,
  main: (values: ScriptValues<G>, rest: readonly string[]) => number | Promise<number>,
): Promise<void> {
  const prefix = `QUORATE_${name.toUpperCase().replaceAll("-", "_")}_`;
  return runMain(name, (argv) => {
    const { values, rest, help } = parseFlags(flags, argv, process.env, prefix);
    if (help) {
      const usage = `node scripts/${name}.ts [FLAGS] ${args ?? ""}`.trimEnd();
      console.log([usage, describeFlags(flags, prefix), note ?? []].flat().join("\n\n"));
      return 0;
    }
    if (args === undefined) checkNoArguments(rest);
    return main(values, rest);
  });
}
