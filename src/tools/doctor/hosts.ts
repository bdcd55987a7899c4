/** Which advertised addresses can be reached by others. Pure. */
import { parseUrl } from "../../lib/flags/go-url.ts";
import { error, type Finding } from "./finding.ts";

export interface Advertised {
  readonly name: string;
  readonly urls: readonly string[];
}

type Reach = "everybody" | "itself" | "nobody";

export const isWildcard = (host: string): boolean => host === "0.0.0.0" || host === "::";

export const isLoopback = (host: string): boolean =>
  host === "localhost" || host === "::1" || host.startsWith("127.");

/** @returns `itself` for loopback, `nobody` for what is only to listen on. */
export function reachOf(url: string): Reach {
  const host = hostOf(url);
  if (isWildcard(host) || host === "") return "nobody";
  return isLoopback(host) ? "itself" : "everybody";
}

export function hostOf(url: string): string {
  try {
    return parseUrl(url).host;
  } catch {
    return "";
  }
}

/**
 * Who is told to others by an address that they cannot use. On one machine all are on loopback, which is as it should be.
 * @param isWaiting Others are missing: then etcd's own default is the likely reason.
 */
export function judgeReach(
  members: readonly Advertised[],
  size: number,
  isWaiting: boolean,
): readonly Finding[] {
  if (size < 2) return [];
  const all = members.flatMap(({ name, urls }) => urls.map((url) => ({ name, url, reach: reachOf(url) })));
  const elsewhere = all.some(({ reach }) => reach === "everybody");
  return all
    .filter(({ url, reach }) => {
      const isDefault = /^https?:\/\/(?:localhost|127\.0\.0\.1):2380$/.test(url);
      return reach === "nobody" || (reach === "itself" && (elsewhere || (isWaiting && isDefault)));
    })
    .map(({ name, url }) =>
      error(
        "address_unreachable",
        `${name} is advertised at ${url}, where no other machine can reach it`,
        `start ${name} with --initial-advertise-peer-urls set to the address that the others see, under a new token if this one has it`,
      ),
    );
}
