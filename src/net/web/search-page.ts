/** The documentation's search. It runs on the server, so it needs no JavaScript and no download. */

import { html } from "hono/html";
import MiniSearch, { type SearchResult } from "minisearch";
import { must } from "#lib/assert.ts";
import { type Lane, ownLane } from "#lib/limits/scheduler.ts";
import type { Markup } from "./components.ts";
import { getDocuments, getFolder } from "./documents.ts";
import { type OutlinePart, parseOutline } from "./outline.ts";
import type { PageContent } from "./page.ts";
import { expandCompoundTerm, extractSearchTerms, SEARCH_WORD, toSearchQuery } from "./search-terms.ts";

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
  #isBuilt = false;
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
          html`<p>Try other words, or open the <a href="${folder}">index</a>. If a cluster does not work, <a href="${folder}troubleshoot">go by its symptom</a>.</p>`,
        )
      : page("Search results", renderHits(hits, folder));
  }

  /** Renders the 404 page, with what a search for the name finds. */
  async renderMissing(name: string, folder: string, lane: Lane): Promise<PageContent> {
    const query = toSearchQuery(name.slice(0, QUERY_LENGTH_MAX));
    const hits = await this.#find(query, lane);
    const title = "Page not found";
    const advice =
      hits.length === 0
        ? html`<p>Search for it, or open the <a href="${folder}">index</a>.</p>`
        : html`<p>A search for its name finds these:</p>${renderHits(hits, folder)}`;
    const main = html`${searchForm(folder, query)}<h1>${title}</h1>
<p>The documentation of this version has no such page.</p>${advice}`;
    return { title, main, status: 404 };
  }

  async #find(query: string, lane: Lane): Promise<SearchHit[]> {
    const wasBuilt = this.#isBuilt;
    this.#index ??= SearchIndex.build(getDocuments());
    const index = await this.#index;
    this.#isBuilt = true;
    this.#expiry ??= setTimeout(() => {
      this.#index = undefined;
      this.#isBuilt = false;
    }, INDEX_IDLE_MS).unref();
    this.#expiry.refresh();
    // Wait for the client's turn, because all searches that were waiting for the index resume at the same moment.
    if (!wasBuilt) await lane.nextTurn();
    return index.find(query);
  }
}

export function searchForm(folder: string, query = ""): Markup {
  return html`<form class="search" role="search" action="${folder + SEARCH}"><input type="search" name="q" value="${query}" maxlength="${QUERY_LENGTH_MAX}" aria-label="Search the documentation" placeholder="Words, flag or error" autocapitalize="off" spellcheck="false"><button>Search</button></form>`;
}

function renderHits(hits: readonly SearchHit[], folder: string): Markup {
  return html`<ol class="hits">${hits.map((hit) => renderHit(hit, folder))}</ol>`;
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
    text.matchAll(SEARCH_WORD).find(([word]) => findMatchingTerms(word, terms).length > 0)?.index ?? 0;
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

// ---- the full-text index

/** Later terms of a query are ignored. A pasted log line fits. */
const TERMS_MAX = 24;
/** Only this many terms, from the end, also match as prefixes or with a typing error, because both cost more. */
const INEXACT_TERMS_MAX = 3;
/** The library's best matches, which are ranked again by their titles. */
const CANDIDATES_MAX = 100;
const HITS_MAX = 15;
/** Keeps the many flags of one command from hiding the guides. */
const ROWS_PER_PAGE_MAX = 3;
/** The level of the headings that quote a message, on the pages of errors. */
const MESSAGE_DEPTH = 3;
/** These sections only point to other pages. */
const LINK_SECTIONS = new Set(["Next steps", "See also"]);
/** Most readers host the service or boot etcd through it. Those guides and Troubleshoot have the weight 1. */
const FOLDER_WEIGHTS: Readonly<Record<string, number>> = {
  cluster: 0.8,
  reference: 0.8,
  commands: 0.5,
  internals: 0.15,
};

interface SearchEntry extends OutlinePart {
  /** The page's name, such as `bootstrap/tls`. */
  readonly page: string;
  readonly pageTitle: string;
}

interface SearchHit extends SearchEntry {
  /** The terms of this entry that the query matched. */
  readonly terms: ReadonlySet<string>;
}

export class SearchIndex {
  readonly #entries: SearchEntry[] = [];
  readonly #index = new MiniSearch({
    fields: ["title", "pageTitle", "text"],
    tokenize: extractSearchTerms,
    processTerm: expandCompoundTerm,
    searchOptions: {
      boost: { title: 3, pageTitle: 1.5 },
      tokenize: (terms) => terms.split(" "),
      processTerm: (term) => term,
    },
  });

  /** Indexes Markdown sources by page name. It lets other work run after each section. */
  static async build(documents: ReadonlyMap<string, Buffer>): Promise<SearchIndex> {
    const index = new SearchIndex();
    for (const [page, source] of documents) {
      // The index page only repeats the titles of the others.
      if (page === "") continue;
      const parts = [...(await parseOutline(source.toString())).parts.values()];
      const pageTitle = parts[0]?.title ?? page;
      for (const part of parts.filter(({ passages }) => passages.length > 0)) {
        await ownLane.nextTurn();
        const id = index.#entries.push({ ...part, page, pageTitle }) - 1;
        const text = part.passages.join("\n");
        // A page's introduction already has the page's title as its own, and must not count it twice.
        index.#index.add({ id, title: part.title, pageTitle: part.depth === 1 ? "" : pageTitle, text });
      }
    }
    return index;
  }

  /** Returns the best matches first. */
  find(query: string): SearchHit[] {
    const terms = [...new Set(extractSearchTerms(query))].slice(0, TERMS_MAX);
    const isInexact = (term: string, at: number): boolean =>
      term.length >= 3 && at >= terms.length - INEXACT_TERMS_MAX;
    const prefixed = this.#index.search(terms.join(" "), { prefix: isInexact });
    const results =
      prefixed.length > 0
        ? prefixed
        : this.#index.search(terms.join(" "), {
            fuzzy: (term, at) => isInexact(term, at) && 0.2,
            maxFuzzy: 2,
          });
    const toQueryShare = weighTerms(terms, results, this.#entries.length);
    const rows = new Map<string, number>();
    return results
      .slice(0, CANDIDATES_MAX)
      .map((result) => {
        const entry = must(this.#entries[result.id], () => `the search index has no entry ${result.id}`);
        const hit = { ...entry, terms: new Set(result.terms) };
        // The library multiplies by the number of matching terms, however common. Let their rarity decide part of that.
        const score = (result.score / Math.sqrt(result.queryTerms.length)) * toQueryShare(result.queryTerms);
        return { hit, score: score * computeWeight(hit, query, toQueryShare) };
      })
      .toSorted((a, b) => b.score - a.score)
      .map(({ hit }) => hit)
      .filter(({ page, depth }) => {
        if (depth === undefined) rows.set(page, (rows.get(page) ?? 0) + 1);
        return depth !== undefined || (rows.get(page) ?? 0) <= ROWS_PER_PAGE_MAX;
      })
      .slice(0, HITS_MAX);
  }
}

