/** Looks up a domain's members, both with this machine's resolver and at the domain's name servers. */

import type { Resolver } from "node:dns/promises";
import { parseTokenProgress } from "#discovery-api/client/token-progress.ts";
import { getErrorCode } from "#lib/errors.ts";
import { listSearchSuffixes } from "#lib/go/search-list.ts";
import { describeLookupFailure } from "#lib/resolver.ts";
import { type DnsFacts, formatSrvName, getSrvRecords, SCHEMES, type SrvAnswer } from "../assess/dns.ts";
import { openTimedResolver } from "../dns-query.ts";
import { resolveHost } from "../resolve-host.ts";
import { queryZone } from "./zone.ts";

type DnsQuestion = Pick<DnsFacts, "domain" | "suffix" | "reader" | "nameServer">;

/**
 * Looks up the SRV records and the addresses of their targets.
 * @param ownHosts The hosts of the URLs that the member advertises.
 */
export async function queryDns(
  given: DnsQuestion,
  ownHosts: readonly string[],
  timeoutMs: number,
): Promise<DnsFacts> {
  const resolver = await openTimedResolver(timeoutMs);
  const question = await completeDomain(given, resolver);
  const names = { https: formatSrvName("https", question), http: formatSrvName("http", question) };
  const [https, http, zone, texts, ...clients] = await Promise.all([
    querySrv(resolver, names.https),
    querySrv(resolver, names.http),
    question.nameServer ? undefined : queryZone(question.domain, { names, resolver, timeoutMs }),
    resolver.resolveTxt(question.domain).catch(() => []),
    ...SCHEMES.map(async (scheme) => {
      const answer = await querySrv(resolver, formatSrvName(scheme, question, "client"));
      return getSrvRecords(answer).map((record) => ({ ...record, scheme }));
    }),
  ]);
  const targets = [https, http].flatMap(getSrvRecords).map(({ target }) => target);
  const isToken = parseTokenProgress(texts.flat()) !== undefined;
  const hosts = [...new Set([...targets, ...ownHosts])];
  const addresses = await Promise.all(hosts.map(async (host) => [host, await resolveHost(host)] as const));
  const short = targets.filter((target) => !target.includes("."));
  const absolute = await Promise.all(short.map((target) => resolveHost(`${target}.`)));
  return {
    ...question,
    answers: { https, http },
    zone,
    addresses: new Map(addresses),
    shortTargets: short.filter((_, at) => absolute[at]?.length === 0),
    texts: texts.flat(),
    isToken,
    // In other zones, a record for any other host may well lead to a load balancer.
    clientRecords: clients
      .flat()
      .filter(({ target }) => isToken || targets.includes(target))
      .map(({ scheme, target, port }) => `${scheme}://${target}:${port}`),
  };
}

/** Completes a short domain from the search list, as a member would. The domain stays as it is if nothing is found. */
async function completeDomain(given: DnsQuestion, resolver: Resolver): Promise<DnsQuestion> {
  const suffixes = await listSearchSuffixes(formatSrvName("http", given));
  if (suffixes.length === 1) return given;
  for (const suffix of suffixes) {
    const question = { ...given, domain: given.domain + suffix };
    const answers = await Promise.all(
      SCHEMES.map((each) => querySrv(resolver, formatSrvName(each, question))),
    );
    if (answers.some(({ type }) => type === "records")) return question;
    // An incomplete token has no server records yet.
    const texts = await resolver.resolveTxt(question.domain).catch(() => []);
    if (parseTokenProgress(texts.flat()) !== undefined) return question;
  }
  return given;
}

async function querySrv(resolver: Resolver, name: string): Promise<SrvAnswer> {
  try {
    const records = await resolver.resolveSrv(name);
    return {
      type: "records",
      records: records.map(({ name: target, port }) => ({ target: target.replace(/\.$/, ""), port })),
    };
  } catch (failure) {
    const code = getErrorCode(failure);
    if (code === "ENOTFOUND" || code === "ENODATA") return { type: "none" };
    return { type: "failed", reason: describeLookupFailure(name, failure) };
  }
}
