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

/** Whether a cluster matches all words. @param words A result of `parseSearch`. */
export function hasWords(cluster: TokenCluster, words: readonly string[]): boolean {
  if (words.length === 0) return true;
  const text = buildSearchText(cluster);
  return words.every((word) => text.includes(word));
}

/** Returns a lower-case text such as `HASH label:staging from:10.0.0.1 `. */
export function buildSearchText({ token, settings, createdBy, createdFrom }: TokenCluster): string {
  const names = formatField("label", settings.label) + formatField("key", createdBy);
  const places = formatField("domain", settings.domain) + formatField("from", createdFrom);
  return `${hashToken(token)}${names}${places} `;
}

function formatField(name: string, value: string | undefined): string {
  return value ? ` ${name}:${value.toLowerCase()}` : "";
}
