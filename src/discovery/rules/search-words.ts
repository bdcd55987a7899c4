/** The console's search, in which every word must occur in a token's hash or fields. */
import type { TokenCluster } from "./cluster.ts";
import { hashToken } from "./hash-token.ts";

const FIELD = /^(?:label|key|domain|from):./;

/**
 * Splits a search into words. A word such as `key:team-a` gets a space on each side, so that it only matches a whole
 * field.
 */
export function parseSearch(search: string): readonly string[] {
  return (search.toLowerCase().match(/\S+/g) ?? []).map((word) => (FIELD.test(word) ? ` ${word} ` : word));
}

/**
 * Whether a cluster matches all words. sqlite-search.ts builds the same text in SQL.
 * @param words A result of `parseSearch`.
 */
export function hasWords(
  { token, label, createdBy, domain, createdFrom }: TokenCluster,
  words: readonly string[],
): boolean {
  if (words.length === 0) return true;
  const fields = Object.entries({ label, key: createdBy, domain, from: createdFrom })
    .map(([name, value]) => (value ? ` ${name}:${value.toLowerCase()}` : ""))
    .join("");
  const text = `${hashToken(token)}${fields} `;
  return words.every((word) => text.includes(word));
}
