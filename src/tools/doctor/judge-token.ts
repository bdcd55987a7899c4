/** Finds the reasons why a discovery token cannot form a cluster. Pure. */

import { RefusedError } from "../../lib/errors.ts";
import { plural } from "../../lib/plural.ts";
import { readMemberValue } from "../../node/bootstrap/initial-cluster.ts";
import { error, type Finding, judgeSize, moveAway, type ReportSection } from "./finding.ts";
import { type AdvertisedMember, judgeReach } from "./hosts.ts";
import { judgeService, type ServiceFacts } from "./judge-service.ts";

export type TokenFacts =
  | { readonly type: "unreachable"; readonly reason: string; readonly obstacle: Obstacle | undefined }
  /** The settings do not name a token. */
  | { readonly type: "invalid"; readonly reason: string }
  /** The service does not know the token. */
  | { readonly type: "unknown" }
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
    };

/** The reason why a listening service cannot be used: a scheme mismatch, a certificate problem or an HTTP proxy. */
export type Obstacle = "tls" | "noTls" | "wantsCertificate" | "authority" | "proxy";

const OBSTACLES: Readonly<Record<Obstacle, readonly [what: string, fix: string]>> = {
  proxy: [
    "the discovery service answers directly, but not through the proxy in https_proxy",
    "add its host to no_proxy",
  ],
  tls: ["the discovery service speaks TLS, and not http", "start all members with its https:// URL"],
  noTls: ["the discovery service speaks http, and not TLS", "start all members with its http:// URL"],
  wantsCertificate: [
    "the discovery service answers only those who show a certificate that its authority has signed",
    "give one by --cert and --key, or --discovery-cert and --discovery-key; an etcd with --discovery cannot show one, and needs a service without --client-cert-auth",
  ],
  authority: [
    "the certificate of the discovery service is of an authority that this machine does not know",
    "add that authority to those of the machine (`update-ca-certificates`), which an etcd with --discovery goes by; --cacert names it to this command, and --discovery-cacert to a member with --discovery-token",
  ],
};

export interface ExaminedMember extends AdvertisedMember {
  /** True if an existing registration is the member's own: it has a log, or was stopped before it wrote one. */
  readonly mayReturn: boolean;
}

/** How the token is going to be used. */
export interface TokenUse {
  /** The data directories that already have a log. */
  readonly usedDataDirs?: readonly string[];
  /** True for a cloud-config, whose machines all start without data. */
  readonly isForNewMachines?: boolean;
}

const NEW_TOKEN = "get a new token (`quorate new`) and start all members with it, on empty data directories";

export function judgeToken(
  url: string,
  facts: TokenFacts,
  self: ExaminedMember | undefined,
  use: TokenUse = {},
): ReportSection {
  if (facts.type === "found") return judgeFound(facts, self, use);
  return section(url, readFailure(facts));
}

const section = (seen: string, ...findings: Finding[]): ReportSection => ({ name: "token", seen, findings });

function readFailure(facts: Exclude<TokenFacts, { type: "found" }>): Finding {
  switch (facts.type) {
    case "unreachable":
      if (facts.obstacle !== undefined) return error("token_unreachable", ...OBSTACLES[facts.obstacle]);
      return error(
        "token_unreachable",
        `the discovery service does not answer: ${facts.reason}`,
        "start it, or let this machine reach it; an etcd that waits for it goes on by itself",
      );
    case "invalid":
      return error("token_url", facts.reason, "use the URL that `quorate new` prints");
    case "unknown":
      return error(
        "token_unknown",
        "the service does not know this token: it has expired, was deleted, or was never made",
        NEW_TOKEN,
      );
    case "foreign":
      return error(
        "token_foreign",
        `what answers there is no discovery service: ${facts.reason}`,
        "compare the URL with what `quorate new` has printed",
      );
    case "refused":
      return error(
        "token_refused",
        `the discovery service does not let this member read the token: ${facts.reason}`,
        "give it a user who may read and write below /_etcd/registry (--discovery-user, --discovery-password)",
      );
    default:
      return facts satisfies never;
  }
}

