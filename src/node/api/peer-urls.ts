/** The peer URLs in a client's request to add or update a member. */
import { parseUrl } from "#lib/flags/go-url.ts";

/** Every member stores, logs and probes each URL, so longer lists and longer URLs are rejected. */
export const PEER_URLS_MAX = 64;
const URL_LENGTH_MAX = 2048;

/** Validates peer URLs, and returns them normalized and sorted. @throws Error with the reason. */
export function parsePeerUrls(texts: readonly string[]): string[] {
  if (texts.length === 0) throw new Error("no valid URLs given");
  if (texts.length > PEER_URLS_MAX || texts.some(({ length }) => length > URL_LENGTH_MAX))
    throw new Error(
      `a member may have up to ${PEER_URLS_MAX} peer URLs of up to ${URL_LENGTH_MAX} characters`,
    );
  return texts.map((text) => parseUrl(text.trim()).text).toSorted();
}
