/** Turns the documentation's text and a query into terms that can be compared. Pure. */

/** A flag, a variable, a metric and a version are one word each. So are "back up" and "set up", to match their nouns. */
export const SEARCH_WORD =
  /(?:[Bb]ack|[Ss]et) up\b|[\p{L}\p{N}]+(?:(?:[-_]|(?<=\d)\.(?=\d))[\p{L}\p{N}]+)*/gu;

const COMMON_WORDS = new Set(
  "a an and are as at be by can do does for from how i if in is it its my of on or that the this to what when where which why with".split(
    " ",
  ),
);

/** Returns the terms of a text, in order and without common words. `ETCD_DATA_DIR` and `--data-dir` give the same term. */
export function extractSearchTerms(text: string): string[] {
  return (text.toLowerCase().match(SEARCH_WORD) ?? [])
    .filter((word) => !COMMON_WORDS.has(word))
    .map((word) =>
      word
        .replace(" ", "")
        .replace(/^(?:etcd|etcdctl|quorate)_/, "")
        .split(/[-_]/)
        .map(toStem)
        .join("-"),
    );
}

/** Turns a page's name or URL path into a query, so that `cluster/lost-quorum` finds "lost quorum". */
export function toSearchQuery(pageName: string): string {
  return pageName.replaceAll(/(?:%[\da-f]{2}|[^\p{L}\p{N}])+/giu, " ").trim();
}

/** Adds the words of a compound term, so that "srv" finds `--discovery-srv`. */
export function expandCompoundTerm(term: string): string[] {
  return term.includes("-") ? [term, ...term.split("-")] : [term];
}

/** Removes an English ending, so that "proxies" finds "proxy" and "expired" finds "expires". */
function toStem(word: string): string {
  return word.replace(/(?<=.{3})(?:ies|ied|ing|ed|es|e|y|(?<!s)s)$/, "");
}
