/** Finds the reasons why a discovery token cannot form a cluster. Pure. */

import { buildInitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import {
  LOST_DATA_ADVICE,
  MISSING_TOKEN_ADVICE,
  SEE_REPLACEMENT,
  SEE_START_OVER,
} from "#discovery-api/client/registration/rules.ts";
import { adviseOnTaken, adviseOnWrongFounder, CHECK_TOKEN } from "#discovery-api/messages/boot-advice.ts";
import { RefusedError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { assessSize, error, type Finding, type ReportSection, unchecked, warning } from "../finding.ts";
import { type AdvertisedMember, assessReach, parseListedMembers } from "../hosts.ts";
import {
  assessTokenService,
  assessTokenWarnings,
  describeMissingGrpc,
  type FollowedFacts,
  type ServiceFacts,
} from "./service.ts";

export interface DnsTokenFacts {
  readonly type: "dns";
  readonly domain: string;
  readonly members: readonly {
    readonly name: string;
    /** The peer URL in the SRV records. */
    readonly url: string;
    /** The peer URL that the owner has given. */
    readonly listedUrl: string;
    /** Whether this machine resolves the host of `url`. */
    readonly isResolvable: boolean;
  }[];
  readonly followed?: FollowedFacts;
}

export type TokenFacts =
  | DnsTokenFacts
  | { readonly type: "unreachable"; readonly reason: string; readonly obstacle?: ServiceObstacle | undefined }
  /** The member needs gRPC, but only HTTP reaches the service. */
  | { readonly type: "noGrpc"; readonly reason: string }
  /** The settings do not name a token. */
  | { readonly type: "invalid"; readonly reason: string; readonly advice?: string | undefined }
  /** The service does not know the token. */
  | { readonly type: "unknown"; readonly explanation?: string | undefined }
  /** The server is not a discovery service. */
  | { readonly type: "foreign"; readonly reason: string }
  /** The service denies access to this member. */
  | { readonly type: "refused"; readonly reason: string }
  | {
      readonly type: "found";
      /** The stored text, which may not be a number. */
      readonly size: string;
      /** `NAME=URL[,NAME=URL…]`, in the order of registration. */
      readonly values: readonly string[];
      readonly service?: ServiceFacts | undefined;
      /**
       * True if the token could only be read with doctor's own CA, and doctor cannot see all the CAs that the member
       * trusts.
       */
      readonly isTrustUnknown?: boolean;
    };

/** The reason why a listening service cannot be used: a scheme mismatch, a certificate problem or an HTTP proxy. */
export type ServiceObstacle =
  "tls" | "noTls" | "wantsCertificate" | "authority" | "memberAuthority" | "proxy";

const TRUST_CA = "set SSL_CERT_FILE to the CA's file in the member's environment";
const TRUST_UNKNOWN = unchecked(
  "token_trust_unknown",
  "the discovery service uses a private CA, and doctor cannot see whether the member trusts it",
  TRUST_CA,
);

const OBSTACLES: Readonly<Record<ServiceObstacle, readonly [what: string, fix: string]>> = {
  proxy: [
    "the discovery service answers directly, but not through the proxy in https_proxy",
    "add the service's host to no_proxy",
  ],
  tls: ["the discovery service serves https, not http", "use the https:// discovery URL on all members"],
  noTls: ["the discovery service serves http, not https", "use the http:// discovery URL on all members"],
  wantsCertificate: [
    "the discovery service requires a client certificate from a CA that it trusts",
    "pass --discovery-cert and --discovery-key to quorate, or to etcd with --discovery-token; `etcd --discovery` needs a service without --client-cert-auth",
  ],
  memberAuthority: [
    "the member does not trust the CA of the discovery service",
    `${TRUST_CA}; --cacert applies only to doctor`,
  ],
  authority: [
    "the certificate of the discovery service is signed by an untrusted CA",
    "name the CA's file: SSL_CERT_FILE for `etcd --discovery`, or --discovery-cacert for quorate and with --discovery-token",
  ],
};

export interface ExaminedMember extends AdvertisedMember {
  /**
   * True if the member may find its own registration in the token: it has a log, or was stopped before it wrote one.
   */
  readonly mayReturn: boolean;
}

/** How the token is going to be used. */
export interface TokenUse {
  /** The examined member's protocol. */
  readonly protocol?: "v2" | "v3";
  /** The data directories that already have a log. */
  readonly usedDataDirs?: readonly string[];
  /** True if the examined member runs quorate's proxy when the cluster is full. */
  readonly fallsBackToProxy?: boolean;
  /** Why members could not use the token with `--discovery-token`. */
  readonly grpcFailure?: string | undefined;
}

export const ETCD_37_HINT = "etcd 3.7 ignores ETCD_DISCOVERY and needs --discovery-token";

const USE_JOIN =
  "to replace a dead member, get a join URL with `quorate adopt` and start with `quorate join` (see `quorate docs cluster/adopt`)";
const NEW_TOKEN = "create a new token (`quorate new`) and start all members with it";

/**
 * Assesses an open token or a DNS token.
 * @param url Shown if the token cannot be read.
 * @param self The examined member, if any.
 */
export function assessToken(
  url: string,
  facts: TokenFacts,
  self: ExaminedMember | undefined,
  use: TokenUse = {},
): ReportSection {
  if (facts.type === "found") return assessFound(facts, self, use);
  if (facts.type === "dns") return assessDnsToken(facts, self !== undefined);
  return tokenSection(url, explainReadFailure(facts, self !== undefined));
}

const tokenSection = (seen: string, ...findings: Finding[]): ReportSection => ({
  name: "token",
  seen,
  findings,
});

/** @param isMembersToken Whether a member's settings name the token, instead of its domain. */
function assessDnsToken(
  { domain, members, followed }: DnsTokenFacts,
  isMembersToken: boolean,
): ReportSection {
  const names = members.map(({ name }) => name).toSorted();
  const seen = `a permanent DNS token that lists ${plural(names.length, "member")} at ${domain}: ${names.join(", ")}`;
  const registered = members.map(({ name, listedUrl }) => ({
    name,
    urls: [listedUrl],
    role: "voter" as const,
  }));
  const warnings = assessTokenWarnings(followed);
  if (!isMembersToken) return { ...tokenSection(seen, ...assessSize(names.length), ...warnings), registered };
  const fix = `start every member with --discovery-srv ${quoteForShell(domain)} instead`;
  return tokenSection(
    seen,
    error("token_needs_srv", "a member cannot register with a DNS token", fix),
    ...warnings,
  );
}

function explainReadFailure(
  facts: Exclude<TokenFacts, { type: "found" | "dns" }>,
  hasSelf: boolean,
): Finding {
  switch (facts.type) {
    case "unreachable":
      if (facts.obstacle !== undefined) return error("token_unreachable", ...OBSTACLES[facts.obstacle]);
      return error(
        "token_unreachable",
        `cannot reach the discovery service: ${facts.reason}`,
        "check that the service is running and reachable from this machine; waiting members retry automatically",
      );
    case "noGrpc":
      return describeMissingGrpc(error, facts.reason);
    case "invalid":
      return error("token_url", facts.reason, facts.advice ?? "use the URL that `quorate new` prints");
    case "unknown": {
      const next = hasSelf
        ? MISSING_TOKEN_ADVICE
        : "a running cluster needs no new token, so see `quorate docs troubleshoot/repair the-token-is-gone`";
      if (facts.explanation !== undefined)
        return error("token_unknown", `the token does not exist, and ${facts.explanation}`, next);
      return error(
        "token_unknown",
        "the token does not exist: it has expired, was deleted, is mistyped, or was lost with the service's data",
        hasSelf ? next : `${CHECK_TOKEN}; ${next}`,
      );
    }
    case "foreign":
      return error(
        "token_foreign",
        `the server at this URL is not a discovery service: ${facts.reason}`,
        "use the URL that `quorate new` printed",
      );
    case "refused":
      return error(
        "token_refused",
        `the discovery service denied access to the token: ${facts.reason}`,
        "set --discovery-user and --discovery-password to a user with read and write access to the prefix /_etcd/registry",
      );
    default:
      return facts satisfies never;
  }
}

function assessFound(
  { size: written, values, service, isTrustUnknown }: Extract<TokenFacts, { readonly type: "found" }>,
  self: ExaminedMember | undefined,
  use: TokenUse,
): ReportSection {
  const size = /^\d{1,9}$/.test(written) ? Number(written) : 0;
  if (size === 0) {
    return tokenSection(
      "",
      error("token_size", `the token has an invalid cluster size: ${JSON.stringify(written)}`, NEW_TOKEN),
    );
  }
  const members = values.slice(0, size).flatMap(parseListedMembers);
  const missing = size - Math.min(size, values.length);
  const names = members.map(({ name }) => name).toSorted();
  const newcomer = missing > 0 && self !== undefined && !names.includes(self.name) ? self : undefined;
  const proxies = values.slice(size).flatMap(parseListedMembers);
  const own = assessSelf(members, missing, self, service, use);
  const becomesProxy = use.fallsBackToProxy === true && own[0]?.code === "token_full";
  // The founders may have been replaced since.
  const present =
    service?.listing?.members
      .filter(({ isLearner }) => !isLearner)
      .map(({ name, peerUrls }) => ({ name, urls: peerUrls })) ?? members;
  const presentNames = present
    .map(({ name, urls }) => name || urls.join())
    .toSorted()
    .join(", ");
  const voters = missing > 0 ? size : present.length;
  const seen =
    `${Math.min(size, values.length)} of ${plural(size, "member")} registered` +
    (names.length === 0 ? "" : `: ${names.join(", ")}`) +
    (presentNames === names.join(", ") ? "" : `; last seen with ${presentNames}`) +
    (proxies.length === 0
      ? ""
      : `; ${plural(proxies.length, "proxy", "proxies")}: ${proxies.map(({ name }) => name).join(", ")}`) +
    (becomesProxy ? `; the cluster is full, so ${self?.name} becomes a proxy` : "");
  const section = tokenSection(
    `${seen}${service?.label ? ` (label ${service.label})` : ""}${service?.lifetime ? `; ${service.lifetime}` : ""}`,
    ...(isTrustUnknown === true ? [TRUST_UNKNOWN] : []),
    ...assessUse(use, missing),
    ...(use.grpcFailure === undefined ? [] : [describeMissingGrpc(warning, use.grpcFailure)]),
    ...(service === undefined ? [] : assessTokenService(service, missing > 0)),
    ...assessRegistrations(values.slice(0, size)),
    ...assessReach(newcomer === undefined ? present : [...members, newcomer], voters, missing > 0),
    ...(newcomer === undefined ? [] : assessSpelling(newcomer, service?.otherSpelling ?? [])),
    ...(becomesProxy ? [] : own),
    ...(missing > 0 && service?.isPaused !== true ? [describeIncomplete(names, missing, self)] : []),
    ...assessSize(voters),
    ...assessTokenWarnings(service?.followed),
  );
  const registered = [...members, ...proxies].map(
    (each, rank) => ({ ...each, role: rank < members.length ? "voter" : "proxy" }) as const,
  );
  return { ...section, registered };
}

function* assessSpelling({ name }: ExaminedMember, others: readonly string[]): Generator<Finding> {
  if (others.length === 0) return;
  yield error(
    "token_spelling",
    `${others.join(", ")} registered with a different form of the discovery URL or the other protocol, so ${name} would compute different member IDs`,
    "use exactly the same discovery flags on all members, including the host name and any trailing slash",
  );
}

function assessUse({ usedDataDirs = [] }: TokenUse, missing: number): readonly Finding[] {
  if (missing === 0) return [];
  // A member writes its log only after its token is complete, so these logs come from another token. That may be the
  // real cluster: one of its members was wiped, and its owner has tried to repair it with a new token.
  return usedDataDirs.map((dataDir) =>
    error(
      "data_dir_old",
      `${dataDir} belongs to an earlier cluster, so its member ignores this token and never registers`,
      `if that cluster has your data, keep this directory, and replace any member that has lost its own (${SEE_REPLACEMENT}); only for a new, empty cluster, ${SEE_START_OVER}`,
    ),
  );
}

function describeIncomplete(
  names: readonly string[],
  missing: number,
  self: ExaminedMember | undefined,
): Finding {
  const isSelfMissing = self !== undefined && !names.includes(self.name);
  const start = isSelfMissing
    ? `start ${self.name} with these settings, or read its log if it is already running`
    : "start each missing member with this token, or run `quorate doctor -- etcd …` on its machine if it is already running";
  return error(
    "token_incomplete",
    `the cluster is waiting for ${plural(missing, names.length === 0 ? "member" : "more member")}${isSelfMissing ? `; ${self.name} has not registered` : ""}`,
    `for a new cluster, ${start} (${ETCD_37_HINT}); to repair an existing cluster instead, ${SEE_REPLACEMENT}`,
  );
}

/**
 * Builds the member list as each member does. A malformed value, or a duplicate name or URL, keeps every member from
 * starting.
 */
function* assessRegistrations(values: readonly string[]): Generator<Finding> {
  try {
    buildInitialCluster(values, "");
  } catch (failure) {
    if (!(failure instanceof RefusedError)) throw failure;
    const code = failure.code === "value_malformed" ? "token_value" : failure.code;
    yield error(code, `no member can start: ${failure.message}`, NEW_TOKEN);
  }
}

function assessSelf(
  members: readonly AdvertisedMember[],
  missing: number,
  self: ExaminedMember | undefined,
  { unconfirmed = [], ids }: Partial<ServiceFacts> = {},
  { protocol = "v2" }: TokenUse = {},
): readonly Finding[] {
  if (self === undefined) return [];
  const isSame = ({ urls }: AdvertisedMember): boolean =>
    urls.toSorted().join() === self.urls.toSorted().join();
  const registration = members.find(isSame);
  const toHolder = ({ name }: AdvertisedMember) => ({ id: ids?.get(name) ?? "ID", protocol });
  if (registration !== undefined && registration.name !== self.name && missing > 0) {
    const what = `the peer URL ${self.urls.join(", ")} is already registered for ${registration.name}`;
    return [error("duplicate_url", what, adviseOnTaken("url", toHolder(registration), false))];
  }
  if (self.mayReturn) return [];
  if (registration?.name === self.name && unconfirmed.includes(self.name)) return [];
  if (registration !== undefined && missing === 0) {
    return [
      error(
        "member_lost_data",
        `${self.name} has already registered but its data directory is empty, so it exits with "duplicate id"`,
        `check --data-dir; ${LOST_DATA_ADVICE}`,
      ),
    ];
  }
  const namesake = members.find((each) => each.name === self.name && !isSame(each));
  if (registration === undefined && namesake !== undefined) {
    return [
      error(
        "name_taken",
        `the name ${self.name} is already registered for ${namesake.urls.join(", ")}`,
        missing > 0
          ? adviseOnTaken("name", toHolder(namesake), false)
          : `if that is this member with a wrong peer URL, ${adviseOnWrongFounder(toHolder(namesake).id)}; otherwise give this member a unique --name`,
      ),
    ];
  }
  if (registration !== undefined || missing > 0) return [];
  return [
    error(
      "token_full",
      `the cluster is full, and ${self.name} is not a member`,
      `${USE_JOIN}; to add a member, run \`etcdctl member add\`; only for a new cluster, create a new token`,
    ),
  ];
}
