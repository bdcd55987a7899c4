/**
 * The search list of /etc/resolv.conf, which completes short names. Node only applies it to addresses, whereas etcd
 * also applies it to SRV records. Source: Go `net/dnsconfig_unix.go`, `net/dnsclient_unix.go` (nameList).
 */

import { readFile } from "node:fs/promises";
import { hostname } from "node:os";

const NDOTS_MAX = 15;

/** Returns the suffixes to try for a name, in order. Each begins with a dot, except `""` for the name as it is. */
export async function listSearchSuffixes(name: string): Promise<readonly string[]> {
  if (name.endsWith(".")) return [""];
  const text = await readFile("/etc/resolv.conf", "utf8").catch(() => "");
  const { domains, ndots } = parseSearchList(text);
  const suffixes = domains
    .filter((domain) => domain !== ".")
    .map((domain) => `.${domain.replace(/\.$/, "")}`);
  const dots = name.split(".").length - 1;
  return dots >= ndots ? ["", ...suffixes] : [...suffixes, ""];
}

function parseSearchList(text: string): { readonly domains: readonly string[]; readonly ndots: number } {
  // Without a setting, the list is the domain of the machine's own name.
  let domains = /\.(.+)/.exec(hostname())?.slice(1) ?? [];
  let ndots = 1;
  for (const line of text.split("\n")) {
    const [keyword, ...values] = line.trim().split(/\s+/);
    if (keyword === "search") domains = values;
    if (keyword === "domain") domains = values.slice(0, 1);
    if (keyword === "options") ndots = Number(/.*\sndots:(\d+)/.exec(line)?.[1] ?? ndots);
  }
  return { domains, ndots: Math.min(ndots, NDOTS_MAX) };
}
