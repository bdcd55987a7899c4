/** Runs a command: finds it, reads flags and environment variables, prints help, and reports failures. */

import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { type Environment, valuesOf, withVariables } from "#lib/flags/parse.ts";
import { unknownVariables, unknownVariableWarning } from "#lib/flags/unknown-variables.ts";
import { quoted } from "#lib/go/quote.ts";
import { suggestion } from "#lib/suggestion.ts";
import { RemovedCommandError, refuseRemoved } from "../removed-commands.ts";
import type { CommandGroup, CommandTable, Explanation } from "./command.ts";
import { ETCDCTL_DIALECT, FlagError, readFlags } from "./command-line/etcdctl-dialect.ts";
import { findCommand } from "./command-line/find-command.ts";
import { CallFailure, ExitCode, Failure, type FailureStyle } from "./exit.ts";
import { exitOnOutputError, write } from "./output.ts";
import { systemErrorText } from "./system-error.ts";

const PREFIX = ETCDCTL_DIALECT.variablePrefix;
const NAME = "quorate ctl";
const VERSION_FLAGS: readonly string[] = ["--version", "-version", "-v"];
/** The hidden command that the completion scripts call. */
const COMPLETE = "__complete";

/** @returns the exit code. */
export async function dispatch<S>(
  table: CommandTable<S>,
  argv: readonly string[],
  environment: Environment,
): Promise<number> {
  exitOnOutputError();
  const root: CommandGroup<S> = {
    summary: "manage keys and clusters with etcdctl's commands",
    commands: table.commands,
  };
  if (argv[0] === COMPLETE) {
    const { candidates } = await import("./command-line/complete.ts");
    for (const [word, description] of await candidates(root, table.flags, argv.slice(1)))
      write(`${word}\t${description}\n`);
    return 0;
  }
  const isHelp = argv[0] === "help";
  const line = isHelp ? argv.slice(1) : VERSION_FLAGS.includes(argv[0] ?? "") ? ["version"] : argv;
  const { words, entry, rest, unknown } = findCommand(root, table.flags, line);
  const name = [NAME, ...words].join(" ");
  const { prefix } = table;
  if ("commands" in entry) {
    if (unknown !== undefined) {
      refuseRemoved(`${name} ${unknown}`);
      const near = suggestion("", unknown, Object.keys(entry.commands));
      return fail(prefix, table.unknownCommandCode, {
        message: `unknown command ${quoted(unknown)} for ${quoted(name)}`,
        hint: `${near.slice(2)} Run '${name} --help' for usage.`.trim(),
      });
    }
    const { groupHelp } = await import("./command-line/help.ts");
    write(groupHelp(name, entry, table.flags));
    return 0;
  }
  const command = await entry.load();
  try {
    const flags = { ...table.flags, ...command.flags };
    const read = readFlags(flags, rest);
    if (read.isHelp || isHelp) {
      const { commandHelp } = await import("./command-line/help.ts");
      write(commandHelp(name, entry.summary, command, table.flags));
      return 0;
    }
    const given = withVariables(table.flags, read.given, environment, ETCDCTL_DIALECT);
    warnOfUnknown(table, environment);
    const session = table.open(given, environment);
    return await runIn(table, session, () =>
      command.run(session, read.args, valuesOf(command.flags, given), read.afterDashes),
    );
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    const hint = error.hint || `'${name} --help' lists the flags`;
    return fail(prefix, ExitCode.error, { message: error.message, hint });
  }
}

async function runIn<S>(table: CommandTable<S>, session: S, run: () => Promise<void>): Promise<number> {
  try {
    await run();
    return 0;
  } catch (error) {
    const { cause, style }: { readonly cause?: unknown; readonly style: FailureStyle } =
      error instanceof CallFailure ? error : { cause: error, style: { exitCode: ExitCode.error } };
    if (cause instanceof RemovedCommandError) throw cause;
    if (cause instanceof Failure) return fail(table.prefix, cause.exitCode, cause);
    const explanation = (await table.explain(session, cause)) ?? explainSystemError(cause);
    if (explanation === undefined) throw error;
    const message = style.message?.(explanation.message, cause) ?? explanation.message;
    return fail(table.prefix, style.exitCode, { ...explanation, message });
  } finally {
    table.close(session);
  }
}

/** Describes errors such as a full disk or a domain without records. Node marks system errors with `syscall`. */
function explainSystemError(error: unknown): Explanation | undefined {
  if (error instanceof EnvironmentError || error instanceof RefusedError) return { message: error.message };
  return error instanceof Error && "syscall" in error ? { message: systemErrorText(error) } : undefined;
}

/** A misspelled flag is rejected, but a misspelled variable would otherwise be ignored silently. */
function warnOfUnknown<S>({ flags, variables }: CommandTable<S>, environment: Environment): void {
  for (const name of unknownVariables(environment, [{ flags }], PREFIX))
    if (!variables.includes(name))
      process.stderr.write(`warning: ${unknownVariableWarning(name, [{ flags }], PREFIX)}\n`);
}

/** An empty message means that the command has already printed the error. */
function fail(prefix: string, exitCode: number, { message, hint = "" }: Explanation): number {
  const line = message === "" ? "" : `${prefix}${message}\n`;
  process.stderr.write(`${line}${hint === "" ? "" : `hint: ${hint}\n`}`);
  return exitCode;
}
