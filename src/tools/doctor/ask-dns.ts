/** Looks up a domain's members, both with this machine's resolver and at the domain's name servers. */

import { Resolver } from "node:dns/promises";
import { codeOf } from "../../lib/errors.ts";
import { nameServersIn } from "../../node/config/name-servers.ts";
import { lookupFailure, systemResolver } from "../../wire/net/resolver.ts";
import { askZone } from "./ask-zone.ts";
import { DNS_TRIES } from "./dns-query.ts";
import type { Environment } from "./files/launch.ts";
import { type DnsFacts, type SrvAnswer, type SrvAnswers, srvName } from "./judge-dns.ts";

type SrvQuery = Pick<DnsFacts, "domain" | "suffix">;

/** @param ownHosts The hosts of the URLs that the member advertises. */
export async function askDns(
  question: SrvQuery,
  ownHosts: readonly string[],
  timeoutMs: number,
  environment: Environment,
): Promise<DnsFacts> {
  const options = { timeout: Math.ceil(timeoutMs / DNS_TRIES), tries: DNS_TRIES };
  const resolver = new Resolver(options);
  const servers = nameServersIn(environment);
  if (servers.length > 0) resolver.setServers(servers);
  const addressesOf = async (host: string): Promise<readonly string[]> => {
    try {
      return await systemResolver.addresses(host);
    } catch {
      return [];
    }
  };
  const [answers, zone] = await Promise.all([
    askSrv(resolver, question),
    askZone(question.domain, {
      names: { https: srvName("https", question), http: srvName("http", question) },
      resolver,
      addressesOf,
      timeoutMs,
    }),
  ]);
  const targets = Object.values(answers).flatMap((answer) =>
    answer.type === "records" ? answer.records.map(({ target }) => target) : [],
  );
  const hosts = [...new Set([...targets, ...ownHosts])];
  const addresses = await Promise.all(hosts.map(async (host) => [host, await addressesOf(host)] as const));
  return { ...question, answers, zone, addresses: new Map(addresses) };
}

async function askSrv(resolver: Resolver, question: SrvQuery): Promise<SrvAnswers> {
  const [https, http] = await Promise.all([
    querySrv(resolver, srvName("https", question)),
    querySrv(resolver, srvName("http", question)),
  ]);
  return { https, http };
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
