/** The console's search, in which every word must occur in a token's hash, its fields, its members' names or their URLs. */

import type { TokenCluster } from "../cluster.ts";
import { getObservation, isCustom } from "../cluster.ts";
import { listCurrentMembers } from "../current-members.ts";
import { hashToken } from "../hash-token.ts";

const FIELD = /^(?:label|key|domain|from|member):./;
/** The search ignores the rest of a longer name, because SQLite stores the text beside the record. */
const NAME_LENGTH_MAX = 63;

/**
 * Splits a search into words. A word such as `key:team-a` gets a space on each side, so that it only matches a whole
 * field.
 */
export function parseSearch(search: string): readonly string[] {
  return (search.toLowerCase().match(/[^\s,]+/g) ?? []).map((word) =>
    FIELD.test(word) ? ` ${word} ` : word,
  );
}

/** Whether a cluster matches all words. @param words A result of `parseSearch`. */
export function hasWords(cluster: TokenCluster, words: readonly string[]): boolean {
  if (words.length === 0) return true;
  const text = buildSearchText(cluster);
  return words.every(
    (word) => text.includes(word) || listUnindexedTexts(cluster).some((it) => it.includes(word)),
  );
}

/**
 * Returns the texts that SQLite finds in the record itself, so that rows of earlier releases need no new search text. A
 * field's word has spaces, and must not match them.
 */
function listUnindexedTexts(cluster: TokenCluster): string[] {
  const observed = getObservation(cluster)?.members ?? [];
  const members = [...listCurrentMembers(cluster), ...observed];
  const name = isCustom(cluster) ? [cluster.token] : [];
  return [
    ...name,
    ...members.flatMap((it) => [it.name.slice(0, NAME_LENGTH_MAX), ...it.peerUrls, ...it.clientUrls]),
  ].map((it) => it.toLowerCase().replaceAll(" ", "_"));
}

/** Returns a lower-case text such as `HASH label:staging from:10.0.0.1 member:infra0 `. */
export function buildSearchText(cluster: TokenCluster): string {
  const { token, settings, createdBy, createdFrom } = cluster;
  const names = formatField("label", settings.label) + formatField("key", createdBy);
  const places = formatField("domain", settings.domain) + formatField("from", createdFrom);
  const members = listCurrentMembers(cluster).map(({ name }) => formatMemberField(name));
  return `${hashToken(token)}${names}${places}${members.join("")} `;
}

/** A name can have spaces, with which a stranger could pass a part of it off as a field such as `key:team-a`. */
function formatMemberField(name: string): string {
  return formatField("member", name.slice(0, NAME_LENGTH_MAX).replaceAll(" ", "_"));
}

function formatField(name: string, value: string | undefined): string {
  return value ? ` ${name}:${value.toLowerCase()}` : "";
}
