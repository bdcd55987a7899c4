/** Serves this version's documentation as HTML. Each page is rendered at its first request and then kept as bytes. */

import { html, raw } from "hono/html";
import { Marked, type Tokens } from "marked";
import type { Lane } from "#lib/limits/scheduler.ts";
import { copyable, type Markup } from "./components.ts";
import { parseConsoleBlock } from "./console-block.ts";
import { getDocuments, getFolder, getPictures, resolveLink, toPageName } from "./documents.ts";
import { CALLOUT_MARKER, type OutlinePart, parseOutline, toPlainText } from "./outline.ts";
import { getRelativeRoot, type Link, type PageContent, renderPageResponse } from "./page.ts";
import { parseForm } from "./parse-form.ts";
import { SEARCH, SearchPage, searchForm } from "./search-page.ts";

const FOLDER = "docs/";
const INDEX = "";
/** A page with fewer sections has no table of contents. */
const SECTIONS_MIN = 4;
/** The start of a section in the index. Each section is a chapter of the navigation. */
const CHAPTER_HEADING = /^## /m;

const PICTURE_HEADERS = {
  // An SVG file has its own style, and is a document when it is opened directly.
  "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'",
  "Cache-Control": "public, max-age=3600",
  "X-Content-Type-Options": "nosniff",
};

interface CachedPage {
  readonly body: Uint8Array<ArrayBuffer>;
  readonly headers: Readonly<Record<string, string>>;
}

interface Chapter {
  readonly title: string;
  readonly pages: readonly Link[];
}

export class Documentation {
  readonly #links: readonly Link[];
  readonly #base: string;
  readonly #cache = new Map<string, Promise<CachedPage>>();
  readonly #search = new SearchPage();
  /** This reads the documents too, so no file is read after the constructor. */
  readonly #pictures = getPictures();

  /** @param links The site's navigation. @param base The path of the site's home page, with a trailing slash. */
  constructor(links: readonly Link[], base: string) {
    this.#links = links;
    this.#base = base;
  }

  /**
   * Serves a page, a picture or a search.
   * @param url The URL of a request for the documentation folder or anything in it.
   */
  async respond(url: string, lane: Lane): Promise<Response> {
    const { pathname: path, search } = new URL(url);
    const root = getRelativeRoot(url, this.#base);
    const prefix = this.#base + FOLDER;
    if (!path.startsWith(prefix)) return redirect(root + FOLDER);
    const name = path.slice(prefix.length);
    const picture = this.#pictures.get(name);
    if (picture !== undefined) {
      const type = name.endsWith(".svg") ? "image/svg+xml" : "image/png";
      return new Response(picture, { headers: { ...PICTURE_HEADERS, "Content-Type": type } });
    }
    if (name === SEARCH) {
      const query = parseForm(search)?.get("q")?.trim() ?? "";
      if (query === "") return redirect(root + FOLDER);
      return this.#renderLayout(await this.#search.render(query, root + FOLDER, lane), name, root);
    }

    const isFolder = name.endsWith("/") && getDocuments().has(name.slice(0, -1));
    if (isFolder) return redirect(root + FOLDER + name.slice(0, -1));
    if (name.endsWith(".md")) {
      const page = toPageName(name);
      return redirect(root + FOLDER + (getDocuments().has(page) ? page : INDEX));
    }

    // A 404 page is never kept, so unknown paths cannot fill the cache.
    if (!getDocuments().has(name))
      return this.#renderLayout(await this.#search.renderMissing(name, root + FOLDER, lane), INDEX, root);

    const cached = this.#cache.get(name) ?? this.#render(name, root);
    this.#cache.set(name, cached);
    const { body, headers } = await cached;
    return new Response(body, { headers: { ...headers } });
  }

  async #render(name: string, root: string): Promise<CachedPage> {
    const content = await renderContent(name, root + FOLDER);
    const response = await this.#renderLayout(content, name, root);
    return {
      headers: Object.fromEntries(response.headers),
      body: new Uint8Array(await response.arrayBuffer()),
    };
  }

  #renderLayout(content: PageContent, name: string, root: string): Promise<Response> {
    const main = html`<div class="docs"><article>${content.main}</article>${navigation(name, root + FOLDER)}</div>`;
    return renderPageResponse({
      ...content,
      links: this.#links,
      here: FOLDER,
      root,
      styles: ["docs.css"],
      isTimeless: true,
      main,
    });
  }
}

function redirect(location: string): Response {
  return new Response(null, { status: 302, headers: { Location: location } });
}

/**
 * Reads the sidebar's chapters from the index, where each section links to its pages. Some sections only link to a
 * folder's own index. If the current page is in such a folder, that index's pages are listed too.
 */
function readChapters(current: string): Chapter[] {
  const [, ...sections] = readSource(INDEX).split(CHAPTER_HEADING);
  const folder = getFolder(current);
  const folderItems = readSource(folder).match(/^- \[.+?\]\(.+?\)/gm) ?? [];
  const folderPages = listLinks(folder, folderItems.join("\n"));
  return sections.map((section) => ({
    title: section.slice(0, section.indexOf("\n")),
    pages: listLinks(INDEX, section).flatMap((link) =>
      link[1] === folder ? [link, ...folderPages] : [link],
    ),
  }));
}

function listLinks(page: string, markdown: string): Link[] {
  return [...markdown.matchAll(/\[(.+?)\]\((.+?)\)/g)].map(([, text = "", path = ""]) => [
    text,
    toPageName(resolveLink(page, path)),
  ]);
}

function readSource(page: string): string {
  return getDocuments().get(page)?.toString() ?? "";
}

/** Renders the sidebar, in which the reader's chapter is expanded. */
function navigation(current: string, folder: string): Markup {
  const link = ([text, name]: Link): Markup =>
    html`<a href="${folder + name}"${name === current ? html` aria-current="page"` : ""}>${text}</a>`;
  const folds = readChapters(current).map(({ title, pages }) => {
    const isOpen = pages.some(([, name]) => name === current);
    return html`<details${isOpen ? " open" : ""}><summary>${title}</summary>${pages.map(link)}</details>`;
  });
  return html`<nav class="chapters" aria-label="Documentation">${folds}</nav>`;
}

async function renderContent(name: string, folder: string): Promise<PageContent> {
  const { content, parts } = await renderMarkdown(readSource(name), (target) => {
    if (/^https?:/.test(target)) return target;
    const [path = "", anchor] = target.split("#");
    const file = resolveLink(name, path);
    if (getPictures().has(file)) return folder + file;
    const page = path === "" ? name : toPageName(file);
    return getDocuments().has(page) ? folder + page + (anchor === undefined ? "" : `#${anchor}`) : undefined;
  });
  return {
    title: parts[0]?.title ?? name,
    main: html`${searchForm(folder)}${name === INDEX ? "" : tableOfContents(parts)}${content}`,
  };
}

function tableOfContents(parts: readonly OutlinePart[]): Markup {
  const links = parts
    .filter(({ depth }) => depth === 2)
    .map(({ id, title }) => html`<a href="#${id}">${title}</a>`);
  return links.length < SECTIONS_MIN
    ? html``
    : html`<details class="contents"><summary>On this page</summary>${links}</details>`;
}

// ---- Markdown
// Renders one Markdown document as HTML that needs no inline style or script.

interface RenderedMarkdown {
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
  const steps = parseConsoleBlock(text).map(({ command, output }) => html`<kbd>${command}</kbd>${output}`);
  return html`<samp>${steps}</samp>`;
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
