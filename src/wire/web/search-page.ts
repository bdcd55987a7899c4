/** The documentation's search. It runs on the server, so it needs no JavaScript and no download. */

import { html } from "hono/html";
import type { Lane } from "#lib/limits/scheduler.ts";
import { DOCUMENTS } from "./documents.ts";
import type { Markup, PageContent } from "./page.ts";
import { type SearchHit, SearchIndex } from "./search-index.ts";
import { expandCompoundTerm, extractSearchTerms, SEARCH_WORD } from "./search-terms.ts";

/** The page's name in the documentation folder. */
export const SEARCH = "search";

/** The rest of a longer query is ignored. */
const QUERY_LENGTH_MAX = 500;
/** The index is built at the first search, and freed after this time without one. */
const INDEX_IDLE_MS = 600_000;
const EXCERPT_LENGTH = 220;
/** The characters that an excerpt shows before its first match, unless it starts with its passage. */
const EXCERPT_LEAD = 60;

export class SearchPage {
  #index: Promise<SearchIndex> | undefined;
  #expiry: NodeJS.Timeout | undefined;

  /**
   * Runs a search and renders its results.
   * @param folder The relative path to the documentation folder.
   */
  async render(typed: string, folder: string, lane: Lane): Promise<PageContent> {
    const query = typed.slice(0, QUERY_LENGTH_MAX).toWellFormed();
    const page = (title: string, body: Markup): PageContent => ({
      title,
      main: html`${searchForm(folder, query)}<h1>${title}</h1>${body}`,
    });
    const hits = await this.#find(query, lane);
    return hits.length === 0
      ? page(
          "No results",
          html`<p>Try other words, or open the <a href="${folder}">index</a>. If a cluster does not work, <a href="${folder}troubleshoot/doctor">run <code>quorate doctor</code></a>.</p>`,
        )
      : page("Search results", html`<ol class="hits">${hits.map((hit) => renderHit(hit, folder))}</ol>`);
  }

  async #find(query: string, lane: Lane): Promise<SearchHit[]> {
    this.#index ??= SearchIndex.build(DOCUMENTS);
    const index = await this.#index;
    this.#expiry ??= setTimeout(() => {
      this.#index = undefined;
    }, INDEX_IDLE_MS).unref();
    this.#expiry.refresh();
    // Wait for the client's turn, because all searches that were waiting for the index resume at the same moment.
    await lane.nextTurn();
    return index.find(query);
  }
}

export function searchForm(folder: string, query = ""): Markup {
  return html`<form class="search" role="search" action="${folder + SEARCH}"><input type="search" name="q" value="${query}" maxlength="${QUERY_LENGTH_MAX}" aria-label="Search the documentation" placeholder="Words, flag or error" autocapitalize="off" spellcheck="false"><button>Search</button></form>`;
}

function renderHit(
  { page, pageTitle, section, id, depth, title, passages, terms }: SearchHit,
  folder: string,
): Markup {
  const place = [...new Set([pageTitle, section])].filter((name) => name !== title).join(" › ");
  const url = folder + page + (depth === 1 ? "" : `#${id}`);
  return html`<li><a href="${url}">${highlight(title, terms)}</a> <span class="hint">${place}</span><p>${highlight(buildExcerpt(passages, terms), terms)}</p></li>`;
}

/** Picks the passage with the most distinct matching terms, and cuts it at spaces around its first match. */
function buildExcerpt(passages: readonly string[], terms: ReadonlySet<string>): string {
  const counts = passages.map((passage) => new Set(findMatchingTerms(passage, terms)).size);
  const text = (passages[counts.indexOf(Math.max(...counts))] ?? "").replaceAll(/\s+/g, " ");
  const first =
    [...text.matchAll(SEARCH_WORD)].find(([word]) => findMatchingTerms(word, terms).length > 0)?.index ?? 0;
  const start = first < EXCERPT_LENGTH / 2 ? 0 : text.lastIndexOf(" ", first - EXCERPT_LEAD) + 1;
  const end = text.indexOf(" ", start + EXCERPT_LENGTH);
  return (start > 0 ? "… " : "") + (end < 0 ? text.slice(start) : `${text.slice(start, end)} …`);
}

function highlight(text: string, terms: ReadonlySet<string>): (string | Markup)[] {
  // Because of the capturing group, `split` keeps the words, at the odd positions.
  return text
    .split(new RegExp(`(${SEARCH_WORD.source})`, "u"))
    .map((piece, at) =>
      at % 2 === 1 && findMatchingTerms(piece, terms).length > 0 ? html`<mark>${piece}</mark>` : piece,
    );
}

function findMatchingTerms(text: string, terms: ReadonlySet<string>): string[] {
  return extractSearchTerms(text)
    .flatMap(expandCompoundTerm)
    .filter((term) => terms.has(term));
}
