/**
 * Splits the documentation's `console` blocks into commands and their output. Pure.
 *
 * `$ ` begins a command. Its further lines have no prompt, because a pasted `> ` would redirect the output to a file.
 * So, as in a shell, it is the command itself that says where it ends.
 */

/** Lines that end with a backslash, a pipe or `&&`. */
const CONTINUED = /(?:.*(?:\\|\||&&)\n)*/;
/** A loop, a function or a group, which ends at the first `done` or `}` that is not indented. */
const COMPOUND = /(?:.* do|.*\{)\n(?:.*\n)*?(?:done\b|\}).*/;
const HERE_DOCUMENT = /.*<< '?(?<end>\w+)'?\n(?:.*\n)*?\k<end>$/;
const COMMAND = new RegExp(`^\\$ ${CONTINUED.source}(?:${COMPOUND.source}|${HERE_DOCUMENT.source}|.*)`, "gm");

export interface ConsoleStep {
  /** Without its prompt. */
  readonly command: string;
  /** The text up to the next prompt, beginning with the newline that ends the command. */
  readonly output: string;
}

/** Returns the block's steps. A block must begin with a command. */
export function parseConsoleBlock(block: string): ConsoleStep[] {
  const matches = [...block.matchAll(COMMAND)];
  return matches.map(({ 0: text, index }, at) => ({
    command: text.slice("$ ".length),
    output: block.slice(index + text.length, matches[at + 1]?.index),
  }));
}
