/** Reads advertised addresses, and checks whether other machines can reach them. Pure. */

import { parseUrl, parseUrlsMap } from "#lib/flags/go-url.ts";
import { isLoopbackHost, isWildcardHost } from "#lib/local-host.ts";
import { error, type Finding } from "./finding.ts";

export interface AdvertisedMember {
  readonly name: string;
  readonly urls: readonly string[];
}

type Reach = "network" | "local" | "none";

/**
 * Says from where a URL can be reached. Loopback addresses are `local`. Wildcard addresses and invalid URLs are `none`.
 */
export function classifyReach(url: string): Reach {
  const host = getUrlHost(url);
  if (isWildcardHost(host) || host === "") return "none";
  return isLoopbackHost(host) ? "local" : "network";
}

/** Returns a URL's host, or an empty string for an invalid URL. */
export function getUrlHost(url: string): string {
  try {
    return parseUrl(url).host;
  } catch {
    return "";
  }
}

/** Parses `NAME=URL,…`. An invalid list has no members, and other checks report it. */
export function parseListedMembers(text: string): readonly AdvertisedMember[] {
  try {
    return Array.from(parseUrlsMap(text), ([name, urls]) => ({ name, urls }));
  } catch {
    return [];
  }
}

/**
 * Reports members whose peer URL the others cannot use. A cluster that is entirely on loopback is fine.
 * @param isWaiting True if members are missing. etcd's default peer URL is then the likely reason.
 */
export function assessReach(
  members: readonly AdvertisedMember[],
  size: number,
  isWaiting: boolean,
): readonly Finding[] {
  if (size < 2) return [];
  const all = members.flatMap(({ name, urls }) =>
    urls.map((url) => ({ name, url, reach: classifyReach(url) })),
  );
  const elsewhere = all.some(({ reach }) => reach === "network");
  const correction = isWaiting
    ? "if it has already registered, see `quorate docs reference/tokens remove-a-registration`"
    : "if the cluster is running, also run `etcdctl member update ID --peer-urls=URL`";
  return all
    .filter(({ url, reach }) => {
      const isDefault = /^https?:\/\/(?:localhost|127\.0\.0\.1):2380$/.test(url);
      return reach === "none" || (reach === "local" && (elsewhere || (isWaiting && isDefault)));
    })
    .map(({ name, url }) =>
      error(
        "address_unreachable",
        `${name} advertises ${url}, which other machines cannot reach`,
        `set --initial-advertise-peer-urls on ${name} to a reachable address; ${correction}`,
      ),
    );
}
