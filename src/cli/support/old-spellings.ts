/** The command lines of earlier releases that no longer work, and what to type instead. Pure. */
import { UsageError } from "#lib/errors.ts";

/** The commands whose second word is part of their name. */
const GROUPS = ["backup", "registry", "token"];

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
  ["backup --from", "backup list|fetch [FILE] --backup-from DIR|S3URL"],
  ["backup --list", "backup list"],
  ...["to", "keep", "data", "data-dir", "store"].map(
    (flag) => [`backup --${flag}`, "registry backup"] as const,
  ),
  ...["kill", "pause", "resume", "start", "destroy"].map(
    (word) => [`up --${word}`, `up ${word} NAME`] as const,
  ),
  ...renameFlags(JOIN_URL_COMMANDS, ["discovery"], "--join-url JOIN_URL"),
  ...renameFlags(["up"], ["backup-to"], "--restore TIME --backup-from DIR|S3URL"),
  ...renameFlags(["registry backup"], ["from"], "--backup-from DIR|S3URL [FILE]"),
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
 * Checks the words after `quorate`. Those after `--` belong to another program.
 * @throws UsageError that shows the new command. It repeats none of the values, because they may be secret.
 */
export function checkSpelling(words: readonly string[]): void {
  const own = words.includes("--") ? words.slice(0, words.indexOf("--")) : words;
  const [first = "", second = ""] = own;
  const command = GROUPS.includes(first) && /^\w/.test(second) ? `${first} ${second}` : first;
  const flags = own.flatMap((word) => /^--?(\w[\w-]*)/.exec(word)?.[1] ?? []);
  const spellings = [command, ...flags.map((flag) => `${command} --${flag}`)];
  for (const [old, replacement] of REPLACEMENTS)
    if (spellings.includes(old))
      throw new UsageError(`\`quorate ${old}\` has been replaced`, {
        advice: `use \`quorate ${replacement}\``,
      });
}
