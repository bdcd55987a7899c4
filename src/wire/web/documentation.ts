/** Serves this version's documentation as HTML. Each page is rendered at its first request and then kept as bytes. */
import { posix } from "node:path";
import { html } from "hono/html";
import { DOCUMENTS, PICTURES, pageNameOf } from "./documents.ts";
import { type Link, type Markup, type PageContent, pageResponse, rootOf } from "./page.ts";
import { type Heading, type RenderedMarkdown, renderMarkdown } from "./render-markdown.ts";

const FOLDER = "docs/";
const INDEX = "";
/** The page that contains all others. */
const ALL = "all";
/** A page with fewer sections has no table of contents. */
const SECTIONS_MIN = 4;

const PICTURE_HEADERS = {
  "Content-Type": "image/png",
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

  /** @param links The site's navigation. @param base The path of the site's home page, with a trailing slash. */
  constructor(links: readonly Link[], base: string) {
    this.#links = links;
    this.#base = base;
  }

  /** @param url The URL of a request for the documentation folder or anything in it. */
  async respond(url: string): Promise<Response> {
    const path = new URL(url).pathname;
    const root = rootOf(url, this.#base);
    const prefix = this.#base + FOLDER;
    if (!path.startsWith(prefix)) return redirect(root + FOLDER);
    const name = path.slice(prefix.length);
    const picture = PICTURES.get(name);
    if (picture !== undefined) return new Response(picture, { headers: { ...PICTURE_HEADERS } });

    if (name.endsWith(".md")) {
      const page = pageNameOf(name);
      return redirect(root + FOLDER + (DOCUMENTS.has(page) ? page : INDEX));
    }

    const found = name === ALL || DOCUMENTS.has(name) ? name : undefined;
    // A 404 page depends only on its root, so unknown paths cannot fill the cache.
    const key = found ?? root;
    const cached = this.#cache.get(key) ?? this.#render(found, root);
    this.#cache.set(key, cached);
    const { body, headers } = await cached;
    return new Response(body, { status: found === undefined ? 404 : 200, headers: { ...headers } });
  }

  async #render(name: string | undefined, root: string): Promise<CachedPage> {
    const folder = root + FOLDER;
    const { title, main } = name === undefined ? missingPage(folder) : await contentOf(name, folder);
    const response = await pageResponse({
      links: this.#links,
      here: FOLDER,
      title,
      root,
      style: "docs.css",
      main: html`<div class="docs">${main}${navigation(name, folder)}</div>`,
    });
    return {
      headers: Object.fromEntries(response.headers),
      body: new Uint8Array(await response.arrayBuffer()),
    };
  }
}

function redirect(location: string): Response {
  return new Response(null, { status: 302, headers: { Location: location } });
}

/** Reads the index, where each section lists its pages. */
function readChapters(): Chapter[] {
  const [, ...sections] = (DOCUMENTS.get(INDEX)?.toString() ?? "").split(/^## /m);
  return sections.map((section) => ({
    title: section.slice(0, section.indexOf("\n")),
    pages: [...section.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, text = "", file = ""]) => [
      text,
      pageNameOf(file),
    ]),
  }));
}

function navigation(current: string | undefined, folder: string): Markup {
  const link = ([text, name]: Link): Markup =>
    html`<a href="${current === ALL ? `#${name}` : folder + name}"${name === current ? html` aria-current="page"` : ""}>${text}</a>`;
  const chapters = readChapters().map(({ title, pages }) => html`<b>${title}</b>${pages.map(link)}`);
  return html`<nav class="chapters" aria-label="Documentation">${chapters}</nav>`;
}

function missingPage(folder: string): PageContent {
  const title = "Page not found";
  const main = html`<article><h1>${title}</h1>
<p>The documentation of this version has no such page. Open the <a href="${folder}">index</a>, or <a href="${folder + ALL}">search all pages</a>.</p></article>`;
  return { title, main };
}

async function contentOf(name: string, folder: string): Promise<PageContent> {
  if (name === ALL) return allInOnePage(folder);
  const { content, headings } = await renderDocument(name, folder, false);
  const main = html`<article><div class="shortcuts">${tableOfContents(headings)}<a href="${folder + ALL}">Search all pages</a></div>${content}</article>`;
  return { title: headings[0]?.text ?? name, main };
}

function tableOfContents(headings: readonly Heading[]): Markup {
  const links = headings
    .filter(({ depth }) => depth === 2)
    .map(({ id, text }) => html`<a href="#${id}">${text}</a>`);
  return links.length < SECTIONS_MIN
    ? html``
    : html`<details><summary>On this page</summary>${links}</details>`;
}

async function allInOnePage(folder: string): Promise<PageContent> {
  const sections: Markup[] = [];
  for (const [, name] of readChapters().flatMap(({ pages }) => pages)) {
    // Rendering everything in one turn would delay a node's heartbeats.
    await new Promise((resolve) => setImmediate(resolve));
    const { content } = await renderDocument(name, folder, true);
    sections.push(html`<section id="${name}">${content}</section>`);
  }
  const title = "All pages";
  const main = html`<article><h1>${title}</h1>
<p>This page contains the whole documentation. Search it with your browser: Ctrl+F, &#8984;F or &ldquo;Find in page&rdquo;.</p>${sections}</article>`;
  return { title, main };
}

function renderDocument(name: string, folder: string, isAllInOne: boolean): Promise<RenderedMarkdown> {
  const urlOf = (target: string): string | undefined => {
    if (/^https?:/.test(target)) return target;
    const [path = "", anchor] = target.split("#");
    const file = posix.join(posix.dirname(name), path);
    if (PICTURES.has(file)) return folder + file;
    const page = path === "" ? name : pageNameOf(file);
    if (!DOCUMENTS.has(page)) return undefined;
    if (isAllInOne && page !== INDEX) return anchor === undefined ? `#${page}` : `#${page}/${anchor}`;
    return folder + page + (anchor === undefined ? "" : `#${anchor}`);
  };
  return renderMarkdown(DOCUMENTS.get(name)?.toString() ?? "", {
    idPrefix: isAllInOne ? `${name}/` : "",
    urlOf,
  });
}
