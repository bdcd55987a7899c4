/** Finds the reasons why `--discovery-srv` cannot form a cluster. Pure. */

import { parseTokenProgress } from "#discovery-api/client/token-progress.ts";
import { EXPIRING_TXT } from "#discovery-api/messages/protocol.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { assessSize, error, type Finding, type ReportSection, warning } from "../finding.ts";
import type { AdvertisedMember } from "../hosts.ts";
import {
  describeExpiringNames,
  describeIncompleteToken,
  describeUnknownDomain,
  findTokenDomain,
  SEE_REPAIR,
} from "./token-names.ts";
import { adviseOnRebinding, assessZone, describeZone, isWithinDomain, type ObservedZone } from "./zone.ts";

export interface SrvRecord {
  readonly target: string;
  readonly port: number;
}

export type SrvAnswer =
  | { readonly type: "records"; readonly records: readonly SrvRecord[] }
  /** The name does not exist, or has no SRV records. */
  | { readonly type: "none" }
  | { readonly type: "failed"; readonly reason: string };

type SrvAnswers = Readonly<Record<"https" | "http", SrvAnswer>>;

export interface DnsFacts {
  readonly domain: string;
  /** The value of `--discovery-srv-name`, which may be empty. */
  readonly suffix: string;
  /** The program that looks up the records, if it is known. `quorate join` does it for etcd. */
  readonly reader?: "etcd" | "quorate" | undefined;
  /** The value of `--name-server`, which makes the delegation of the zone irrelevant. */
  readonly nameServer?: string;
  /** The answers of this machine's resolver, which a member would use. */
  readonly answers: SrvAnswers;
  /** Undefined if no name servers are known. */
  readonly zone: ObservedZone | undefined;
  /** The addresses of the SRV targets and the member's own hosts. A host that does not resolve has an empty list. */
  readonly addresses: ReadonlyMap<string, readonly string[]>;
  /** The SRV targets without a dot that do not resolve as absolute names, which is how etcd looks them up. */
  readonly shortTargets?: readonly string[];
  /** The strings of the domain's TXT records. A discovery service publishes some for every token. */
  readonly texts?: readonly string[];
  /** The URLs that the client SRV records stand for. */
  readonly clientRecords?: readonly string[];
  /** Whether a discovery service publishes the domain for a token. */
  readonly isToken?: boolean;
}

export const SCHEMES = ["https", "http"] as const;

/** Returns a name such as `_etcd-server-ssl-SUFFIX._tcp.DOMAIN`. */
export function formatSrvName(
  scheme: "https" | "http",
  { domain, suffix }: Pick<DnsFacts, "domain" | "suffix">,
  role: "server" | "client" = "server",
): string {
  return `_etcd-${role}${scheme === "https" ? "-ssl" : ""}${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
}

export const getSrvRecords = (answer: SrvAnswer): readonly SrvRecord[] =>
  answer.type === "records" ? answer.records : [];

const listUrls = (answers: SrvAnswers): readonly string[] =>
  SCHEMES.flatMap((scheme) =>
    getSrvRecords(answers[scheme]).map(({ target, port }) => `${scheme}://${target.toLowerCase()}:${port}`),
  ).toSorted();

