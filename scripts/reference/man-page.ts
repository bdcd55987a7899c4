/** Converts a reference page from Markdown to a man page, in the macros of man(7). */
import { lexer, type MarkedToken, type Token } from "marked";

/**
 * Returns the source of the man page.
 * @param others The names of the pages for "See also".
 * @param date Such as 2026-01-31.
 */
export function toManPage(
  markdown: string,
  others: readonly string[],
  version: string,
  date: string,
): string {
  const [title, summary, usage, ...rest] = (lexer(markdown) as MarkedToken[]).filter(
    ({ type }) => type !== "space" && type !== "html",
  );
  if (title?.type !== "heading" || summary?.type !== "paragraph" || usage?.type !== "code")
    throw new Error(`a page must begin with a title, a summary and the usage: ${markdown.slice(0, 80)}`);
  const name = title.text.replaceAll(" ", "-");
  const lines = [
    `.TH ${name.toUpperCase()} 1 ${date} "quorate ${version}" "quorate manual"`,
    // Flags and URLs must stay whole.
    ".nh",
    ".ad l",
    ".SH NAME",
    `${name} \\- ${formatInline(summary.tokens)
      .replace(/\.$/, "")
      .replace(/^./, (letter) => letter.toLowerCase())}`,
    ".SH SYNOPSIS",
    formatBlock(usage),
    ".SH DESCRIPTION",
    ...[summary, ...rest].map(formatBlock),
    ".SH SEE ALSO",
    others.map((other) => `.BR ${other} (1)`).join(",\n"),
  ];
  // A heading already begins a paragraph.
  return `${lines.join("\n").replaceAll(/^(\.SH .*)\n\.PP$/gm, "$1")}\n`;
}

function formatBlock(token: MarkedToken): string {
  if (token.type === "heading") return `.SH ${escape(token.text.toUpperCase())}`;
  if (token.type === "paragraph") return `.PP\n${wrapParagraph(formatInline(token.tokens))}`;
  if (token.type === "code") return `.PP\n.RS 4\n.nf\n${escapeLeadingDots(escape(token.text))}\n.fi\n.RE`;
  if (token.type === "list")
    return token.items.map(({ tokens }) => `.IP \\(bu 2\n${wrapParagraph(formatInline(tokens))}`).join("\n");
  if (token.type !== "table") throw new Error(`a man page cannot show this ${token.type}: ${token.raw}`);
  const labels = token.header.slice(1, -1).map(({ text }) => text.toLowerCase());
  const rows = token.rows.map((row) => {
    const [term = "", ...cells] = row.map(({ tokens }) => formatInline(tokens));
    const remarks = labels.map((label, at) => `${label} ${cells[at]}`).join("; ");
    return `.TP\n${escapeLeadingDots(term)}\n${wrapParagraph(`${cells.at(-1)}${remarks && ` (${remarks})`}`)}`;
  });
  return rows.join("\n");
}

function formatInline(tokens: readonly Token[]): string {
  const texts = (tokens as MarkedToken[]).map((token) => {
    if (token.type === "codespan") return `\\fB${escape(token.text)}\\fR`;
    if (token.type === "link" && token.href.startsWith("../"))
      return `${formatInline(token.tokens)} (\\fBquorate docs ${escape(token.href.slice(3).replace(".md", ""))}\\fR)`;
    return "tokens" in token && token.tokens !== undefined ? formatInline(token.tokens) : escape(token.raw);
  });
  return texts.join("");
}

/** Without these escapes, groff may print typographic dashes and quotes, which a shell does not understand. */
const ESCAPES: Readonly<Record<string, string>> = {
  "\\": "\\e",
  "-": "\\-",
  "'": "\\(aq",
  "`": "\\(ga",
  "~": "\\(ti",
  "^": "\\(ha",
  "…": "...",
};

function escape(text: string): string {
  return text.replaceAll(
    /[\\'`~^-]|[^\n -~]/gu,
    (char) => ESCAPES[char] ?? `\\[u${char.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}]`,
  );
}

/** Breaks the lines of a paragraph at 80 bytes, as mandoc asks. The formatter joins them again. */
function wrapParagraph(text: string): string {
  return escapeLeadingDots(text.replaceAll(/(?=.{78})(.{1,77}) /g, "$1\n"));
}

/** Escapes a dot at the start of a line, which would otherwise be read as a macro. */
function escapeLeadingDots(lines: string): string {
  return lines.replaceAll(/^\./gm, "\\&.");
}
