/**
 * Rejects the text that gets into a setting by accident: a Windows line ending, a comment that systemd has kept, or
 * nothing at all from an unset variable. Pure.
 *
 * We do not repair such a value. The folder "data\r" may already hold the data, and "data" would then be an empty one.
 */
import type { Flag } from "./flags.ts";

/** Any character may be part of these. A join URL has its own parser, whose errors never quote it. */
const VERBATIM = /PASSWORD|COMMAND|JSON|JOIN_URL/;

/** A `#` without a space before it is an ordinary character, as in a shell. So is a number sign, as in `Project #1`. */
const COMMENT = /\s#(?!\d).*/s;

/** etcd itself would accept such a value, which doctor must know. */
export class StrayTextError extends Error {}

/** A shell would have removed or replaced these, but systemd and Docker pass them on. */
export const UNEXPANDED: readonly (readonly [RegExp, string])[] = [
  [/^["']/, "the quotes would be part of the name; remove them"],
  [/^~|\$[\w{(]/, "nothing has expanded its ~ or its variable; write the full name"],
];

export function isVerbatim(flag: Flag<unknown>): boolean {
  return flag.isVerbatim ?? VERBATIM.test(flag.placeholder);
}

/**
 * Parses a flag's text.
 * @throws Error if the flag rejects the text, or would take outer white space or a comment for part of its value.
 */
export function parseText(flag: Flag<unknown>, text: string): unknown {
  if (isVerbatim(flag)) return flag.parse(text);
  const isPath = /DIR|FILE/.test(flag.placeholder) && !text.startsWith("./");
  // Deeper in a path, a dollar sign may belong to the name, as in the home folder of a Windows machine's account.
  const mistake = isPath ? UNEXPANDED.find(([pattern]) => text.search(pattern) === 0)?.[1] : undefined;
  if (mistake !== undefined)
    throw new StrayTextError(`${mistake}, or begin with ./ if that is its real name`);
  const clean = text.replace(COMMENT, "").trim();
  if (clean === text) return flag.parse(text);
  const hasComment = COMMENT.test(text);
  // White space is never part of a URL, and a Kubernetes Secret often ends with a line break.
  const value = flag.parse(flag.placeholder === "URL" && !hasComment ? clean : text);
  if (isParsedAs(flag, clean, value)) return value;
  const problem = hasComment
    ? "the comment would be part of the value; put it on a line of its own"
    : text.endsWith("\r")
      ? "it ends with a carriage return; save the file that sets it with Unix line endings"
      : "it begins or ends with white space; remove that";
  const rename = flag.placeholder.includes("DIR") ? ", and rename the directory if it exists" : "";
  throw new StrayTextError(problem + rename);
}

function isParsedAs(flag: Flag<unknown>, text: string, value: unknown): boolean {
  try {
    return JSON.stringify(flag.parse(text)) === JSON.stringify(value);
  } catch {
    return false;
  }
}
