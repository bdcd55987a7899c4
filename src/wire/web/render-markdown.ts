/** Renders one Markdown document as HTML that needs no inline style or script. */
import { html, raw } from "hono/html";
import type { Token } from "marked";
import { loadMarked } from "./documents.ts";
import type { Markup } from "./page.ts";

export interface Heading {
  readonly depth: number;
  readonly id: string;
  readonly text: string;
}

export interface RenderedMarkdown {
  readonly content: Markup;
  readonly headings: readonly Heading[];
}

export interface MarkdownOptions {
  /** Keeps anchors unique when several documents share a page. */
  readonly idPrefix: string;
  /** Maps a link or picture to its URL. If it returns undefined, only the text is shown. */
  readonly urlOf: (target: string) => string | undefined;
}

export async function renderMarkdown(
  source: string,
  { idPrefix, urlOf }: MarkdownOptions,
): Promise<RenderedMarkdown> {
  const { Marked, Renderer } = await loadMarked();
  const headings: Heading[] = [];
  const marked = new Marked({
    // Bare URLs are examples, such as a default listen address, so they do not become links.
    tokenizer: { url: () => undefined },
    renderer: {
      heading({ depth, tokens }) {
        const text = plainText(tokens);
        const anchor = idPrefix + anchorOf(text);
        let id = anchor;
        for (let count = 1; headings.some((heading) => heading.id === id); count++) id = `${anchor}-${count}`;
        headings.push({ depth, id, text });
        return `<h${depth} id="${id}"><a href="#${id}">${this.parser.parseInline(tokens)}</a></h${depth}>\n`;
      },
      link({ href, tokens }) {
        const [url, text] = [urlOf(href), this.parser.parseInline(tokens)];
        return url === undefined ? text : `<a href="${escapeHtml(url)}">${text}</a>`;
      },
      image({ href, text }) {
        const [url, alt] = [urlOf(href), escapeHtml(text)];
        return url === undefined ? alt : `<img src="${escapeHtml(url)}" alt="${alt}">`;
      },
      code: ({ text, lang }) =>
        `<pre tabindex="0"><code>${lang === "console" ? renderConsole(text) : escapeHtml(text)}</code></pre>\n`,
      table(token) {
        return `<div class="table" tabindex="0">${Renderer.prototype.table.call(this, token)}</div>\n`;
      },
      html: ({ text }) => escapeHtml(text.replaceAll(/<!--.*?-->/gs, "")),
    },
  });
  return { content: raw(marked.parse(source, { async: false })), headings };
}

/** Follows GitHub: lower case, dashes for spaces and no punctuation. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}

function plainText(tokens: readonly Token[]): string {
  return tokens
    .map((token) => {
      if ("tokens" in token) return plainText(token.tokens ?? []);
      return "text" in token ? String(token.text) : "";
    })
    .join("");
}

/** Separates commands from output. The style sheet draws the prompt, so that a copied command runs as it is. */
function renderConsole(text: string): string {
  const marked = escapeHtml(text).replaceAll(
    /^\$ (.*(?:\n&gt; .*)*)/gm,
    (_match, command: string) => `<kbd>${command.replaceAll("\n&gt; ", "\n")}</kbd>`,
  );
  return `<samp>${marked}</samp>`;
}

function escapeHtml(text: string): string {
  // The template returns a promise only if a value is one.
  return (html`${text}` as Awaited<Markup>).toString();
}
