/**
 * Rejects an unknown variable that was probably meant for one of a command's flags. It is for the commands in which a
 * lost setting goes unnoticed: the service would start on an empty registry, and a backup would save the wrong one.
 */
import { UsageError } from "#lib/errors.ts";
import { type FlagGroups, listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import type { Environment, ParsedFlags } from "#lib/flags/parse.ts";
import { suggestFullName } from "#lib/flags/suggest-name.ts";

/**
 * What the units in deploy/systemd set before they read the operator's files. These values count as defaults, because
 * they would otherwise hide a misspelt variable that was meant to replace them.
 */
export const UNIT_VARIABLES = { QUORATE_DATA_DIR: "/var/lib/quorate/discovery" };

/**
 * Returns the variables of the flags that the operator has not set.
 * @param parsed The result of parsing `flags` with `environment`.
 */
export function listUnsetVariables(
  flags: FlagGroups,
  { given, typed }: Pick<ParsedFlags<FlagGroups>, "given" | "typed">,
  environment: Environment,
): readonly string[] {
  const presets = Object.entries(UNIT_VARIABLES)
    .filter(([variable, value]) => environment[variable] === value)
    .map(([variable]) => variable);
  return Object.entries(mergeFlagGroups(flags))
    .filter(([name]) => !typed.has(name))
    .flatMap(([name, flag]) =>
      listFlagVariables(name, flag).filter((variable) => !given.has(name) || presets.includes(variable)),
    );
}

/**
 * @param unknown The variables of `environment` that no command reads.
 * @param unset As `listUnsetVariables` returns them.
 * @throws UsageError if an unknown variable is within two edits of an unset one, or is its first words.
 */
export function checkSpelling(
  unknown: readonly string[],
  unset: readonly string[],
  environment: Environment,
): void {
  for (const name of unknown) {
    // Nothing is lost if the unit has already given the right variable the same value.
    const candidates = unset.filter((variable) => environment[variable] !== environment[name]);
    const question = suggestFullName("", name.toUpperCase(), candidates);
    if (question !== undefined)
      throw new UsageError(`unknown variable ${name}`, { advice: `${question} Rename it, or remove it` });
  }
}
