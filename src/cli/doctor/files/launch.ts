/** How a member is started: its arguments, its variables, and where it runs. Every file format is reduced to this. */

import { basename } from "node:path";
import { ETCD_PREFIX } from "#etcd-core/config/etcd-dialect.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { RefusedError } from "#lib/errors.ts";
import { toVariableName } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import type { Finding } from "../finding.ts";
import { isUnknown, unknownValue } from "./unknown-value.ts";
import { parseShellCommand } from "./words.ts";

export interface MemberInvocation {
  /** Undefined for a file that does not name the program. */
  readonly program: "etcd" | "quorate" | undefined;
  /** The name or path of etcd in the command. */
  readonly executable?: string;
  readonly argv: readonly string[];
  readonly environment: Environment;
  /** The arguments of the `quorate join` that starts the program, if any. */
  readonly joinArgv?: readonly string[];
}

export interface InspectedLaunch extends MemberInvocation {
  /** The file, and the part of it, that describes the member. Empty for a command line. */
  readonly origin: string;
  readonly site: LaunchSite;
  /** Mistakes in the file itself. */
  readonly findings: readonly Finding[];
}

export interface LaunchSite {
  /** Resolves a path of the member, which may be relative to its unit's working directory. */
  readonly resolvePath: (path: string) => string;
  readonly account?: SystemAccount;
}

/** The restrictions that systemd puts on a member. */
export interface SystemAccount {
  /** Empty for root. */
  readonly user: string;
  readonly groups: readonly string[];
  /** Directories that systemd creates and hands over to the user. */
  readonly managed: readonly string[];
  /** The only other writable directories. Undefined if the file system is not mounted read-only. */
  readonly writable: readonly string[] | undefined;
}

/** The site of a member that runs in doctor's own working directory. */
export const LOCAL_SITE: LaunchSite = { resolvePath: (path) => path };

export const notUnderstoodError = (reason: string): RefusedError =>
  new RefusedError("file_not_understood", reason);

/** Describes a member that starts in a way that doctor cannot follow, so that none of its settings is certain. */
const unknownInvocation = (reason: string): MemberInvocation => ({
  program: undefined,
  argv: [unknownValue(reason)],
  environment: {},
});

const ETCD_PROGRAM = /^etcd(?:-?v?\d[\d.]*|-wrapper)?$/;
const MEMBER_IN_SCRIPT = /(?:^|[\s/])(?:etcd|quorate (?:node|join))(?:\s+[-$\\]|\s*$)/m;
const IN_SCRIPT = "a shell script starts the member, and doctor does not run scripts";

/**
 * Finds the member in a command, even behind `env`, `quorate join` or a simple `sh -c`.
 * @returns undefined if the command starts something else.
 * @throws RefusedError for a quote that is not closed.
 */
export function parseInvocation(
  command: readonly string[],
  environment: Environment,
): MemberInvocation | undefined {
  const [first = "", ...rest] = command;
  const [, variable, value] = /^(\w+)=(.*)$/s.exec(first) ?? [];
  if (variable !== undefined) return parseInvocation(rest, { ...environment, [variable]: value });
  const name = basename(first);
  if (name === "env" || name === "exec") return parseInvocation(rest, environment);
  if (name === "quorate" && rest[0] === "node")
    return { program: "quorate", argv: rest.slice(1), environment };
  if (name === "quorate" && rest[0] === "join") return parseJoinInvocation(rest.slice(1), environment);
  if (ETCD_PROGRAM.test(name))
    return rest[0] === "gateway" || rest[0] === "grpc-proxy"
      ? undefined
      : { program: "etcd", executable: first, argv: rest, environment };
  const script = rest.find((word) => !word.startsWith("-")) ?? "";
  if (!/^(?:ba|da|a)?sh$/.test(name) || !MEMBER_IN_SCRIPT.test(script)) return undefined;
  const words = parseShellCommand(script, environment);
  return (
    (words && parseInvocation(words, environment)) ??
    (words === undefined || words.some(isUnknown) ? unknownInvocation(IN_SCRIPT) : undefined)
  );
}

/**
 * Finds the member that `quorate join` wraps. The agent treats a program of any name as etcd, and by default runs the
 * etcd on the PATH.
 */
function parseJoinInvocation(joinArgv: readonly string[], environment: Environment): MemberInvocation {
  const command = joinArgv.includes("--") ? joinArgv.slice(joinArgv.indexOf("--") + 1) : ["etcd"];
  return {
    program: "etcd",
    argv: command.slice(1),
    environment,
    ...parseInvocation(command, environment),
    joinArgv,
  };
}

/** Drops the variables that are not settings and only serve to build `text`, such as `ETCD_OPTS`. */
export function dropHelperVariables(environment: Environment, text: string): Environment {
  const used = new Set(Array.from(text.matchAll(/\$[{(]?(\w+)/g), ([, name]) => name));
  for (const flag of Object.keys(NODE_FLAGS)) used.delete(toVariableName(flag, ETCD_PREFIX));
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !used.has(name)));
}
