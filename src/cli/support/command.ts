/** The interface of a command, and the handling of flags, help and warnings that commands share. */

import { fstatSync, fsyncSync } from "node:fs";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import type { FlagGroups } from "#lib/flags/flags.ts";
import { checkNoArguments, type ParsedFlags, parseFlags } from "#lib/flags/parse.ts";
import { hasJoinSecret, hideArguments } from "#lib/hide-secrets.ts";
import { exitOnOutputError } from "#lib/terminal/exit-on-output-error.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { formatManual, type Manual } from "./manual.ts";
import type { UnknownVariable } from "./unknown-variables.ts";

/** A separate exit code lets a script start a proxy instead of a member. */
export const EXIT_FULL = 3;

export interface Command extends Manual {
  /** The flags whose `QUORATE_` variables the command reads; `flags` by default. Any other variable causes a warning. */
  readonly variableFlags?: FlagGroups;
  /**
   * @param unknown The variables that no command reads. The command prints or logs their warnings.
   * @returns The exit code.
   */
  readonly run: (argv: readonly string[], unknown: readonly UnknownVariable[]) => Promise<number>;
}

interface CommandDefinition<G extends FlagGroups> extends Omit<Manual, "subcommands"> {
  readonly flags: G;
  /** The maximum number of positional arguments. The default is 0. */
  readonly argumentsMax?: number;
  /** Treats the arguments after `--` as another program's command line, and leaves them out of `args`. */
  readonly wrapsProgram?: boolean;
  /** Throws if a warning is not enough for one of the variables that no command reads. */
  readonly checkVariables?: (unknown: readonly string[], parsed: ParsedFlags<G>) => void;
  /** @returns The exit code. */
  readonly run: (
    values: ParsedFlags<G>["values"],
    args: readonly string[],
    parsed: ParsedFlags<G>,
  ) => number | Promise<number>;
}

/** Adds the parsing of flags and variables, `--help` and the warnings to `run`. Bad usage rejects with a UsageError. */
export function defineCommand<G extends FlagGroups>(definition: CommandDefinition<G>): Command {
  const { flags, help, examples, argumentsMax = 0, wrapsProgram, run } = definition;
  return {
    help,
    examples,
    flags,
    argumentWords: argumentsMax === 0 ? [] : definition.argumentWords,
    // oxlint-disable-next-line require-await -- an exception must reject the promise
    async run(argv, unknown) {
      const parsed = parseFlags(flags, argv, process.env);
      if (parsed.help) return printHelp(formatManual(definition));
      hideCommandLine();
      const { values, rest, afterDashes = [] } = parsed;
      const args = wrapsProgram ? rest.slice(0, rest.length - afterDashes.length) : rest;
      // A misplaced join URL has pushed the other arguments aside, so it is the one to complain about.
      if (args.length > argumentsMax)
        checkNoArguments([...args.filter(hasJoinSecret), ...args.slice(argumentsMax)]);
      const names = unknown.map(({ name }) => name);
      definition.checkVariables?.(names, parsed);
      for (const { warning } of unknown) printNote(`warning: ${warning}`);
      return run(values, args, parsed);
    },
  };
}

/**
 * Replaces the process title if the arguments hold a secret. Every user of the machine can read them with `ps`, and
 * some commands run for years.
 */
export function hideCommandLine(): void {
  const { argv } = process;
  if (hideArguments(argv).some((word, at) => word !== argv[at])) process.title = `quorate ${argv[2]}`;
}

/**
 * Prints a message for the user on standard error, because standard output is for scripts. It escapes control
 * characters, because the message may quote a server.
 */
export function printNote(message: string): void {
  process.stderr.write(`quorate: ${message.split("\n").map(toPrintable).join("\n  ")}\n`);
}

/** Prints a line that may contain text from another machine. */
export function printLine(line: string): void {
  process.stdout.write(`${toPrintable(line)}\n`);
}

/**
 * Makes the output so far durable if the shell has redirected it to a file. Call it after printing something that
 * cannot be shown again, or that a service will need at the next boot.
 * @throws EnvironmentError disk_error
 */
export function syncOutput(): void {
  try {
    for (const { fd } of [process.stdout, process.stderr]) if (fstatSync(fd).isFile()) fsyncSync(fd);
  } catch (cause) {
    throw new EnvironmentError("disk_error", `cannot save this command's output: ${getErrorMessage(cause)}`, {
      advice: "check the disk of the file that it is redirected to",
      cause,
    });
  }
}

/** Rewrites `help COMMAND [SUBCOMMAND]` as `COMMAND [SUBCOMMAND] --help`. It drops flags, which could hide `--help`. */
export function expandHelp(argv: readonly string[]): readonly string[] {
  return argv[0] === "help" ? [...argv.slice(1).filter((word) => !word.startsWith("-")), "--help"] : argv;
}

/** Whether the argument that should name a subcommand is missing, or asks for help. */
export function needsHelp(word: string | undefined): word is "help" | "--help" | "-help" | "-h" | undefined {
  return word === undefined || ["help", "--help", "-help", "-h"].includes(word);
}

/** Prints help and returns the exit code. A missing subcommand is a usage error. */
export function printHelp(help: string, isMissing = false): number {
  exitOnOutputError();
  (isMissing ? process.stderr : process.stdout).write(help);
  return isMissing ? 2 : 0;
}
