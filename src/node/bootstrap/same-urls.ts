/**
 * Compares two lists of peer URLs by their text, and then by their resolved addresses. Source: etcd
 * `pkg/netutil/netutil.go` (URLStringsEqual).
 */

import { getErrorMessage } from "#lib/errors.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { joinHostPort } from "#lib/host-port.ts";
import type { AddressResolver } from "#lib/resolver.ts";
import { formatGoList } from "#net/pki/certificate-names.ts";

/**
 * Compares two lists of URLs in any order.
 * @returns undefined if they match, or etcd's text for the difference or the failed lookup.
 * @throws AbortError if the resolver is canceled.
 */
export async function findUrlDifference(
  some: readonly string[],
  others: readonly string[],
  resolver: AddressResolver,
): Promise<string | undefined> {
  if (some.length !== others.length) return `len(${formatGoList(some)}) != len(${formatGoList(others)})`;
  if (findFirstDifference(some, others) === undefined) return undefined;
  const resolve = async (urls: readonly string[]): Promise<readonly string[]> => {
    const found: string[] = [];
    for (const url of urls) found.push(await resolveUrl(url, resolver));
    return found;
  };
  try {
    return findFirstDifference(await resolve(some), await resolve(others));
  } catch (error) {
    if (error instanceof Error && error.name === "AbortError") throw error;
    return getErrorMessage(error);
  }
}

/** Whether two lists have the same URLs in any order, without resolving names. */
export function areSameUrls(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && findFirstDifference(some, others) === undefined;
}

function findFirstDifference(some: readonly string[], others: readonly string[]): string | undefined {
  const sorted = others.toSorted();
  for (const [at, url] of some.toSorted().entries()) {
    if (url !== sorted[at]) return `resolved urls: ${JSON.stringify(url)} != ${JSON.stringify(sorted[at])}`;
  }
  return undefined;
}

/** Converts `http://NAME:PORT` to `http://ADDRESS:PORT`. */
async function resolveUrl(text: string, resolver: AddressResolver): Promise<string> {
  const { scheme, host, port } = parseUrl(text);
  if (scheme === "unix" || scheme === "unixs" || host === "localhost") return text;
  try {
    const [address = ""] = await resolver.addresses(host);
    return `${scheme}://${joinHostPort(address, port)}`;
  } catch (error) {
    if (error instanceof Error && error.name === "AbortError") throw error;
    const why = getErrorMessage(error);
    throw new Error(`failed to resolve ${JSON.stringify(text)} (${why})`, { cause: error });
  }
}
