/** What the tools of `quorate ctl` and `quorate pki` begin with: flags, help, and what they are to work on. */
import { describeFlags, type FlagGroups } from "../lib/flags/flags.ts";
import { type ParsedFlags, parseFlags, refuseArguments } from "../lib/flags/parse.ts";
import { tellWarnings } from "./client-flags.ts";
import type { Command } from "./run.ts";

export interface ToolOptions<G extends FlagGroups> {
  readonly flags: G;
  /** Ahead of the list of flags. */
  readonly help: string;
  /** How many arguments that are no flags it takes at most; 1 without. */
  readonly argumentsMax?: number;
  /**
   * @param given The first argument that is no flag, if there is one. @param all All of them.
   * @returns the exit code.
   */
  readonly run: (
    values: ParsedFlags<G>["values"],
    given: string | undefined,
    all: readonly string[],
  ) => number | Promise<number>;
}

export function toolCommand<G extends FlagGroups>(options: ToolOptions<G>): Command {
  const { flags, help, argumentsMax = 1, run } = options;
  return {
    flags,
    // oxlint-disable-next-line require-await -- what is thrown is to come out of the promise
    async run(argv, warnings) {
      const parsed = parseFlags(flags, argv, process.env);
      if (parsed.help) {
        process.stdout.write(`${help}\n${describeFlags(flags)}\n`);
        return 0;
      }
      refuseArguments(parsed.rest.slice(argumentsMax));
      tellWarnings(warnings);
      return run(parsed.values, parsed.rest[0], parsed.rest);
    },
  };
}
