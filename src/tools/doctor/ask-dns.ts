/** What DNS says of a domain's members: the resolver of this machine, and the domain's own name servers. */
import { Resolver } from "node:dns/promises";
import { lookupFailure, type NameResolver, systemResolver } from "../../wire/net/resolver.ts";
import { type DnsFacts, type NameServer, type SrvAnswer, type SrvAnswers, srvName } from "./judge-dns.ts";

/** Asked twice: a datagram may get lost. */
const TRIES = 2;
/** More would say the same. */
const NAME_SERVERS_MAX = 4;

type Question = Pick<DnsFacts, "domain" | "suffix">;

/** @param ownHosts Of the URLs that the member advertises. */
export async function askDns(
  question: Question,
  ownHosts: readonly string[],
  timeoutMs: number,
  names: Pick<NameResolver, "addresses"> = systemResolver,
): Promise<DnsFacts> {
  const options = { timeout: Math.ceil(timeoutMs / TRIES), tries: TRIES };
  const resolver = new Resolver(options);
  const addressesOf = async (host: string): Promise<readonly string[]> => {
    try {
      return await names.addresses(host);
    } catch {
      return [];
    }
  };
  const [answers, nameServers] = await Promise.all([
    askSrv(resolver, question),
    askNameServers(resolver, question, options, addressesOf),
  ]);
  const targets = Object.values(answers).flatMap((answer) =>
    answer.type === "records" ? answer.records.map(({ target }) => target) : [],
  );
  const hosts = [...new Set([...targets, ...ownHosts])];
  const addresses = await Promise.all(hosts.map(async (host) => [host, await addressesOf(host)] as const));
  return { ...question, answers, nameServers, addresses: new Map(addresses) };
}

async function askSrv(resolver: Resolver, question: Question): Promise<SrvAnswers> {
  const [https, http] = await Promise.all([
    askName(resolver, srvName("https", question)),
    askName(resolver, srvName("http", question)),
  ]);
  return { https, http };
}

async function askName(resolver: Resolver, name: string): Promise<SrvAnswer> {
  try {
    const records = await resolver.resolveSrv(name);
    return {
      type: "records",
      records: records.map(({ name: target, port }) => ({ target: target.replace(/\.$/, ""), port })),
    };
  } catch (failure) {
    const code = failure instanceof Error && "code" in failure ? failure.code : undefined;
    if (code === "ENOTFOUND" || code === "ENODATA") return { type: "none" };
    return { type: "failed", reason: lookupFailure(name, failure) };
  }
}

/** Those of the closest zone around the domain. None where they are not known, or have no address: private zones. */
async function askNameServers(
  resolver: Resolver,
  question: Question,
  options: { readonly timeout: number; readonly tries: number },
  addressesOf: (host: string) => Promise<readonly string[]>,
): Promise<readonly NameServer[]> {
  const servers: { name: string; address: string }[] = [];
  for (const name of await nameServersOf(resolver, question.domain))
    for (const address of await addressesOf(name)) servers.push({ name, address });
  return Promise.all(
    servers.slice(0, NAME_SERVERS_MAX).map(async (server) => {
      const direct = new Resolver(options);
      direct.setServers([server.address]);
      return { ...server, answers: await askSrv(direct, question) };
    }),
  );
}

async function nameServersOf(resolver: Resolver, domain: string): Promise<readonly string[]> {
  const labels = domain.replace(/\.$/, "").split(".");
  // A top-level domain's are of no use.
  for (let from = 0; from < Math.max(1, labels.length - 1); from++) {
    try {
      return await resolver.resolveNs(labels.slice(from).join("."));
    } catch {
      // No zone begins here.
    }
  }
  return [];
}
