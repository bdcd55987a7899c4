/** Renders one Markdown document as HTML that needs no inline style or script. */
import { html, raw } from "hono/html";
import type { Tokens } from "marked";
import { copyable } from "./copyable.ts";
import { loadMarked } from "./documents.ts";
import { CALLOUT_MARKER, type OutlinePart, parseOutline, toPlainText } from "./outline.ts";
import type { Markup } from "./page.ts";

export interface RenderedMarkdown {
  readonly content: Markup;
  readonly parts: readonly OutlinePart[];
}

/**
 * Renders a document.
 * @param resolveUrl Maps the target of a link or picture to its URL. If it returns undefined, only the text is shown.
 */
export async function renderMarkdown(
  source: string,
  resolveUrl: (target: string) => string | undefined,
): Promise<RenderedMarkdown> {
  const { Marked } = await loadMarked();
  const { tokens, parts } = await parseOutline(source);
  const marked = new Marked({
    renderer: {
      heading(token) {
        const id = parts.get(token)?.id ?? "";
        const tag = `h${token.depth}`;
        return `<${tag} id="${id}"><a href="#${id}">${this.parser.parseInline(token.tokens)}</a></${tag}>\n`;
      },
      link(token) {
        const url = resolveUrl(token.href);
        const text = this.parser.parseInline(token.tokens);
        return url === undefined ? text : `<a href="${escapeHtml(url)}">${text}</a>`;
      },
      image({ href, text }) {
        const url = resolveUrl(href);
        const alt = escapeHtml(text);
        return url === undefined ? alt : `<img src="${escapeHtml(url)}" alt="${alt}">`;
      },
      blockquote(token) {
        const body = this.parser.parse(token.tokens);
        const marker = CALLOUT_MARKER.exec(token.text);
        if (marker?.index !== 0) return `<blockquote>${body}</blockquote>\n`;
        const [, name = ""] = marker;
        const title = name.charAt(0) + name.slice(1).toLowerCase();
        return `<div class="callout ${name.toLowerCase()}" role="note"><b>${title}</b>${body.replace(CALLOUT_MARKER, "")}</div>\n`;
      },
      code: (token) => markupToString(renderCode(token)),
      table({ header, rows }) {
        const text = ({ tokens: inline }: Tokens.TableCell): string => this.parser.parseInline(inline);
        // On a phone the table has no header row, so the style sheet repeats the column names in the cells.
        const columns = header.map((cell) =>
          header.length <= 2 || cell.text === "" ? "" : ` data-column="${escapeHtml(toPlainText(cell))}"`,
        );
        const head = header.map((cell) => (cell.text === "" ? "<td></td>" : `<th>${text(cell)}</th>`));
        // Leave out the end tags of cells and rows, as HTML allows. That keeps a long page of flags small.
        const body = rows.map((row) => {
          const id = parts.get(row[0] ?? {})?.id;
          const cells = row.map((cell, at) => `<td${columns[at]}>${text(cell)}`);
          return `<tr${id === undefined ? "" : ` id="${id}"`}>${cells.join("")}`;
        });
        return `<div class="table" tabindex="0"><table><thead><tr>${head.join("")}</tr></thead><tbody>${body.join("")}</tbody></table></div>\n`;
      },
      html: ({ text }) => escapeHtml(text.replaceAll(/<!--.*?-->/gs, "")),
    },
  });
  return { content: raw(marked.parser(tokens)), parts: [...parts.values()] };
}

/** The style sheet wraps long lines, except in `samp`, because output and diagrams are often laid out in columns. */
function renderCode({ text, lang }: Tokens.Code): Markup {
  if (lang === "console") return copyable(renderConsole(text), "Copy the commands");
  return copyable(lang === "text" ? html`<samp>${text}</samp>` : text, "Copy");
}

/** Separates commands from output. The style sheet draws the prompt, and the Copy button takes only the commands. */
function renderConsole(text: string): Markup {
  const marked = escapeHtml(text).replaceAll(
    /^\$ (.*(?:\n&gt;(?: .*)?$)*)/gm,
    (_match, command: string) => `<kbd>${command.replaceAll(/\n&gt; ?/g, "\n")}</kbd>`,
  );
  return raw(`<samp>${marked}</samp>`);
}

function escapeHtml(text: string): string {
  return markupToString(html`${text}`);
}

/**
 * Converts markup to a string. The cast is safe because a template only returns a promise if one of its values is a
 * promise.
 */
function markupToString(markup: Markup): string {
  return (markup as Awaited<Markup>).toString();
}