/** Assesses a domain's SRV records and their zone. @param self The examined member, if any. */
export function assessDns(facts: DnsFacts, self: AdvertisedMember | undefined): ReportSection {
  const { answers, domain, addresses, zone } = facts;
  const scheme = SCHEMES.find((each) => getSrvRecords(answers[each]).length > 0);
  const urls = listUrls(answers);
  const isSecure = [...urls, ...(zone?.servers ?? []).flatMap((server) => server.urls)].some((url) =>
    url.startsWith("https:"),
  );
  const failure = Object.values(answers).find((answer) => answer.type === "failed")?.reason;
  const resolver = {
    domain,
    srvName: formatSrvName(isSecure ? "https" : "http", facts),
    urls,
    addresses,
    failure,
  };
  const zoneFindings = facts.nameServer ? assessReader(facts) : [...assessZone(zone, resolver)];
  const source = zone === undefined ? "" : `; ${describeZone(zone)}`;
  const progress = parseTokenProgress(facts.texts ?? []);
  // The TXT record shows that queries reach the service, so the zone is not why the SRV records are missing.
  if (progress?.isComplete === false)
    return {
      name: "dns",
      seen: domain + source,
      findings: [
        ...(facts.nameServer ? zoneFindings : []),
        describeIncompleteToken(domain, progress.text, facts.reader === "quorate"),
      ],
    };
  if (scheme === undefined) {
    const isExplained = zoneFindings.some(({ severity }) => severity === "error");
    return {
      name: "dns",
      seen: domain + source,
      findings: [...zoneFindings, ...(isExplained ? [] : [assessAbsence(facts, failure)])],
    };
  }
  const records = getSrvRecords(answers[scheme]);
  const mixture = assessMixture(facts);
  // The checks of hosts would tell the user to publish addresses that are already published.
  const isFiltered = zoneFindings.some(({ code }) => code === "rebinding_protection");
  const forOlder = scheme === "http" ? "; etcd 3.4 needs https records" : "";
  const expires = facts.texts?.includes(EXPIRING_TXT) === true;
  const lifetime = expires ? "; these names expire with their token" : "";
  return {
    name: "dns",
    seen: `${formatSrvName(scheme, facts)} has ${plural(records.length, "member")}: ${urls.join(", ")}${forOlder}${lifetime}${source}`,
    findings: [
      ...zoneFindings,
      ...mixture,
      ...(expires && facts.reader !== undefined ? [describeExpiringNames(domain)] : []),
      ...(isFiltered ? [] : assessTargets(records, facts)),
      ...(self === undefined || mixture.length > 0 || isFiltered
        ? []
        : assessSelf(self, scheme, records, facts)),
      ...[...assessSize(records.length)].map((finding) => ({
        ...finding,
        fix: `check whether a record is missing, and ${finding.fix}`,
      })),
    ],
  };
}

function assessReader({ reader, nameServer }: DnsFacts): readonly Finding[] {
  if (reader !== "etcd") return [];
  const fix = `start it with \`quorate join --name-server ${quoteForShell(nameServer ?? "ADDRESS")} -- etcd …\`, or run doctor without that setting`;
  return [
    warning(
      "name_server_unused",
      `doctor asked ${nameServer}, but etcd asks only the system's resolver`,
      fix,
    ),
  ];
}

/** Explains why the resolver returned no records. */
function assessAbsence(facts: DnsFacts, failure: string | undefined): Finding {
  const names = SCHEMES.map((scheme) => formatSrvName(scheme, facts));
  const checkPath = adviseOnPath(facts);
  if (failure !== undefined) {
    return error(
      "dns_failing",
      `the SRV lookup for ${facts.domain} failed: ${failure}`,
      facts.nameServer
        ? checkPath
        : `check that the resolver in /etc/resolv.conf works and can reach the name servers, and ${checkPath}`,
    );
  }
  if (facts.texts?.length === 0 && findTokenDomain(facts.domain) === facts.domain)
    return describeUnknownDomain(facts.domain, checkPath);
  return error(
    "srv_missing",
    `there are no SRV records at ${names.join(" or ")}`,
    facts.nameServer
      ? checkPath
      : `publish one record per member (\`quorate new --domain ${quoteForShell(facts.domain)} --member NAME=URL\`); if the domain had records before, ${SEE_REPAIR}; if the records exist, ${checkPath}`,
  );
}

/** Says how to check that this machine's queries reach the discovery service. */
function adviseOnPath(facts: DnsFacts): string {
  const { nameServer, zone } = facts;
  if (nameServer)
    return `check that --name-server ${nameServer} is the discovery service's DNS address, and that \`curl "$URL?domain"\` prints this domain`;
  const forward =
    "make the resolver forward the zone and exempt it from DNSSEC validation (see `quorate docs host/dns forward-the-zone`), or set --name-server to the discovery service's DNS address";
  // Not even the top-level domain has name servers, as with `internal.`, so there can be no delegation.
  if (zone === undefined) return forward;
  return `check the delegation with \`dig +trace ${quoteForShell(formatSrvName("http", facts))} SRV\`; without a delegation, ${forward}`;
}

