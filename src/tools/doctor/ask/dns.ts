/** Looks up a domain's members, both with this machine's resolver and at the domain's name servers. */

import type { Resolver } from "node:dns/promises";
import { codeOf } from "#lib/errors.ts";
import { lookupFailure } from "#lib/resolver.ts";
import { addressesOf, resolverWithin } from "../dns-query.ts";
import { type DnsFacts, recordsOf, type SrvAnswer, srvName } from "../judge/dns.ts";
import { askZone } from "./zone.ts";

/**
 * Looks up the SRV records and the addresses of their targets.
 * @param ownHosts The hosts of the URLs that the member advertises.
 */
export async function askDns(
  question: Pick<DnsFacts, "domain" | "suffix" | "reader" | "nameServer">,
  ownHosts: readonly string[],
  timeoutMs: number,
): Promise<DnsFacts> {
  const resolver = await resolverWithin(timeoutMs);
  const names = { https: srvName("https", question), http: srvName("http", question) };
  const [https, http, zone] = await Promise.all([
    querySrv(resolver, names.https),
    querySrv(resolver, names.http),
    question.nameServer ? undefined : askZone(question.domain, { names, resolver, timeoutMs }),
  ]);
  const targets = [https, http].flatMap(recordsOf).map(({ target }) => target);
  const hosts = [...new Set([...targets, ...ownHosts])];
  const addresses = await Promise.all(hosts.map(async (host) => [host, await addressesOf(host)] as const));
  return { ...question, answers: { https, http }, zone, addresses: new Map(addresses) };
}

async function querySrv(resolver: Resolver, name: string): Promise<SrvAnswer> {
  try {
    const records = await resolver.resolveSrv(name);
    return {
      type: "records",
      records: records.map(({ name: target, port }) => ({ target: target.replace(/\.$/, ""), port })),
    };
  } catch (failure) {
    const code = codeOf(failure);
    if (code === "ENOTFOUND" || code === "ENODATA") return { type: "none" };
    return { type: "failed", reason: lookupFailure(name, failure) };
  }
}