/** Returns how much of a query the given terms make up, from 0 to 1. */
type QueryShare = (found: readonly string[]) => number;

/** Weighs each term of a query by its rarity, so that "ttl" is the largest part of "srv record ttl". */
function weighTerms(terms: readonly string[], results: readonly SearchResult[], entries: number): QueryShare {
  const rarities = terms.map((term) => {
    const matches = results.filter(({ queryTerms }) => queryTerms.includes(term)).length;
    return { term, rarity: matches === 0 ? 0 : Math.log((entries + 1) / matches) };
  });
  const sum = (found: readonly string[]): number =>
    rarities.reduce((total, { term, rarity }) => total + (found.includes(term) ? rarity : 0), 0);
  return (found) => sum(found) / sum(terms);
}

/** Returns the factor for a hit's score. It favours a title that the query covers, and the folders that most readers need. */
function computeWeight(
  { page, title, depth, terms }: SearchHit,
  query: string,
  toQueryShare: QueryShare,
): number {
  // Capitals after a flag are the placeholder for its value.
  const wanted = extractSearchTerms(title.replace(/(?<=^-\S+) [A-Z].*/, ""));
  const covered = wanted.filter((term) => terms.has(term)).length / Math.max(wanted.length, 1);
  // A title says little about a query if it lacks the query's rare words.
  const explained = toQueryShare(wanted);
  // The library favours short texts, so table rows are demoted unless the query names them. "backup" should find the
  // guide, and only "--backup" the flag.
  const isNamed = covered === 1 && explained > 0.5 && (!/^-|_/.test(title) || /[-_]/.test(query));
  let kind = 1;
  if (depth === 1) kind = 1.3;
  else if (LINK_SECTIONS.has(title)) kind = 0.3;
  else if (depth === undefined && !isNamed) kind = 0.3;
  else if (depth === MESSAGE_DEPTH && page.endsWith("-errors")) {
    // Readers paste error messages, so a heading that the query quotes whole wins, whatever else the line contains.
    // A message that only shares a word or two with the query is not what they are looking for.
    if (isQuoted(title, query)) kind = 8;
    else kind = covered > 0.6 ? 1 : 0.4;
  }
  return (1 + covered ** 2 * explained) * kind * (FOLDER_WEIGHTS[getFolder(page)] ?? 1);
}

/** Tells whether the query contains a message word for word. "…" stands for a part that varies. */
function isQuoted(message: string, query: string): boolean {
  const toPhrase = (text: string): string => ` ${extractSearchTerms(text).join(" ")} `;
  const typed = toPhrase(query);
  return message.split("…").every((piece) => typed.includes(toPhrase(piece)));
}
