/** Splits command lines into words. systemd and the shell quote alike, but differ in escapes and variables. */

import { RefusedError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { unknownValue } from "./unknown-value.ts";

const SYSTEMD_PART = /"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|((?:[^\s"'\\]|\\.)+)|(\s+)|./gs;
const SHELL_PART = /"((?:[^"\\]|\\.)*)"|'([^']*)'|((?:[^\s"'\\]|\\.)+)|(\s+)|./gs;
const ESCAPES: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  s: " ",
  t: "\t",
  "\\": "\\",
  '"': '"',
  "'": "'",
};
/** Marks the end of a word. No argument can contain it. */
const BREAK = "\0";

/**
 * Splits a line as systemd does. Source: systemd.syntax(7), "Quoting".
 * @throws RefusedError for a quote that is not closed.
 */
export function splitSystemdWords(text: string): readonly string[] {
  return split(text, SYSTEMD_PART, (part) =>
    part.replaceAll(/\\(x[\da-f]{2}|.)/gis, (all, code: string) =>
      code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? all),
    ),
  );
}

/**
 * Splits a line as a shell does, and expands `$NAME` and `${NAME}`.
 * @throws RefusedError for a quote that is not closed.
 */
function splitShellWords(text: string, variables: Environment): readonly string[] {
  return split(text, SHELL_PART, (part, quote) => {
    if (quote === "'") return part;
    return part.replaceAll(/\\(.)|\$(\w+|\{\w+\})/gs, (all, escaped?: string, name: string = "") => {
      if (escaped !== undefined) return quote === "" || '"\\$`'.includes(escaped) ? escaped : all;
      const value = variables[name.replaceAll(/[{}]/g, "")] ?? unknownValue(`the shell expands $${name}`);
      return quote === "" ? value.replaceAll(/\s+/g, BREAK) : value;
    });
  });
}

/** Returns the words of a script that is a single command, or undefined if only a shell can tell what it does. */
export function parseShellCommand(script: string, variables: Environment): readonly string[] | undefined {
  // The units of several distributions begin with this assignment, which does not affect the settings.
  const line = script
    .replace("GOMAXPROCS=$(nproc)", "")
    .replaceAll("\\\n", "")
    .replaceAll(/\$\([^()]*\)|`[^`]*`|\$\{\w+[^\w}][^{}]*\}/g, (all) =>
      unknownValue(`the shell expands ${all}`),
    )
    .trim();
  // A "#" inside a word starts no comment.
  return /[\n;&|<>`(]|(?<!\S)#|\$(?!\w|\{\w+\})/.test(line) ? undefined : splitShellWords(line, variables);
}

function split(
  text: string,
  parts: RegExp,
  decode: (part: string, quote: string) => string,
): readonly string[] {
  const words: (string | undefined)[] = [undefined];
  const append = (piece: string): void => void words.push((words.pop() ?? "") + piece);
  for (const [all, double, single, bare, space] of text.matchAll(parts)) {
    const quoted = double ?? single;
    if (quoted !== undefined) append(decode(quoted, all.charAt(0)));
    else if (space !== undefined) words.push(undefined);
    else if (bare === undefined)
      throw new RefusedError("quoting", `there is an unmatched ${all} in: ${text}`);
    else {
      for (const [at, piece] of decode(bare, "").split(BREAK).entries()) {
        if (at > 0) words.push(undefined);
        if (piece !== "") append(piece);
      }
    }
  }
  return words.filter((word) => word !== undefined);
}
