/** Whether a node can be a member as it is told. */
import { isIP } from "node:net";
import type { ListenUrl } from "../../lib/flags/go-url.ts";
import { parseUrl } from "../../lib/flags/go-url.ts";
import type { NodeConfig } from "../../node/config/node-config.ts";
import { certificateFaults } from "../../wire/pki/certificate-faults.ts";
import { isSignedBy, oneLine } from "../../wire/pki/key-pair.ts";
import type { OwnCertificate } from "./ask-certificates.ts";
import { counted, error, type Finding, judgeSize, type Section } from "./finding.ts";
import { type Advertised, hostOf, judgeReach } from "./hosts.ts";

export interface FlagsQuestion {
  readonly config: NodeConfig;
  /** It has been a member: then it goes by its log, and `--initial-cluster` counts no more. */
  readonly hasLog: boolean;
  /** It passes on to the members, and is none. */
  readonly isProxy: boolean;
  /** A sentence in the place of one that cannot be used. */
  readonly certificates: readonly (OwnCertificate | string)[];
  readonly now: Date;
}

/** A node does not start with these. @param message Its own words. */
export function refusedFlags(message: string): Section {
  return {
    name: "flags",
    seen: "",
    findings: [
      error(
        "flags_refused",
        `a node does not start with them: ${message}`,
        /: parse "/.test(message)
          ? "write each URL with its scheme, address and port: http://10.0.1.10:2380"
          : "correct that one; `quorate node --help` has all flags",
      ),
    ],
  };
}

export function judgeFlags({ config, hasLog, isProxy, certificates, now }: FlagsQuestion): Section {
  const members = initialMembers(config.initialCluster);
  const founds = `found a cluster ${wayOf(config, members.length)}`;
  return {
    name: "flags",
    seen: `${config.name} is told to ${isProxy ? "be a proxy" : hasLog ? "go on as the member that it was" : founds}`,
    findings: [
      ...(hasLog || members.length === 0
        ? []
        : [
            ...(isProxy ? [] : judgeOwnEntry(config, members)),
            ...judgeUrls(members),
            ...judgeReach(members, members.length, false),
            ...judgeSize(members.length),
          ]),
      ...certificates.flatMap((own) =>
        typeof own === "string"
          ? [
              error(
                "certificate_unusable",
                own,
                "put a certificate and its key there, as PEM; `quorate pki` makes both",
              ),
            ]
          : judgeOwnCertificate(own, config, now),
      ),
    ],
  };
}

function wayOf(config: NodeConfig, size: number): string {
  if (config.discovery !== "") return "by a token";
  if (config.discoverySrv !== "") return `by DNS (${config.discoverySrv})`;
  if (config.discoveryV3 !== undefined) return "by a token of the v3 protocol";
  return `of ${counted(size, "member")}`;
}

/** `NAME=URL,NAME=URL…`, each name once. */
export function initialMembers(text: string): readonly Advertised[] {
  const members = new Map<string, string[]>();
  for (const pair of text.split(",").filter((each) => each.includes("="))) {
    const at = pair.indexOf("=");
    const name = pair.slice(0, at).trim();
    members.set(name, [...(members.get(name) ?? []), pair.slice(at + 1).trim()]);
  }
  return [...members].map(([name, urls]) => ({ name, urls }));
}

function judgeOwnEntry(
  { name, advertisePeerUrls, initialClusterState }: NodeConfig,
  members: readonly Advertised[],
): readonly Finding[] {
  const own = members.find((member) => member.name === name);
  if (own === undefined) {
    return [
      error(
        "name_not_in_cluster",
        `--initial-cluster has ${members.map((member) => member.name).join(", ")}, and not ${name}, which this node is called (--name)`,
        initialClusterState === "existing"
          ? "start it with the name and the list that `etcdctl member add` printed"
          : "give it the name that the list has for it, or add it to the list, on all members alike",
      ),
    ];
  }
  const [listed, advertised] = [own.urls, advertisePeerUrls].map((urls) => urls.map(parseUrl));
  if (listed === undefined || advertised === undefined || areSame(listed, advertised)) return [];
  return [
    error(
      "own_url_differs",
      `--initial-cluster has ${name} at ${own.urls.join(", ")}, and it advertises ${advertisePeerUrls.join(", ")} (--initial-advertise-peer-urls)`,
      "make both the same, scheme and port included",
    ),
  ];
}

/** What one URL leads to is one member. */
function judgeUrls(members: readonly Advertised[]): readonly Finding[] {
  return members.flatMap(({ name, urls }, at) =>
    members
      .slice(at + 1)
      .flatMap((other) =>
        other.urls
          .filter((url) => urls.includes(url))
          .map((url) =>
            error(
              "duplicate_url",
              `--initial-cluster has ${name} and ${other.name} at the same URL, ${url}, so neither starts`,
              "give each member a URL of its own, there and in its --initial-advertise-peer-urls",
            ),
          ),
      ),
  );
}

/** Names may stand for an address, so of those only the rest can differ. */
function areSame(some: readonly ListenUrl[], others: readonly ListenUrl[]): boolean {
  const match = (a: ListenUrl, b: ListenUrl): boolean =>
    a.scheme === b.scheme &&
    a.port === b.port &&
    (a.host === b.host || isIP(a.host) === 0 || isIP(b.host) === 0);
  return (
    some.length === others.length &&
    some.every((a) => others.some((b) => match(a, b))) &&
    others.every((b) => some.some((a) => match(a, b)))
  );
}

function judgeOwnCertificate(
  { side, file, certificate, authorities }: OwnCertificate,
  config: NodeConfig,
  now: Date,
): readonly Finding[] {
  const flag = side === "peer" ? "--peer-cert-file" : "--cert-file";
  const urls = side === "peer" ? config.advertisePeerUrls : config.advertiseClientUrls;
  const hosts = urls.filter((url) => url.startsWith("https:")).map(hostOf);
  const asksClients = side === "peer" || config.clientTls.clientCertAuth;
  const faults = certificateFaults(certificate, {
    now,
    usages: asksClients ? ["server", "client"] : ["server"],
    hosts,
  }).map(({ code, what, fix }) => error(`certificate_${code}`, `${file} (${flag}) ${what}`, fix));
  if (authorities === undefined || authorities.some((authority) => isSignedBy(certificate, authority)))
    return faults;
  const trusted = side === "peer" ? "--peer-trusted-ca-file" : "--trusted-ca-file";
  return [
    error(
      "certificate_authority",
      `${file} (${flag}) was signed by ${oneLine(certificate.issuer)}, whom ${trusted} does not have: members that trust the same file refuse it`,
      "make all certificates with one authority, or add the other to that file on all members",
    ),
    ...faults,
  ];
}
