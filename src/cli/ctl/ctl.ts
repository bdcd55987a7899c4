/** `quorate ctl`: finds a command, reads flags and environment variables, and reports failures. */

import { describeUnknownVariable, findUnknownVariables } from "#cli/support/unknown-variables.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { type FlagTable, isSwitch } from "#lib/flags/flags.ts";
import { type Environment, findFlag, resolveFlagValues, withVariables } from "#lib/flags/parse.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { goQuote } from "#lib/go/quote.ts";
import { hideUrlSecrets } from "#lib/hide-secrets.ts";
import { exitOnOutputError } from "#lib/terminal/exit-on-output-error.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import type { CommandEntry, CommandGroup, Commands } from "./command.ts";
import { ETCDCTL_DIALECT, FlagError, readFlags } from "./command-line/etcdctl-dialect.ts";
import { CTL_ROOT } from "./commands.ts";
import { CtlError, ExitCode, formatCtlError } from "./exit.ts";
import { findHint } from "./explain.ts";
import { GLOBAL_FLAGS } from "./global-flags.ts";
import { CtlSession } from "./session.ts";

const PREFIX = ETCDCTL_DIALECT.variablePrefix;
const NAME = "quorate ctl";
const VERSION_FLAGS: readonly string[] = ["--version", "-version", "-v"];
/** Known environment variables that belong to no flag. */
const OTHER_VARIABLES: readonly string[] = ["ETCDCTL_API", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"];
/** These commands ignore `ETCDCTL_API`, because a member's files serve both APIs. */
const FILE_COMMANDS: readonly string[] = ["backup", "snapshot", "wal"];
/** etcdctl's commands for v2 keys. They are not mapped to v3 commands, because the two APIs have separate keys. */
const V2_API_HINT =
  "unset ETCDCTL_API, or use etcd's own etcdctl, whose v2 commands work with nodes that have --enable-v2";

/**
 * Runs a command line, and returns the exit code.
 * @param help Prints the help of an entry, such as `quorate ctl lease`, and returns the exit code.
 */
export async function runCtl(
  argv: readonly string[],
  environment: Environment,
  help: (name: string, entry: CommandEntry | CommandGroup) => Promise<number>,
): Promise<number> {
  const [first = ""] = argv;
  const line = first === "help" ? argv.slice(1) : VERSION_FLAGS.includes(first) ? ["version"] : argv;
  const { words, entry, rest, unknown } = findCommand(CTL_ROOT, GLOBAL_FLAGS, line);
  const api = environment["ETCDCTL_API"] || "3";
  if (api !== "3" && !FILE_COMMANDS.includes(words[0] ?? "")) {
    process.stderr.write(`unsupported API version: ${api}\n`);
    return fail(ExitCode.error, "", api === "2" ? V2_API_HINT : `ETCDCTL_API must be 3, not ${goQuote(api)}`);
  }
  exitOnOutputError();
  const name = [NAME, ...words].join(" ");
  if ("commands" in entry) {
    if (unknown === undefined) return help(name, entry);
    const near = suggestName("", unknown, Object.keys(entry.commands));
    const { ETCD_COMMANDS } = await import("#cli/support/etcd-commands.ts");
    const equivalent = entry === CTL_ROOT ? ETCD_COMMANDS.get(unknown) : undefined;
    const hint = equivalent ?? `${near ?? ""} Run '${name} --help' for usage.`.trim();
    return fail(ExitCode.error, `unknown command ${goQuote(unknown)} for ${goQuote(name)}`, hint);
  }
  const command = await entry.load();
  let session: CtlSession | undefined;
  try {
    const read = readFlags({ ...GLOBAL_FLAGS, ...command.flags }, rest);
    if (read.isHelp || first === "help") return await help(name, entry);
    const given = withVariables(GLOBAL_FLAGS, read.given, environment, ETCDCTL_DIALECT);
    warnAboutUnknownVariables(environment);
    session = new CtlSession({
      values: resolveFlagValues(GLOBAL_FLAGS, given),
      given: new Set(given.keys()),
      typed: new Set(read.given.keys()),
      environment,
    });
    await command.run(session, read.args, resolveFlagValues(command.flags, given), read.afterDashes);
    return 0;
  } catch (error) {
    const { exitCode, message, hint, cause } =
      error instanceof CtlError
        ? error
        : new CtlError(ExitCode.error, formatCtlError(error), undefined, error);
    if (error instanceof FlagError)
      return fail(exitCode, message, hint || `'${name} --help' lists the flags`);
    return fail(
      exitCode,
      message,
      session && cause instanceof RpcError ? await findHint(session, formatCtlError(cause)) : hint,
    );
  } finally {
    session?.close();
  }
}

/**
 * Warns about unknown `ETCDCTL_` variables. A misspelled flag is rejected, but a misspelled variable would otherwise be
 * ignored silently.
 */
function warnAboutUnknownVariables(environment: Environment): void {
  const known = [{ flags: GLOBAL_FLAGS }];
  for (const name of findUnknownVariables(environment, known, PREFIX))
    if (!OTHER_VARIABLES.includes(name))
      process.stderr.write(`warning: ${describeUnknownVariable(name, known, PREFIX)}\n`);
}

/**
 * Prints an error and its hint, and returns the exit code. An empty message means that the command has already printed
 * the error. Both texts are sanitized, because they may quote a server.
 */
function fail(exitCode: number, message: string, hint = ""): number {
  const text = `${message === "" ? "" : `Error: ${message}\n`}${hint === "" ? "" : `hint: ${hint}\n`}`;
  process.stderr.write(hideUrlSecrets(text).split("\n").map(toPrintable).join("\n"));
  return exitCode;
}

interface CommandMatch {
  readonly words: readonly string[];
  /** The command, or a group if the line ends before it names a command. */
  readonly entry: CommandEntry | CommandGroup;
  /** The line without the command's words. */
  readonly rest: readonly string[];
  /** The word that matched no command of the group. */
  readonly unknown?: string;
}

/**
 * Finds the command in a command line. Its words may be abbreviated and mixed with flags.
 * @param flags The global flags, needed to know which of them take a value.
 */
export function findCommand(root: CommandGroup, flags: FlagTable, argv: readonly string[]): CommandMatch {
  let entry: CommandEntry | CommandGroup = root;
  const words: string[] = [];
  const rest = [...argv];
  while ("commands" in entry) {
    const at: number = findFirstArgument(rest, flags, entry.commands);
    const typed: string | undefined = at === -1 ? undefined : rest[at];
    if (typed === undefined) return { words, entry, rest };
    const name: string | undefined = resolveCommandName(entry.commands, typed);
    const next: CommandEntry | CommandGroup | undefined =
      name === undefined ? undefined : entry.commands[name];
    if (name === undefined || next === undefined) return { words, entry, rest, unknown: typed };
    rest.splice(at, 1);
    words.push(name);
    entry = next;
  }
  return { words, entry, rest };
}

/** Resolves a name or an unambiguous prefix of one. */
function resolveCommandName(commands: Commands, typed: string): string | undefined {
  if (Object.hasOwn(commands, typed)) return typed;
  const [only, ...others] = Object.keys(commands).filter((name) => name.startsWith(typed));
  return others.length === 0 ? only : undefined;
}

/** Returns the index of the first positional argument, or -1. */
function findFirstArgument(argv: readonly string[], flags: FlagTable, commands: Commands): number {
  for (let at = 0; at < argv.length; at += 1) {
    const argument = argv[at] ?? "";
    if (argument === "--") return -1;
    if (!argument.startsWith("-") || argument === "-") return at;
    if (argument.includes("=")) continue;
    const flag =
      findFlag(flags, argument.replace(/^--?/, ""))?.flag ??
      Object.values(flags).find(({ short }) => argument === `-${short}`);
    const next = argv[at + 1] ?? "";
    // The command's own flags are not known yet. The word after such a flag is its value unless it names a command.
    const isValue =
      flag === undefined ? !next.startsWith("-") && !Object.hasOwn(commands, next) : !isSwitch(flag);
    if (isValue) at += 1;
  }
  return -1;
}
