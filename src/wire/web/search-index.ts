/** A full-text index of the documentation. */

import MiniSearch from "minisearch";
import { must } from "#lib/assert.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { type OutlinePart, parseOutline } from "./outline.ts";
import { expandCompoundTerm, extractSearchTerms } from "./search-terms.ts";

/** Later terms of a query are ignored. A pasted log line fits. */
const TERMS_MAX = 24;
/** Only this many terms, from the end, also match as prefixes or with a typing error, because both cost more. */
const INEXACT_TERMS_MAX = 3;
/** The library's best matches, which are ranked again by their titles. */
const CANDIDATES_MAX = 100;
const HITS_MAX = 15;
/** Keeps the many flags of one command from hiding the guides. */
const ROWS_PER_PAGE_MAX = 3;

export interface SearchEntry extends OutlinePart {
  /** The page's name, such as `cluster/tls`. */
  readonly page: string;
  readonly pageTitle: string;
}

export interface SearchHit extends SearchEntry {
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
        index.#index.add({ id, title: part.title, pageTitle, text: part.passages.join("\n") });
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
    const rows = new Map<string, number>();
    return results
      .slice(0, CANDIDATES_MAX)
      .map((result) => {
        const entry = must(this.#entries[result.id], () => `the search index has no entry ${result.id}`);
        const hit = { ...entry, terms: new Set(result.terms) };
        return { hit, score: result.score * computeWeight(hit, query) };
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

/**
 * Returns the factor for a hit's score. It favours a title whose terms are in the query, such as an error message, and
 * ranks guides above the reference and the internals.
 */
function computeWeight({ page, title, depth, terms }: SearchHit, query: string): number {
  // Capitals after a flag are the placeholder for its value.
  const wanted = extractSearchTerms(title.replace(/(?<=^-\S+) [A-Z].*/, ""));
  const covered = wanted.filter((term) => terms.has(term)).length / Math.max(wanted.length, 1);
  let kind = 1;
  if (page.startsWith("internals/")) kind = 0.4;
  else if (page.startsWith("reference/")) kind = 0.7;
  // The library favours short texts, so table rows are demoted unless the query names them. "backup" should find the
  // guide, and only "--backup" the flag.
  const isNamed = covered === 1 && (!/^-|_/.test(title) || /[-_]/.test(query));
  let size = 1;
  if (depth === 1) size = 1.6;
  else if (depth === undefined && !isNamed) size = 0.3;
  return (1 + covered ** 2) * kind * size;
}
