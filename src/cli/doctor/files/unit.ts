/** Works out how systemd starts a unit's member. Sources: systemd.service(5), "Command lines", and systemd.exec(5). */

import { existsSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import type { Environment } from "#lib/flags/parse.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";
import { readEnvironmentFile } from "./environment-file.ts";
import { type FileTree, localFiles } from "./file-tree.ts";
import {
  dropHelperVariables,
  type InspectedLaunch,
  type MemberInvocation,
  notUnderstoodError,
  parseInvocation,
  type SystemAccount,
} from "./launch.ts";
import { PACKAGED_UNIT_NAME } from "./packaged-unit.ts";
import { expandSpecifiers, type Unit } from "./unit-file.ts";
import { ANY_VARIABLE, lookUp, unknownValue } from "./unknown-value.ts";
import { splitSystemdWords } from "./words.ts";

/**
 * Returns the member that a unit starts.
 * @throws RefusedError if the unit starts no member; EnvironmentError for a file that cannot be read.
 */
export function readUnitLaunch(unit: Unit, files: FileTree): InspectedLaunch {
  const findings = [...unit.findings, ...assessCommands(unit)];
  const environment = readEnvironment(unit, files, findings);
  const line = unit.directives.get("ExecStart")?.at(-1);
  const command = line === undefined ? [] : parseCommand(unit, line, environment);
  const [executable = ""] = command;
  const invocation: MemberInvocation | undefined =
    line === undefined
      ? { program: undefined, argv: [], environment }
      : parseInvocation(command, environment);
  if (invocation === undefined)
    throw notUnderstoodError(`it starts \`${command.slice(0, 2).join(" ")}\`, not etcd or \`quorate node\``);
  if (
    line === undefined &&
    findings.every(({ severity }) => severity !== "error") &&
    !Object.keys(environment).some((name) => name.startsWith("ETCD_"))
  )
    throw notUnderstoodError("it has no command and no ETCD_ variables");
  findings.push(...assessReferences(line ?? "", invocation.joinArgv ?? invocation.argv, environment));
  const account = readAccount(unit);
  const directory = getDirectiveValues(unit, "WorkingDirectory").at(-1) ?? "/";
  for (const path of files === localFiles ? [executable, directory] : []) {
    if (isAbsolute(path) && !existsSync(path) && !account.managed.includes(resolve(path)))
      findings.push(describeMissingPath(unit, path));
  }
  return {
    ...invocation,
    environment: dropHelperVariables(invocation.environment, line ?? ""),
    origin: unit.paths.join(", "),
    site: { resolvePath: (path) => resolve(directory.replace(/^-/, ""), path), account },
    findings,
  };
}

/** How a unit starts `quorate serve`. */
export interface ServiceUnit extends Pick<InspectedLaunch, "origin" | "environment" | "findings"> {
  readonly name: string;
  /** The arguments after `serve`. */
  readonly argv: readonly string[];
}

/** Returns undefined if the unit does not start a discovery service. @throws The same errors as `readUnitLaunch`. */
export function readServiceUnit(unit: Unit): ServiceUnit | undefined {
  const line = unit.directives.get("ExecStart")?.at(-1) ?? "";
  if (!/(?:^|[-@:+!/])quorate\s+serve(?:\s|$)/.test(line)) return undefined;
  const findings = [...unit.findings, ...assessCommands(unit)];
  const environment = readEnvironment(unit, localFiles, findings);
  const command = parseCommand(unit, line, environment);
  const argv = command.slice(command.indexOf("serve") + 1);
  findings.push(...assessReferences(line, argv, environment));
  return { name: unit.name, origin: unit.paths.join(", "), argv, environment, findings };
}

/** Returns a directive's values with their specifiers expanded. @throws RefusedError for an unknown specifier. */
export const getDirectiveValues = (unit: Unit, key: string): readonly string[] =>
  (unit.directives.get(key) ?? []).map((value) => expandSpecifiers(unit, value));

const getDirectiveWords = (unit: Unit, key: string): readonly string[] =>
  getDirectiveValues(unit, key).flatMap(splitSystemdWords);

const describeMissingPath = ({ name }: Unit, path: string): Finding =>
  error(
    "unit_path_missing",
    `systemd cannot start ${name}, because ${path} does not exist`,
    `create it, or correct the path with \`systemctl edit --full ${quoteForShell(name)}\``,
  );

/**
 * Whether the unit has `ExecStartPre=` commands that matter. The packaged unit's own commands, which begin with `-+`,
 * do not count: they can neither fail the start nor change a setting.
 */
function hasPreparation({ name, directives }: Unit): boolean {
  const commands = directives.get("ExecStartPre") ?? [];
  return commands.some((line) => name !== PACKAGED_UNIT_NAME || !line.startsWith("-+"));
}

function* assessCommands(unit: Unit): Generator<Finding> {
  const { name, directives, isComplete } = unit;
  const count = directives.get("ExecStart")?.length ?? (isComplete ? 0 : 1);
  if (count !== 1 && directives.get("Type")?.at(-1) !== "oneshot") {
    yield error(
      "unit_command",
      `systemd rejects ${name}, because it has ${count === 0 ? "no" : "more than one"} ExecStart= command`,
      `to replace the command in a drop-in, write an empty ExecStart= and then the new one; check with \`systemd-analyze verify ${quoteForShell(name)}\``,
    );
  }
  if (hasPreparation(unit))
    yield unchecked(
      "unit_prepares",
      "doctor does not run ExecStartPre= commands, which may fail or change files",
      `check their result with \`systemctl status ${quoteForShell(name)}\``,
    );
}

function* assessReferences(
  line: string,
  argv: readonly string[],
  environment: Environment,
): Generator<Finding> {
  for (const word of argv.filter((each) => /\$[A-Z(]/.test(each) && !line.includes("$$")))
    yield error(
      "value_not_expanded",
      `systemd does not expand ${word}`,
      "write ${NAME} with braces; systemd does not run $(commands)",
    );
  for (const [, name = ""] of line.matchAll(/\$\{(\w+)\}/g)) {
    if (lookUp(environment, name) === undefined)
      yield error(
        "variable_unset",
        `ExecStart= uses ${name}, which the unit does not set`,
        "set it with Environment= or in the environment file",
      );
  }
}

/** Collects the unit's variables. Environment files override `Environment=`, regardless of the order of the lines. */
function readEnvironment(unit: Unit, files: FileTree, findings: Finding[]): Environment {
  const variables = new Map<string, string>();
  if (!unit.isComplete)
    variables.set(
      ANY_VARIABLE,
      unknownValue(`the unit ${unit.name}, which this drop-in extends, is not installed`),
    );
  const states = getDirectiveWords(unit, "StateDirectory").map((name) => join("/var/lib", name));
  if (states.length > 0) variables.set("STATE_DIRECTORY", states.join(":"));
  if (unit.directives.has("LoadCredential") || unit.directives.has("LoadCredentialEncrypted"))
    variables.set("CREDENTIALS_DIRECTORY", expandSpecifiers(unit, "%d"));
  for (const word of getDirectiveWords(unit, "Environment")) {
    const [, name, value = ""] = /^([a-z_]\w*)=(.*)$/is.exec(word) ?? [];
    if (name !== undefined) variables.set(name, value);
    else
      findings.push(
        error(
          "line_ignored",
          `systemd ignores ${JSON.stringify(word)} after Environment=`,
          'write Environment="NAME=VALUE", with the quotes and without spaces around =',
        ),
      );
  }
  for (const given of getDirectiveValues(unit, "EnvironmentFile")) {
    const pattern = given.replace(/^-/, "");
    const paths = /[*?[]/.test(pattern) ? files.glob(pattern) : [pattern];
    for (const path of paths) {
      const text = files.read(path);
      if (text === undefined && hasPreparation(unit))
        variables.set(
          ANY_VARIABLE,
          unknownValue(`${unit.name} reads ${path}, which may exist when it starts`),
        );
      else if (text === undefined)
        findings.push(
          pattern === given
            ? describeMissingPath(unit, path)
            : warning(
                "unit_path_missing",
                `the optional environment file ${path} does not exist`,
                "if it should hold settings, correct the path",
              ),
        );
      const file = readEnvironmentFile(path, text ?? "", true);
      findings.push(...file.findings);
      for (const [name, value] of Object.entries(file.variables)) variables.set(name, value);
    }
  }
  const unset = getDirectiveWords(unit, "UnsetEnvironment");
  return Object.fromEntries(
    [...variables].filter(([name, value]) => !unset.includes(name) && !unset.includes(`${name}=${value}`)),
  );
}

/**
 * Splits and expands a command line as systemd does. `$NAME` is expanded only as a whole word, and its value is split.
 * `${NAME}` is expanded anywhere, and is not split.
 */
function parseCommand(unit: Unit, line: string, environment: Environment): readonly string[] {
  const [prefixes = ""] = /^[-@:+!]*/.exec(line) ?? [];
  const all = splitSystemdWords(line.slice(prefixes.length)).map((word) => expandSpecifiers(unit, word));
  const words = prefixes.includes("@") ? all.toSpliced(1, 1) : all;
  if (prefixes.includes(":")) return words;
  return words.flatMap((word) =>
    /^\$[^{$]/.test(word)
      ? splitSystemdWords(lookUp(environment, word.slice(1)) ?? "")
      : word.replaceAll(/\$\$|\$\{(\w+)\}/g, (_all, name?: string) =>
          name === undefined ? "$" : (lookUp(environment, name) ?? ""),
        ),
  );
}

function readAccount(unit: Unit): SystemAccount {
  const getLast = (key: string): string => getDirectiveValues(unit, key).at(-1) ?? "";
  const isDynamic = /^(?:yes|true|on|1)$/.test(getLast("DynamicUser"));
  const roots = { StateDirectory: "/var/lib", RuntimeDirectory: "/run", LogsDirectory: "/var/log" };
  return {
    user: isDynamic ? "nobody" : getLast("User"),
    groups: [getLast("Group"), ...getDirectiveWords(unit, "SupplementaryGroups")].filter(Boolean),
    managed: Object.entries(roots).flatMap(([key, root]) =>
      getDirectiveWords(unit, key).map((name) => resolve(root, name)),
    ),
    writable:
      isDynamic || getLast("ProtectSystem") === "strict"
        ? getDirectiveWords(unit, "ReadWritePaths").map((path) => path.replace(/^[-+]+/, ""))
        : undefined,
  };
}