function judgeFound(
  { size: written, values, service }: Extract<TokenFacts, { readonly type: "found" }>,
  self: ExaminedMember | undefined,
  use: TokenUse,
): ReportSection {
  const size = /^\d{1,9}$/.test(written) ? Number(written) : 0;
  if (size === 0) {
    return section(
      "",
      error(
        "token_size",
        `the size of the token is ${JSON.stringify(written)}, which is no number of members`,
        NEW_TOKEN,
      ),
    );
  }
  const malformed: Finding[] = [];
  const members = values.slice(0, size).flatMap((value): AdvertisedMember[] => {
    try {
      const pairs = readMemberValue(value);
      return [{ name: pairs[0]?.name ?? "", urls: pairs.map(({ url }) => url) }];
    } catch (failure) {
      if (!(failure instanceof RefusedError)) throw failure;
      malformed.push(
        error("token_value", `${JSON.stringify(value)} is registered, which no etcd can read`, NEW_TOKEN),
      );
      return [];
    }
  });
  const missing = size - Math.min(size, values.length);
  const names = members.map(({ name }) => name).toSorted();
  const newcomer = missing > 0 && self !== undefined && !names.includes(self.name) ? self : undefined;
  const isUnused = use.isForNewMachines === true && values.length === 0;
  const late = values.length - size;
  const seen =
    `${Math.min(size, values.length)} of ${plural(size, "member")} registered` +
    `${names.length === 0 ? "" : `: ${names.join(", ")}`}${late > 0 ? `; ${late} more came too late` : ""}`;
  return section(
    seen,
    ...judgeUse(use, missing),
    ...(service === undefined ? [] : judgeService(service, missing > 0)),
    ...malformed,
    ...judgeDuplicates(members),
    ...judgeReach(newcomer === undefined ? members : [...members, newcomer], size, missing > 0),
    ...(newcomer === undefined ? [] : judgeSpelling(newcomer, service?.otherSpelling ?? [])),
    ...judgeSelf(members, missing, self),
    ...(missing > 0 && !isUnused ? [incomplete(names, size, missing, self)] : []),
    ...judgeSize(size),
  );
}

function* judgeSpelling({ name }: ExaminedMember, others: readonly string[]): Generator<Finding> {
  if (others.length === 0) return;
  yield error(
    "token_spelling",
    `${others.join(", ")} registered with another spelling of the token or the other protocol, so ${name} would compute different member IDs`,
    "copy the discovery flags exactly from those members, including the host name and any final slash",
  );
}

function judgeUse(
  { usedDataDirs = [], isForNewMachines = false }: TokenUse,
  missing: number,
): readonly Finding[] {
  if (missing === 0) {
    if (!isForNewMachines) return [];
    const what = "the token is complete, so a new machine that boots with it cannot become a member";
    return [error("token_full", what, `for a new cluster, ${NEW_TOKEN}`)];
  }
  // A member writes its log only after its token is complete, so these logs come from another token.
  return usedDataDirs.map((dataDir) =>
    error(
      "data_dir_old",
      `${dataDir} belongs to an earlier cluster, so its member ignores this token and never registers`,
      moveAway(dataDir),
    ),
  );
}

function incomplete(
  names: readonly string[],
  size: number,
  missing: number,
  self: ExaminedMember | undefined,
): Finding {
  const known = names.length === 0 ? "nobody has registered yet" : `only ${names.join(", ")} registered`;
  const isSelfMissing = self !== undefined && !names.includes(self.name);
  return error(
    "token_incomplete",
    `the cluster waits for ${missing} more of its ${size} members: ${known}${isSelfMissing ? `, and ${self.name} did not` : ""}`,
    "start the missing members with this URL and empty data directories; if one already runs, check it on its machine with `quorate doctor -- etcd …`",
  );
}

/** A duplicate name or URL keeps all members from starting. */
function* judgeDuplicates(members: readonly AdvertisedMember[]): Generator<Finding> {
  const names = members.map(({ name }) => name);
  for (const name of new Set(names.filter((each, at) => names.indexOf(each) !== at))) {
    const urls = members.filter((each) => each.name === name).flatMap((each) => each.urls);
    yield error(
      "duplicate_name",
      `${name} is the name of two members (${urls.join(", ")}), so none of the cluster can start`,
      `give each member a --name of its own; then ${NEW_TOKEN}`,
    );
  }
  const urls = members.flatMap((member) => member.urls);
  for (const url of new Set(urls.filter((each, at) => urls.indexOf(each) !== at))) {
    const owners = members.filter((each) => each.urls.includes(url)).map(({ name }) => name);
    yield error(
      "duplicate_url",
      `${owners.join(" and ")} advertise the same URL, ${url}, so none of the cluster can start`,
      `give each member an --initial-advertise-peer-urls of its own; then ${NEW_TOKEN}`,
    );
  }
}

function judgeSelf(
  members: readonly AdvertisedMember[],
  missing: number,
  self: ExaminedMember | undefined,
): readonly Finding[] {
  if (self === undefined || self.mayReturn) return [];
  const isSame = ({ urls }: AdvertisedMember): boolean =>
    urls.toSorted().join() === self.urls.toSorted().join();
  const registration = members.find(isSame);
  if (registration !== undefined && missing === 0) {
    return [
      error(
        "member_lost_data",
        `${self.name} has registered before, and its data directory is empty: it exits with "duplicate id"`,
        "if the others run, replace it with `etcdctl member remove` and `member add`; if none has ever run, " +
          NEW_TOKEN,
      ),
    ];
  }
  const namesake = members.find((each) => each.name === self.name && !isSame(each));
  if (registration === undefined && namesake !== undefined) {
    return [
      error(
        "name_taken",
        `the name ${self.name} is registered already, for ${namesake.urls.join(", ")}`,
        "give this member another --name",
      ),
    ];
  }
  if (registration !== undefined || missing > 0) return [];
  return [
    error(
      "token_full",
      `all places of the token are taken, and ${self.name} has none of them`,
      "to grow the running cluster, `etcdctl member add` it and start it with what that prints; for another cluster, get a new token",
    ),
  ];
}
