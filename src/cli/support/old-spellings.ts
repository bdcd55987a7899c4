/** The command lines of earlier releases that no longer work, and what to type instead. Pure. */
import { UsageError } from "#lib/errors.ts";
import { QUORATE_PREFIX, toVariableName } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";

/** The commands whose second word is part of their name. */
const GROUPS = ["registry", "token"];
/** `backup` used to take a file as its argument, so only these words count as part of its name. */
const BACKUP_WORDS = ["now", "list", "fetch"];

const TOKEN_COMMANDS = ["list", "show", "extend", "delete", "networks", "purge"].map(
  (word) => `token ${word}`,
);
const SERVICE_COMMANDS = ["new", "discover", ...TOKEN_COMMANDS];
/** `join` and `ctl` are missing, because they still have `--discovery`, and check its value themselves. */
const JOIN_URL_COMMANDS = [
  "adopt",
  "credentials",
  "doctor",
  "leave",
  "recover",
  "resize",
  "restore",
  "status",
  "up",
  "backup now",
  "backup list",
  "backup fetch",
  "token show",
  "token extend",
  "token delete",
];

/** The new command, by the old command and its flag. If a line has several old spellings, the first entry counts. */
const REPLACEMENTS: ReadonlyMap<string, string> = new Map([
  ["token resize", "resize SIZE [--join-url JOIN_URL]"],
  ["backup --now", "backup now"],
  ["backup --from", "backup list|fetch [FILE] --backup-from DIR|URL"],
  ["backup --list", "backup list"],
  ...["to", "keep", "data", "data-dir", "store"].map(
    (flag) => [`backup --${flag}`, "registry backup"] as const,
  ),
  ...["kill", "pause", "resume", "start", "destroy"].map(
    (word) => [`up --${word}`, `up ${word} NAME`] as const,
  ),
  ...renameFlags(JOIN_URL_COMMANDS, ["discovery"], "--join-url JOIN_URL"),
  ...renameFlags(["up"], ["backup-to"], "--restore TIME --backup-from DIR|URL"),
  ...renameFlags(["registry backup"], ["from"], "--backup-from DIR|URL [FILE]"),
  ...renameFlags(["up", "registry backup"], ["data"], "--data-dir DIR"),
  ...renameFlags(["discover", "ctl"], ["token-url", "discovery-url"], "--discovery URL"),
  ...renameFlags(["discover"], ["peer-url"], "--peer-urls URL"),
  ...renameFlags(SERVICE_COMMANDS, ["cacert", "ca-file"], "--discovery-cacert FILE"),
  ...renameFlags(
    SERVICE_COMMANDS,
    ["cert", "cert-file", "key"],
    "--discovery-cert FILE --discovery-key FILE",
  ),
  ...renameFlags(["discover"], ["key-file"], "--discovery-key FILE"),
  ...renameFlags(
    ["new", "adopt", "recover", "restore", ...TOKEN_COMMANDS],
    ["key-file"],
    "--access-key-file FILE",
  ),
]);

/**
 * The former flags whose variables are no longer read. Ignoring one would send a command to another cluster, or make it
 * trust other CAs.
 */
const RENAMED_VARIABLES = [
  { commands: SERVICE_COMMANDS, former: "cacert", flag: "discovery-cacert" },
  { commands: SERVICE_COMMANDS, former: "ca-file", flag: "discovery-cacert" },
  { commands: SERVICE_COMMANDS, former: "cert", flag: "discovery-cert" },
  { commands: SERVICE_COMMANDS, former: "key", flag: "discovery-key" },
  { commands: ["discover"], former: "token-url", flag: "discovery" },
  { commands: ["discover"], former: "peer-url", flag: "peer-urls" },
  { commands: ["ctl"], former: "discovery-url", flag: "discovery" },
];

function renameFlags(
  commands: readonly string[],
  flags: readonly string[],
  replacement: string,
): [string, string][] {
  return commands.flatMap((command) =>
    flags.map((flag): [string, string] => [`${command} --${flag}`, `${command} ${replacement}`]),
  );
}

/**
 * Checks the words after `quorate`, and the variables. The words after `--` belong to another program.
 * @throws UsageError that shows the new command. It repeats none of the values, because they may be secret.
 */
export function checkSpelling(words: readonly string[], environment: Environment): void {
  const own = words.includes("--") ? words.slice(0, words.indexOf("--")) : words;
  const command = findCommand(own);
  const flags = own.flatMap((word) => /^--?(\w[\w-]*)/.exec(word)?.[1] ?? []);
  const spellings = [command, ...flags.map((flag) => `${command} --${flag}`)];
  for (const [old, replacement] of REPLACEMENTS)
    if (spellings.includes(old))
      throw new UsageError(`\`quorate ${old}\` has been replaced`, {
        advice: `use \`quorate ${replacement}\``,
      });
  const prefix = command === "ctl" ? "ETCDCTL_" : QUORATE_PREFIX;
  for (const { commands, former, flag } of RENAMED_VARIABLES) {
    const old = toVariableName(former, prefix);
    const current = toVariableName(flag, prefix);
    const isOverridden = flags.includes(flag) || flags.includes("help") || environment[current];
    if (commands.includes(command) && environment[old] && !isOverridden)
      throw new UsageError(`\`quorate ${command}\` no longer reads ${old}`, {
        advice: `use ${current}, or unset ${old} for this command`,
      });
  }
}

function findCommand([first = "", ...rest]: readonly string[]): string {
  const [second = ""] = rest;
  if (GROUPS.includes(first) && /^\w/.test(second)) return `${first} ${second}`;
  const word = first === "backup" ? rest.find((each) => BACKUP_WORDS.includes(each)) : undefined;
  return word === undefined ? first : `${first} ${word}`;
}
