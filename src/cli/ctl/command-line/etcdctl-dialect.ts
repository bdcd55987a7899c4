/** etcdctl's flag syntax and error texts, which come from github.com/spf13/pflag. Pure. */

import { unreachable } from "#lib/assert.ts";
import { getErrorMessage } from "#lib/errors.ts";
import type { FlagTable } from "#lib/flags/flags.ts";
import {
  type BadValue,
  type CommandLine,
  type Dialect,
  type FlagProblem,
  readCommandLine,
} from "#lib/flags/parse.ts";
import { goQuote } from "#lib/go/quote.ts";
import { CtlError, ExitCode } from "../exit.ts";

export const ETCDCTL_DIALECT: Dialect = {
  variablePrefix: "ETCDCTL_",
  flagPattern: /^-./s,
  hasShortFlags: true,
  error: flagError,
};

/** An invalid flag or variable. The exit code is 1, as in etcdctl. */
export class FlagError extends CtlError {
  constructor(message: string, hint?: string) {
    super(ExitCode.error, message, hint);
  }
}

/** @throws FlagError */
export function readFlags(flags: FlagTable, argv: readonly string[]): CommandLine {
  return readCommandLine(flags, argv, ETCDCTL_DIALECT);
}

function flagError(problem: FlagProblem): FlagError {
  switch (problem.type) {
    case "badSyntax":
      return new FlagError(`bad flag syntax: ${problem.argument}`);
    case "unknownFlag":
      if (problem.letters === undefined)
        return new FlagError(`unknown flag: --${problem.name}`, problem.hint);
      return new FlagError(
        `unknown shorthand flag: '${problem.name}' in -${problem.letters}`,
        "put -- before an argument that begins with -",
      );
    case "missingValue": {
      const { name, flag, letters } = problem;
      const shown = letters === undefined ? `--${name}` : `'${flag.short}' in -${letters}`;
      return new FlagError(`flag needs an argument: ${shown}`);
    }
    case "badValue":
      return valueError(problem);
    default:
      return unreachable(problem);
  }
}

function valueError({ name, flag, text, variable, cause }: BadValue): FlagError {
  const value = goQuote(text);
  const why =
    flag.type === "bool" ? `strconv.ParseBool: parsing ${value}: invalid syntax` : getErrorMessage(cause);
  if (variable !== undefined)
    return new FlagError(`invalid value ${value} for ${variable}: ${why}`, "correct or unset the variable");
  const shown = flag.short === undefined ? `--${name}` : `-${flag.short}, --${name}`;
  return new FlagError(`invalid argument ${value} for ${goQuote(shown)} flag: ${why}`);
}
