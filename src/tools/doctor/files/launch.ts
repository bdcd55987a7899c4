/** How a member is started: its arguments, its variables, and where it runs. Every file format is reduced to this. */

import { basename, join, relative, resolve } from "node:path";
import { ETCD_PREFIX } from "#etcd/config/etcd-dialect.ts";
import { NODE_FLAGS } from "#etcd/config/node-flags.ts";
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
  /** The container image, with its tag. */
  readonly image?: string;
  /** Mistakes in the file itself. */
  readonly findings: readonly Finding[];
}

export interface LaunchSite {
  /** The network that the member uses. Ports and peers can only be tested if it is this machine's network. */
  readonly network: "local" | "container" | "remote";
  /** Translates a path of the member. Returns undefined if the file is not visible on this machine. */
  readonly localPath: (path: string) => string | undefined;
  /** Files that will exist when the member starts, by path. */
  readonly embedded?: ReadonlyMap<string, string>;
  /** All names and addresses of a container network, each with the container that it belongs to. */
  readonly hosts?: ReadonlyMap<string, string>;
  /** True if sample values replace the member's name or address, which are only known at its start. */
  readonly isTemplate?: boolean;
  /** The ports of a container that are published on its host. */
  readonly published?: readonly number[];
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

export interface Mount {
  /** Undefined for a volume that has no known path on this machine. */
  readonly source: string | undefined;
  readonly target: string;
}

/** The site of a member that runs directly on this machine. */
export const LOCAL_SITE: LaunchSite = { network: "local", localPath: (path) => path };

/** Replaces an address that is assigned at boot. RFC 5737 reserves it for examples. */
export const SAMPLE_ADDRESS = "192.0.2.1";

export const notUnderstoodError = (reason: string): RefusedError =>
  new RefusedError("file_not_understood", reason);

/** Describes a member that starts in a way that doctor cannot follow, so that none of its settings is certain. */
export const unknownInvocation = (reason: string): MemberInvocation => ({
  program: undefined,
  argv: [unknownValue(reason)],
  environment: {},
});

/** Whether a path is the folder itself or lies below it. Links are not followed. */
export const isInside = (path: string, folder: string): boolean =>
  relative(folder, path).split("/")[0] !== "..";

/** Translates a container's path with the deepest mount that contains it. */
export function resolveMountedPath(
  mounts: readonly Mount[],
  workingDirectory: string,
  path: string,
): string | undefined {
  const absolute = resolve("/", workingDirectory, path);
  const mount = mounts
    .toSorted((a, b) => b.target.length - a.target.length)
    .find(({ target }) => isInside(absolute, target));
  if (mount?.source === undefined || isUnknown(mount.source)) return undefined;
  return join(mount.source, relative(mount.target, absolute));
}

const ETCD_PROGRAM = /^etcd(?:-?v?\d[\d.]*|-wrapper)?$/;
const MEMBER_IN_SCRIPT = /(?:^|[\s/])(?:etcd|quorate (?:node|join))(?:\s+[-$\\]|\s*$)/m;
const IN_SCRIPT = "a shell script starts the member, and doctor does not run scripts";
const MEMBER_SETTING = /(?:^| )(?:--?|ETCD_)(?:initial.advertise.peer|listen.peer|advertise.client).urls/i;
/** The images whose entry points doctor knows: quorate's, the etcd project's, Kubernetes's and Bitnami's, also at a mirror. */
const KNOWN_IMAGE =
  /^(?:(?:.*\/)?quorate|(?:(?:.*\/)?(?:coreos|etcd-development|bitnami\w*|(?:\w+\.)?k8s\.[\w.]+)\/)?etcd(?:-a(?:md|rm)64)?)(?:[:@][^/]*)?$/;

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

export interface Container {
  readonly image: string;
  /** True if the image is built from a Dockerfile, so that its name says nothing. */
  readonly isBuilt?: boolean;
  /** Empty if the container uses the image's own entry point. */
  readonly entryPoint: readonly string[];
  readonly args: readonly string[];
  readonly environment: Environment;
}

/**
 * Finds the member that a container runs, or returns undefined if it runs something else.
 * @throws RefusedError for a quote that is not closed.
 */
export function parseContainerInvocation(container: Container): MemberInvocation | undefined {
  const { image, isBuilt = false, entryPoint, environment } = container;
  const command = getContainerCommand(container);
  const found = parseInvocation(command, { ...getImageDefaults(image, command), ...environment });
  const isKnown =
    entryPoint.length > 0 || (KNOWN_IMAGE.test(image) && (!isBuilt || found?.program === "quorate"));
  if (found !== undefined && isKnown) return found;
  if (found === undefined && !MEMBER_SETTING.test([...command, ...Object.keys(environment)].join(" ")))
    return undefined;
  return unknownInvocation(
    isKnown
      ? `the container starts \`${command.slice(0, 2).join(" ")}\`, which may change the member's settings`
      : `the entry point of the image ${isBuilt ? "that is built" : image} may add flags`,
  );
}

/** Without an entry point, the image's name decides which program runs. */
function getContainerCommand({ image, entryPoint, args }: Container): readonly string[] {
  if (entryPoint.length > 0) return [...entryPoint, ...args];
  const name = basename(image).replace(/[:@].*/, "");
  if (name === "quorate") return ["quorate", ...args];
  return /^etcd(?:-a(?:md|rm)64)?$/.test(name) && (args[0]?.startsWith("-") ?? true)
    ? ["etcd", ...args]
    : args;
}

/** Returns the defaults that an image sets. Bitnami's image listens on all addresses by default. */
function getImageDefaults(image: string, command: readonly string[]): Environment {
  return /bitnami\w*\/etcd/.test(image) && command.length === 1
    ? {
        ETCD_DATA_DIR: "/bitnami/etcd/data",
        ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:2379",
        ETCD_ADVERTISE_CLIENT_URLS: "http://127.0.0.1:2379",
      }
    : {};
}

/** Drops the variables that are not settings and only serve to build `text`, such as `ETCD_OPTS`. */
export function dropHelperVariables(environment: Environment, text: string): Environment {
  const used = new Set(Array.from(text.matchAll(/\$[{(]?(\w+)/g), ([, name]) => name));
  for (const flag of Object.keys(NODE_FLAGS)) used.delete(toVariableName(flag, ETCD_PREFIX));
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !used.has(name)));
}