function assessMixture(facts: DnsFacts): readonly Finding[] {
  if (!SCHEMES.every((scheme) => getSrvRecords(facts.answers[scheme]).length > 0)) return [];
  const [tls, plain] = SCHEMES.map((scheme) => formatSrvName(scheme, facts));
  return [
    error(
      "srv_mixed",
      `both ${tls} and ${plain} have records, and etcd merges them into one incorrect member list`,
      "keep the records that match the scheme of the peer URLs, and remove the others",
    ),
  ];
}

function* assessTargets(
  records: readonly SrvRecord[],
  { addresses, reader, domain, shortTargets }: DnsFacts,
): Generator<Finding> {
  for (const { target } of records) {
    // Go's resolver rejects the whole answer if one target is an IP address. quorate accepts such targets.
    if (/^[\d.]+$|:/.test(target))
      yield (reader === "quorate" ? warning : error)(
        "target_is_address",
        `the SRV target ${target} is an IP address, with which etcd --discovery-srv exits ("DNS response contained records which contain invalid names")`,
        `point the record at a host name, and publish ${target} in that name's A or AAAA record`,
      );
    else if (shortTargets?.includes(target))
      yield (reader === "quorate" && addresses.get(target)?.length !== 0 ? warning : error)(
        "target_without_address",
        `the SRV target ${target} has no domain, and etcd --discovery-srv looks it up as "${target}.", which does not resolve`,
        "point the record at a full host name; in a DNS token, give the member an IP address or a full name with `quorate token set-member`",
      );
    else if (addresses.get(target)?.length === 0)
      yield error(
        "target_without_address",
        `the SRV target ${target} does not resolve, so etcd skips it and forms a smaller cluster`,
        `publish an A or AAAA record for ${target}; if it has one, the resolver's DNS rebinding protection may drop it, so ${adviseOnRebinding(isWithinDomain(target, domain) ? domain : target)}`,
      );
  }
}

function assessSelf(
  { name, urls }: AdvertisedMember,
  scheme: "https" | "http",
  records: readonly SrvRecord[],
  facts: DnsFacts,
): readonly Finding[] {
  const own = urls.map(parseUrl);
  const given = `--initial-advertise-peer-urls=${urls.join(",")}`;
  const addressless = own.filter(({ host }) => facts.addresses.get(host)?.length === 0);
  if (addressless.length > 0) {
    return [
      error(
        "own_host_unknown",
        `${name} advertises ${addressless.map(({ text }) => text).join(", ")}, whose host does not resolve`,
        "publish an A or AAAA record for the host, or advertise the target of the member's SRV record",
      ),
    ];
  }
  const listEndpoints = ({
    host,
    port,
  }: {
    readonly host: string;
    readonly port: number;
  }): readonly string[] => (facts.addresses.get(host) ?? [host]).map((address) => `${address} port ${port}`);
  const endpoints = records.flatMap(({ target, port }) => listEndpoints({ host: target, port }));
  const matching = own.filter((url) => listEndpoints(url).some((each) => endpoints.includes(each)));
  if (matching.length === 0) {
    return [
      error(
        "srv_without_self",
        `no SRV record matches ${name} ("cannot find local etcd member"): ${given} resolves to ${own.flatMap(listEndpoints).join(", ")}, but the records point to ${endpoints.join(", ")}`,
        "use the same host and port in the flag and the record, and add a new member to a DNS token with `quorate token set-member`; if the host resolves to a loopback address, check /etc/hosts",
      ),
    ];
  }
  if (matching.some((url) => url.scheme === scheme)) return [];
  const other = scheme === "https" ? "http" : "https";
  return [
    error(
      "srv_scheme",
      `the records are for ${scheme} (${formatSrvName(scheme, facts)}), but ${name} advertises ${other}: ${given}`,
      `advertise ${scheme}:// URLs, or publish the records as ${formatSrvName(other, facts)}`,
    ),
  ];
}
