/** Explains a word that is not one of quorate's commands. */

import { CTL_COMMANDS } from "#cli/ctl/commands.ts";
import { UsageError } from "#lib/errors.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { ETCD_COMMANDS } from "./etcd-commands.ts";

const START =
  "use `quorate up` for a local cluster, `quorate serve` for the service, or `quorate node` for a member";

/**
 * Advice for words that people know from etcdctl, etcdutl or other tools, and that are not top-level commands of
 * `quorate ctl`.
 */
const POINTERS: ReadonlyMap<string, string> = new Map([
  ...ETCD_COMMANDS,
  ["health", "use `quorate ctl endpoint health`, or `quorate doctor` to find the cause of a problem"],
  ["compact", "use `quorate ctl compaction`"],
  ["set", "use `quorate ctl put`"],
  ["delete", "use `quorate ctl del` for a key, or `quorate token delete` for a token"],
  ["list", "use `quorate token list` for tokens, or `quorate ctl member list` for members"],
  ["create", "use `quorate new` to create a token"],
  ["start", START],
  ["run", START],
  ["proxy", "use `quorate node --proxy on`"],
  ["etcd", "use `quorate node`, which takes etcd's flags"],
  ["etcdctl", "use `quorate ctl`, which has etcdctl's commands"],
  ["etcdutl", "use `quorate ctl snapshot`"],
]);

export function createUnknownCommandError(word: string, known: readonly string[]): UsageError {
  const pointer = Object.hasOwn(CTL_COMMANDS, word)
    ? `use \`quorate ctl ${quoteForShell(word)}\``
    : POINTERS.get(word);
  // A misplaced flag is no misspelt command, although `--size` is close to `resize`.
  const hint = pointer ?? (word.startsWith("-") ? undefined : suggestName("", word, known));
  return new UsageError(`unknown command ${JSON.stringify(word)}`, {
    advice: hint ?? "`quorate --help` lists the commands",
  });
}
