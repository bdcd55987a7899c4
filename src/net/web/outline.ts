/** Parses a Markdown document into the parts that a link can lead to: sections, and table rows that define a name. */

import { Lexer, Marked, type MarkedToken, type Token, type Tokens } from "marked";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Steps } from "#lib/limits/steps.ts";

/** The first line of a quotation that GitHub shows as a callout, such as `[!WARNING]`. */
export const CALLOUT_MARKER = /\[!(NOTE|TIP|IMPORTANT|WARNING|CAUTION)\]\s*/;

export interface OutlinePart {
  /**
   * The anchor. A heading's anchor is the same as on GitHub. A row's anchor starts with a colon, so that it never
   * collides with a heading's.
   */
  readonly id: string;
  /** The level of a heading. A row has none. */
  readonly depth: number | undefined;
  /** The heading, or the row's first cell. */
  readonly title: string;
  /** The heading of the section that contains a row. */
  readonly section: string;
  /** The plain text of each paragraph, list item, row and line of code. */
  readonly passages: string[];
}

export interface Outline {
  readonly tokens: Token[];
  /** Keyed by the heading's token, or by the row's first cell. */
  readonly parts: ReadonlyMap<object, OutlinePart>;
}

/** Parses a document. Other work can run between the blocks of a long document. */
export function parseOutline(source: string): Outline | Promise<Outline> {
  // Bare URLs are examples, such as a default listen address, so they do not become links.
  const lexer = new Lexer(new Marked({ tokenizer: { url: () => undefined } }).defaults);
  return ownLane.runInSlices(parse(lexer, source));
}

/** Like `Lexer.lex`, with one step for the text of each block. */
function* parse(lexer: Lexer, source: string): Steps<Outline> {
  const tokens = lexer.blockTokens(source.replaceAll(/\r\n?/g, "\n"), lexer.tokens);
  for (const inline of lexer.inlineQueue) {
    yield;
    lexer.inlineTokens(inline.src, inline.tokens);
  }
  const parts = new Map<object, OutlinePart>();
  const ids = new Set<string>();
  const add = (key: object, part: OutlinePart): OutlinePart => {
    let { id } = part;
    for (let count = 1; ids.has(id); count++) id = `${part.id}-${count}`;
    ids.add(id);
    const unique = { ...part, id };
    parts.set(key, unique);
    return unique;
  };
  let section: OutlinePart = { id: "", depth: 1, title: "", section: "", passages: [] };
  for (const token of tokens as MarkedToken[]) {
    if (token.type === "heading") {
      const title = toPlainText(token);
      section = add(token, { id: toAnchor(title), depth: token.depth, title, section: title, passages: [] });
    } else if (token.type === "table") {
      for (const row of token.rows) {
        const [first] = row;
        const [title = "", ...rest] = row.map(toPlainText);
        // A row defines a name if it starts with code (a flag, a metric or a message) or with a term in bold.
        if (first !== undefined && /^(?:`|\*\*)/.test(first.text)) {
          const id = `:${toAnchor(title.replace(/(?<=^-\S+) .*/, ""))}`;
          add(first, { id, depth: undefined, title, section: section.title, passages: [rest.join(" · ")] });
        } else section.passages.push([title, ...rest].join(" · "));
      }
    } else if (token.type === "list") section.passages.push(...token.items.map(toPlainText));
    else if (token.type === "code") section.passages.push(...token.text.split("\n"));
    else if (token.type === "blockquote")
      section.passages.push(toPlainText(token).replace(CALLOUT_MARKER, ""));
    else if (token.type !== "html" && token.type !== "space") section.passages.push(toPlainText(token));
  }
  return { tokens, parts };
}

/** Follows GitHub: lower case, dashes for spaces and no punctuation. */
function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}

/** Returns the words without markup and HTML comments. The result is not escaped. */
export function toPlainText(token: Token | Tokens.TableCell): string {
  if ("tokens" in token) return (token.tokens ?? []).map(toPlainText).join("");
  return "text" in token && !token.text.startsWith("<!--") ? String(token.text) : " ";
}
