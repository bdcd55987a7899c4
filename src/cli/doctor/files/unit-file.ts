/** Loads the `[Service]` section of a systemd unit with its drop-ins. Sources: systemd.unit(5), systemd.syntax(7). */
import { hostname } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { error, type Finding } from "../finding.ts";
import { type FileTree, localFiles } from "./file-tree.ts";
import { notUnderstoodError } from "./launch.ts";

/** In order of precedence. */
export const UNIT_FOLDERS: readonly string[] = ["/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"].map(
  (root) => `${root}/systemd/system`,
);

/** The usual names of units that start a member. */
export const MEMBER_UNIT = /^(?:etcd\d*(?:-member)?|quorate(?:-member|-node)?)\.service$/;

export interface Unit {
  readonly name: string;
  /** The files that were read, in order. */
  readonly paths: readonly string[];
  /** False if only drop-ins were found. */
  readonly isComplete: boolean;
  /** Every value of each directive since its last empty assignment. */
  readonly directives: ReadonlyMap<string, readonly string[]>;
  readonly findings: readonly Finding[];
}

/**
 * Loads the unit that a unit file or a drop-in belongs to. For a copy outside systemd's folders, only the files next to
 * it are read.
 */
export function loadUnitAt(given: string, text: string): Unit {
  const path = resolve(given);
  const isDropIn = dirname(path).endsWith(".service.d");
  const main = isDropIn ? dirname(path).slice(0, -".d".length) : path;
  if (isDropIn && !path.endsWith(".conf"))
    throw notUnderstoodError("systemd ignores a drop-in whose name does not end with .conf");
  if (!main.endsWith(".service"))
    return {
      name: "etcd.service",
      paths: [path],
      isComplete: /^\[Unit\]/m.test(text),
      ...parse([[path, text]]),
    };
  return loadUnit(
    basename(main),
    UNIT_FOLDERS.includes(dirname(main)) ? UNIT_FOLDERS : [dirname(main)],
    localFiles,
  );
}

/**
 * Loads a unit and its drop-ins by name.
 * @param folders In order of precedence.
 * @throws EnvironmentError file_unreadable
 */
export function loadUnit(name: string, folders: readonly string[], files: FileTree): Unit {
  const names = [name, name.replace(/@.*\./, "@.")];
  const main = names
    .flatMap((each) => folders.map((folder) => join(folder, each)))
    .find((path) => files.read(path) !== undefined);
  const prefixes = Array.from(
    name.matchAll(/-/g),
    ({ index }) => `${name.slice(0, index + 1)}.service`,
  ).toReversed();
  const candidates = [[...names, ...prefixes], ["service"]].flatMap((group) =>
    folders.flatMap((folder) => group.flatMap((each) => files.glob(join(folder, `${each}.d/*.conf`)))),
  );
  // Among drop-ins with the same name, the first candidate hides the others.
  const dropIns = [...new Map(candidates.toReversed().map((path) => [basename(path), path]))].toSorted(
    ([a], [b]) => (a < b ? -1 : 1),
  );
  const paths = [...(main === undefined ? [] : [main]), ...dropIns.map(([, path]) => path)];
  return {
    name,
    paths,
    isComplete: main !== undefined,
    ...parse(paths.map((path) => [path, files.read(path) ?? ""])),
  };
}

function parse(
  files: readonly (readonly [path: string, text: string])[],
): Pick<Unit, "directives" | "findings"> {
  const directives = new Map<string, readonly string[]>();
  const findings: Finding[] = [];
  for (const [path, text] of files) {
    let section = "";
    const joined = text
      .replaceAll("\r\n", "\n")
      .replaceAll(/^[ \t]*[#;].*\n?/gm, "")
      .replaceAll(/\\(.|$)/gs, (all, next) => (next === "\n" || next === "" ? " " : all));
    for (const line of joined
      .split("\n")
      .map((each) => each.trim())
      .filter(Boolean)) {
      const [, key, value = ""] = /^([A-Z][A-Za-z\d-]*)\s*=\s*(.*)$/.exec(line) ?? [];
      const reportIgnored = (fix: string): void =>
        void findings.push(
          error(
            "line_ignored",
            `systemd ignores the line of ${path} that begins with ${JSON.stringify(line.split("=", 1)[0])}`,
            `${fix}; then run \`systemctl daemon-reload\``,
          ),
        );
      if (/^\[.*\]$/.test(line)) section = line;
      else if (key === undefined)
        reportIgnored(
          "end the previous line with a backslash and nothing after it, or write a variable as Environment=NAME=VALUE",
        );
      else if (key.startsWith("Env") && !/^Environment(?:File)?$/.test(key))
        reportIgnored("write Environment= or EnvironmentFile=");
      else if (section === "[Service]")
        directives.set(key, value === "" ? [] : [...(directives.get(key) ?? []), value]);
      else if (/^(?:Environment|Exec)/.test(key)) reportIgnored("put it after a [Service] line");
    }
  }
  return { directives, findings };
}

/** Expands specifiers such as `%n` and `%H`. @throws RefusedError for a specifier whose value is unknown. */
export function expandSpecifiers({ name }: Unit, text: string): string {
  const stem = name.replace(/\.service$/, "");
  const [prefix, instance] = stem.split("@");
  const values: Readonly<Record<string, string | undefined>> = {
    "%": "%",
    n: name,
    N: stem,
    p: prefix,
    i: instance,
    I: instance?.replaceAll("-", "/"),
    H: hostname(),
    l: hostname().split(".")[0],
    S: "/var/lib",
    E: "/etc",
    L: "/var/log",
    C: "/var/cache",
    t: "/run",
    d: `/run/credentials/${name}`,
  };
  return text.replaceAll(/%([%a-z\d])/gi, (all, letter: string) => {
    const value =
      letter === "m" ? localFiles.read("/etc/machine-id")?.trim() || "machine-id" : values[letter];
    if (value === "")
      throw notUnderstoodError(`it is a template; name an instance, such as ${prefix}@1.service`);
    if (value === undefined) throw notUnderstoodError(`the value of the specifier ${all} is unknown`);
    return value;
  });
}
