/**
 * Values that doctor cannot know, such as a shell's variable or the output of a command. A file's reader substitutes a
 * marker for the value. The marker carries its reason through every later substitution, until `dropUnknownValues` finds
 * it in a setting.
 */

import { ETCD_PREFIX } from "#etcd-core/config/etcd-dialect.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { toVariableName } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";

/**
 * Matches a marker. The reason is encoded in hex between private-use characters, so that no quoting or word splitting
 * changes it.
 */
const MARKER = /\ue000([\da-f]*)\ue001/g;

/** An environment has this key, with a marker, if an unknown source may set any variable. */
export const ANY_VARIABLE = "*";

/** Creates a marker. @param reason A sentence without its period, such as "the variable A is not set". */
export const unknownValue = (reason: string): string =>
  `\ue000${Buffer.from(reason.replaceAll(MARKER, "…")).toString("hex")}\ue001`;

export const isUnknown = (text = ""): boolean => text.search(MARKER) !== -1;

/** Returns a variable's value, which is a marker if only an unknown source can set it. */
export const lookUp = (environment: Environment, name: string): string | undefined =>
  environment[name] ?? environment[ANY_VARIABLE];

const SETTINGS = new Set(Object.keys(NODE_FLAGS).map((flag) => toVariableName(flag, ETCD_PREFIX)));

interface Settings {
  readonly argv: readonly string[];
  readonly joinArgv?: readonly string[];
  readonly environment: Environment;
}

/**
 * Drops the flags and empties the variables that have unknown values. `reasons` explains the unknown values that affect
 * the member's settings.
 */
export function dropUnknownValues({
  argv,
  joinArgv,
  environment,
}: Settings): Settings & { readonly reasons: string[] } {
  const variables = Object.entries(environment);
  const values = variables.flatMap(([name, value]) =>
    name === ANY_VARIABLE || SETTINGS.has(name) || name.startsWith("QUORATE_") ? value : [],
  );
  const markers = [...(joinArgv ?? argv), ...values].join(" ").matchAll(MARKER);
  const isNameOfUnknown = (word: string, next = ""): boolean =>
    /^-[^=]+$/.test(word) && !next.startsWith("-") && isUnknown(next);
  return {
    reasons: [...new Set(Array.from(markers, ([, hex = ""]) => Buffer.from(hex, "hex").toString()))],
    argv: argv.filter((word, at) => !isUnknown(word) && !isNameOfUnknown(word, argv[at + 1])),
    environment: Object.fromEntries(variables.map(([name, value]) => [name, isUnknown(value) ? "" : value])),
  };
}
