/** `quorate ctl`: finds a command, reads flags and environment variables, prints help, and reports failures. */

import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { type Environment, valuesOf, withVariables } from "#lib/flags/parse.ts";
import { unknownVariables, unknownVariableWarning } from "#lib/flags/unknown-variables.ts";
import { quoted } from "#lib/go/quote.ts";
import { hideUrlSecrets } from "#lib/hide-secrets.ts";
import { suggestion } from "#lib/suggestion.ts";
import { exitOnOutputError } from "#lib/terminal/exit-on-output-error.ts";
import { RemovedCommandError, refuseRemoved } from "../removed-commands.ts";
import { ETCDCTL_DIALECT, FlagError, readFlags } from "./command-line/etcdctl-dialect.ts";
import { findCommand } from "./command-line/find-command.ts";
import { ROOT } from "./commands.ts";
import { CallFailure, ExitCode, Failure, type FailureStyle } from "./exit.ts";
import { GLOBAL_FLAGS } from "./global-flags.ts";
import { write } from "./output.ts";
import { Session } from "./session.ts";
import { systemErrorText } from "./system-error.ts";

const PREFIX = ETCDCTL_DIALECT.variablePrefix;
const NAME = "quorate ctl";
const VERSION_FLAGS: readonly string[] = ["--version", "-version", "-v"];
/** Known environment variables that belong to no flag. */
const OTHER_VARIABLES: readonly string[] = ["ETCDCTL_API", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"];
/** These commands ignore `ETCDCTL_API`, because a member's files serve both APIs. */
const FILE_COMMANDS: readonly string[] = ["backup", "snapshot", "wal"];

interface Explanation {
  /** The message in etcdctl's wording. */
  readonly message: string;
  readonly hint?: string | undefined;
}

/** @returns the exit code. @throws RemovedCommandError */
export async function runCtl(argv: readonly string[], environment: Environment): Promise<number> {
  const api = environment["ETCDCTL_API"] || "3";
  if (api === "3" || FILE_COMMANDS.includes(argv[0] ?? "")) return dispatch(argv, environment);
  refuseRemoved(`ETCDCTL_API=${api} ${NAME}`);
  process.stderr.write(`unsupported API version: ${api}\nhint: ETCDCTL_API must be 3, not ${quoted(api)}\n`);
  return ExitCode.error;
}

async function dispatch(argv: readonly string[], environment: Environment): Promise<number> {
  exitOnOutputError();
  const isHelp = argv[0] === "help";
  const line = isHelp ? argv.slice(1) : VERSION_FLAGS.includes(argv[0] ?? "") ? ["version"] : argv;
  const { words, entry, rest, unknown } = findCommand(ROOT, GLOBAL_FLAGS, line);
  const name = [NAME, ...words].join(" ");
  if ("commands" in entry) {
    if (unknown !== undefined) {
      refuseRemoved(`${name} ${unknown}`);
      const near = suggestion("", unknown, Object.keys(entry.commands));
      return fail(ExitCode.error, {
        message: `unknown command ${quoted(unknown)} for ${quoted(name)}`,
        hint: `${near.slice(2)} Run '${name} --help' for usage.`.trim(),
      });
    }
    const { groupHelp } = await import("./command-line/help.ts");
    write(groupHelp(name, entry, GLOBAL_FLAGS));
    return 0;
  }
  const command = await entry.load();
  try {
    const flags = { ...GLOBAL_FLAGS, ...command.flags };
    const read = readFlags(flags, rest);
    if (read.isHelp || isHelp) {
      const { commandHelp } = await import("./command-line/help.ts");
      write(commandHelp(name, entry, command, GLOBAL_FLAGS));
      return 0;
    }
    const given = withVariables(GLOBAL_FLAGS, read.given, environment, ETCDCTL_DIALECT);
    warnOfUnknown(environment);
    const session = new Session(valuesOf(GLOBAL_FLAGS, given), new Set(given.keys()), environment);
    return await runIn(session, () =>
      command.run(session, read.args, valuesOf(command.flags, given), read.afterDashes),
    );
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    const hint = error.hint || `'${name} --help' lists the flags`;
    return fail(ExitCode.error, { message: error.message, hint });
  }
}

async function runIn(session: Session, run: () => Promise<void>): Promise<number> {
  try {
    await run();
    return 0;
  } catch (error) {
    const { cause, style }: { readonly cause?: unknown; readonly style: FailureStyle } =
      error instanceof CallFailure ? error : { cause: error, style: { exitCode: ExitCode.error } };
    if (cause instanceof RemovedCommandError) throw cause;
    if (cause instanceof Failure) return fail(cause.exitCode, cause);
    const explanation = (await explainCallError(session, cause)) ?? explainSystemError(cause);
    if (explanation === undefined) throw error;
    const message = style.message?.(explanation.message) ?? explanation.message;
    return fail(style.exitCode, { ...explanation, message });
  } finally {
    session.close();
  }
}

/** Describes a failed call and suggests a fix. Returns undefined for any other error. */
async function explainCallError(session: Session, error: unknown): Promise<Explanation | undefined> {
  const { RpcError } = await import("#wire/proto/rpc-error.ts");
  if (!(error instanceof RpcError)) return undefined;
  const { hintFor, textOf } = await import("./explain.ts");
  const message = textOf(error);
  return { message, hint: await hintFor(session, message) };
}

/** Describes errors such as a full disk or a domain without records. Node marks system errors with `syscall`. */
function explainSystemError(error: unknown): Explanation | undefined {
  if (error instanceof EnvironmentError || error instanceof RefusedError) return { message: error.message };
  return error instanceof Error && "syscall" in error ? { message: systemErrorText(error) } : undefined;
}

/** A misspelled flag is rejected, but a misspelled variable would otherwise be ignored silently. */
function warnOfUnknown(environment: Environment): void {
  const known = [{ flags: GLOBAL_FLAGS }];
  for (const name of unknownVariables(environment, known, PREFIX))
    if (!OTHER_VARIABLES.includes(name))
      process.stderr.write(`warning: ${unknownVariableWarning(name, known, PREFIX)}\n`);
}

/** An empty message means that the command has already printed the error. */
function fail(exitCode: number, { message, hint = "" }: Explanation): number {
  const line = message === "" ? "" : `Error: ${message}\n`;
  process.stderr.write(hideUrlSecrets(`${line}${hint === "" ? "" : `hint: ${hint}\n`}`));
  return exitCode;
}
