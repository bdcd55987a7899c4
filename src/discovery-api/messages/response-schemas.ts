/**
 * The schemas of the service's JSON responses. Clients check responses with them, and `npm run generate` publishes them
 * in `/openapi.json` and the reference. The compiler compares each one with its interface. Pure.
 */
import * as v from "valibot";
import { defineObject, type Schema } from "#lib/schema.ts";
import { ANNOUNCEMENT_KINDS } from "../signed/messages.ts";
import type {
  NetworkUse,
  PurgeCount,
  PurgeResult,
  RunningCluster,
  StorageUse,
  TokenDetails,
  TokenList,
  TokenSummary,
} from "./admin-api.ts";
import type * as status from "./token-status.ts";

export const TEXT = v.string();
export const BOOLEAN = v.boolean();
export const INTEGER = v.pipe(v.number(), v.integer());
const TIME = v.pipe(v.string(), v.metadata({ format: "date-time" }));

/** Lists the values, but accepts any text, because a newer service may send a value that this version does not know. */
function defineChoice<const T extends string>(values: readonly T[]): Schema<T> {
  return v.pipe(v.string(), v.metadata({ enum: values })) as Schema<string> as Schema<T>;
}

export function describe<T>(schema: Schema<T>, description: string): Schema<T> {
  // Without `lazy`, `/openapi.json` would have a copy of a described object instead of a reference to it.
  return v.pipe(schema.type === "object" ? v.lazy(() => schema) : schema, v.description(description));
}

export function describeOptional<T>(schema: Schema<T>, description: string) {
  return v.optional(describe(schema, description));
}

export const STATUS_MEMBER = defineObject<status.StatusMember>({
  id: describe(TEXT, "etcd's member ID in hex; empty in a DNS token, which never learns it"),
  name: describe(TEXT, "the member's name; untrusted, so escape it before you display it"),
  peer_urls: describe(v.array(TEXT), "URLs for other members"),
  published_url: describeOptional(TEXT, "in a DNS token, the peer URL that etcd reads from the SRV records"),
  client_urls: describeOptional(
    v.array(TEXT),
    "URLs for clients; absent until the cluster has reported the member. The list is empty until that member has started",
  ),
  rank: describe(INTEGER, "position in the list, from 0"),
  role: describe(
    defineChoice(["member", "learner", "proxy"]),
    "a proxy registered after the cluster was full",
  ),
  registered_at: describeOptional(
    TIME,
    "time of the registration; absent for a reported member, and in a DNS token",
  ),
  from: describeOptional(
    TEXT,
    "address that the registration came from. It is absent whenever `registered_at` is",
  ),
  unconfirmed: describeOptional(
    BOOLEAN,
    "true for a founder that may still register after the token is complete. That is a v2 founder that has not confirmed a registration",
  ),
  condition: describeOptional(
    defineChoice([
      "leader",
      "follower",
      "learner",
      "starting",
      "stuck",
      "no-leader",
      "failed",
      "unreachable",
      "unknown",
    ]),
    "the member's state at the last check; unknown while the cluster is silent. Only a reported member has one",
  ),
  error: describeOptional(
    TEXT,
    "the last error of a failed member; untrusted, so escape it before you display it",
  ),
  version: describeOptional(TEXT, "etcd version"),
  db_bytes: describeOptional(INTEGER, "size of its database"),
  alarms: describeOptional(v.array(TEXT), "the alarms that it has raised"),
  certificate_expires_at: describeOptional(
    TIME,
    "expiry of its peer or server certificate, whichever is earlier",
  ),
});

export const WAITING_MEMBER = defineObject<status.WaitingMember>({
  name: describe(TEXT, "the member's name"),
  since: describe(TIME, "time of its registration"),
});

export const STATUS_REFUSAL = defineObject<status.StatusRefusal>({
  time: describe(TIME, "time of the rejection"),
  name: describe(TEXT, "the member's name, or empty"),
  address: describe(TEXT, "the client's address"),
  reason: describe(TEXT, "the error that the client got"),
  resolved: describeOptional(v.boolean(), "true if the rejection no longer needs attention"),
});

export const STATUS_ANNOUNCEMENT = defineObject<status.StatusAnnouncement>({
  name: describe(TEXT, "the machine's name; untrusted, so escape it before you display it"),
  peer_urls: describe(v.array(TEXT), "the machine's addresses"),
  agent_port: describeOptional(INTEGER, "port of the machine's agent"),
  kind: describe(
    defineChoice(ANNOUNCEMENT_KINDS.filter((kind) => kind !== "resolved")),
    "the kind of announcement",
  ),
  reason: describe(TEXT, "the machine's explanation; untrusted, so escape it before you display it"),
  time: describe(TIME, "when the machine last repeated it"),
});

export const STATUS_SIGNED = defineObject<status.StatusSigned>({
  found_until: describeOptional(
    TIME,
    "end of the founding window. It is absent if the token was created for a running cluster",
  ),
  generation: describeOptional(
    INTEGER,
    "generation of the last report. It is absent before the first report, like the fields below",
  ),
  sequence: describeOptional(INTEGER, "sequence of the last report"),
  reported_at: describeOptional(TIME, "time of the last report"),
});

export const MEMBER_CHANGE = defineObject<status.MemberChange>({
  change: describe(
    defineChoice(["added", "moved", "unchanged", "removed"]),
    "the effect of the edit on the member",
  ),
  name: describe(TEXT, "the member's name"),
  published_url: describe(
    TEXT,
    "the peer URL that etcd reads from the SRV records, or did until the removal",
  ),
  steps: describe(v.array(TEXT), "the steps that remain for the cluster, because the edit only changes DNS"),
  warnings: describeOptional(v.array(TEXT), "risky settings; absent within the response to a whole list"),
});

export const SETTING_CHANGE = defineObject<status.SettingChange>({
  name: describe(TEXT, "the parameter's name, such as `client-scheme`"),
  from: describeOptional(TEXT, "the old value; absent if it was the default"),
  to: describeOptional(TEXT, "the new value; absent if it is the default"),
});

export const SETTINGS_CHANGE = defineObject<status.SettingsChange>({
  settings: describe(v.array(SETTING_CHANGE), "the settings that have changed"),
  warnings: describe(v.array(TEXT), "risky settings"),
});

export const LIST_CHANGE = defineObject<status.ListChange>({
  changed: describe(BOOLEAN, "false if the token already had these members and settings"),
  members: describe(v.array(MEMBER_CHANGE), "the members that were removed, moved and added, in this order"),
  settings: describe(v.array(SETTING_CHANGE), "the settings that have changed"),
  steps: describe(v.array(TEXT), "the steps for the cluster as a whole; each member has its own steps too"),
  warnings: describe(v.array(TEXT), "risky settings"),
});

/** These fields are in both the status and the admin API's summary. */
const COMMON_FIELDS = {
  kind: describe(
    defineChoice(["open", "dns", "signed"]),
    "whether members register, the owner lists them, or the cluster reports them",
  ),
  state: describe(
    defineChoice(["waiting", "complete"]),
    "complete once all members have registered, are listed or have been reported; `health` describes a running cluster",
  ),
  label: describeOptional(TEXT, "the creator's label"),
  size: describe(INTEGER, "wanted number of voting members"),
  registered: describe(
    INTEGER,
    "number of registrations, or of reported voting members. The registrations include proxies",
  ),
  proxy_count: describe(
    INTEGER,
    "number of machines that have registered as proxies, whether or not they still run",
  ),
  created_at: describe(TIME, "time of creation"),
  expires_at: describeOptional(TIME, "time of expiry; absent if the token never expires"),
  health: describeOptional(
    defineChoice(["forming", "healthy", "degraded", "down", "split", "silent"]),
    "the running cluster's health; absent until it has reported, or announced a fault",
  ),
  checked_at: describeOptional(TIME, "time at which a member last checked the cluster"),
};

export const OBSERVED_STATE = defineChoice(["healthy", "degraded", "silent", "superseded", "unobserved"]);

export const STATUS_OBSERVED_MEMBER = defineObject<status.StatusObservedMember>({
  id: describeOptional(TEXT, "etcd's member ID in hex; absent until a DNS token has seen the member"),
  name: describe(TEXT, "the member's name; untrusted like its URLs, so escape it before you display it"),
  peer_urls: describe(v.array(TEXT), "URLs for other members"),
  client_urls: describe(
    v.array(TEXT),
    "the URLs that it advertises to clients; empty until it has been seen to run",
  ),
  role: describe(defineChoice(["member", "learner"]), "a learner does not vote, and gets no client record"),
  condition: describe(
    defineChoice(["answers", "failing", "down", "stranger", "unstarted", "absent", "unknown"]),
    "how it is. `failing` means that it runs but does not serve clients, `stranger` that another cluster answers at its address, and `absent` that a DNS token lists it although its cluster does not",
  ),
  version: describeOptional(TEXT, "its version of etcd"),
  checked: describeOptional(
    BOOLEAN,
    "for a voter that answers the service: whether its client port is known to serve. If not, only its peer port answers",
  ),
  leader: describeOptional(
    BOOLEAN,
    "true for the leader. Like the next two fields, it is only known if the service can read the members' status",
  ),
  db_bytes: describeOptional(INTEGER, "size of its database, which can be an hour behind"),
  alarms: describeOptional(v.array(TEXT), "the alarms that it has raised, such as `NOSPACE`"),
});

export const STATUS_OBSERVED = defineObject<status.StatusObserved>({
  state: describe(
    OBSERVED_STATE,
    "how the cluster is. It is `degraded` if it has an alarm or a voter is not known to serve, `silent` if it has lost its majority or its leader, `unobserved` if nobody sees it, and `superseded` if another token has founded a cluster in its place",
  ),
  source: describeOptional(
    defineChoice(["service", "sync"]),
    "who has seen it; `sync` is `quorate token sync`",
  ),
  seen_at: describeOptional(
    TIME,
    "time at which a majority last answered. While one does, this can be an hour behind",
  ),
  problem: describeOptional(TEXT, "why the cluster is `unobserved`, and what to do"),
  offered_cluster_id: describeOptional(
    TEXT,
    "the ID of another cluster that answers in its place, which the owner can confirm as a restore",
  ),
  members: describe(
    v.array(STATUS_OBSERVED_MEMBER),
    "the members that were last seen, or else those of the token",
  ),
});

const STATUS_FIELDS = {
  ...COMMON_FIELDS,
  settings: describeOptional(
    v.record(TEXT, v.union([TEXT, INTEGER, BOOLEAN])),
    "the settings that were given, by their names as parameters of `/new`, such as `srv-name`; absent if there are none",
  ),
  summary: describe(TEXT, "the state in words"),
  missing: describe(INTEGER, "number of members that can still join. Only voting members count"),
  members: describe(v.array(STATUS_MEMBER), "the members of the last report, or else the registrations"),
  waiting: describe(v.array(WAITING_MEMBER), "the members that wait for the missing ones"),
  warnings: describe(v.array(TEXT), "risky settings"),
  refusals: describe(v.array(STATUS_REFUSAL), "the last ten rejected registrations, oldest first"),
  initial_cluster: describeOptional(TEXT, "value for etcd's --initial-cluster, once complete"),
  domain: describeOptional(
    TEXT,
    "value for etcd's --discovery-srv. It is absent if the token has no name in the DNS",
  ),
  client_port: describe(INTEGER, "port in the first client SRV record, or else in the start commands"),
  client_scheme: describeOptional(
    defineChoice(["http", "https"]),
    "scheme of the client SRV records. It is absent until a member or the parameter `client-scheme` has decided it",
  ),
  client_endpoints: describeOptional(
    v.array(TEXT),
    "the URLs that the client SRV records lead to, with the members' own hosts",
  ),
  client_url: describeOptional(
    TEXT,
    "URL with the name `client.DOMAIN`, which has the addresses of all members, for programs that cannot use SRV records",
  ),
  client_url_problem: describeOptional(TEXT, "why `client.DOMAIN` is not published"),
  permanent: describe(
    BOOLEAN,
    "whether the token has a member list or a domain, and so never expires. Such a token is never evicted either",
  ),
  paused: describeOptional(
    v.literal(true),
    "set while a token that was restored from a backup takes no new founders",
  ),
  lifetime: describe(TEXT, "until when the token and its DNS names last, and who needs them, in words"),
  cluster_id: describeOptional(
    TEXT,
    "etcd's cluster ID in hex, if known. It is known once the cluster has been seen or has reported, or all its founders have registered",
  ),
  observed: describeOptional(STATUS_OBSERVED, "the running cluster of a complete open token or a DNS token"),
  problems: describeOptional(
    v.array(TEXT),
    "why the cluster is not healthy, the worst first. It is absent until the cluster has formed",
  ),
  last_backup_at: describeOptional(TIME, "time of the newest good backup"),
  announcements: describeOptional(
    v.array(STATUS_ANNOUNCEMENT),
    "machines that wait or are in trouble; absent for an open token",
  ),
  signed: describeOptional(STATUS_SIGNED, "details of a signed token; absent for an open token"),
};

export const TOKEN_STATUS = defineObject<status.TokenStatus>(STATUS_FIELDS);

// ---- the admin API

export const RUNNING_CLUSTER = defineObject<RunningCluster>({
  state: describe(OBSERVED_STATE, "as `observed.state`. For a signed token, any fault counts as `degraded`"),
  size: describe(INTEGER, "present number of voting members"),
  answering: describeOptional(INTEGER, "how many of them answer, if the cluster is observed"),
  versions: describe(v.array(TEXT), "the members' versions of etcd; untrusted"),
  seen_at: describeOptional(TIME, "time at which a majority last answered, or of the last reported check"),
  contact: describeOptional(
    defineChoice(["within the minute", "within the hour"]),
    "the last contact in words, if it may be later than `seen_at`, which is only stored once an hour",
  ),
});

const SUMMARY_FIELDS = {
  ...COMMON_FIELDS,
  hash: describe(TEXT, "hash of the token, which identifies it in the log"),
  token: describe(TEXT, "the token itself"),
  created_by: describeOptional(TEXT, "name of the key that created the token"),
  reported_at: describeOptional(TIME, "time of the last report"),
  running: describeOptional(RUNNING_CLUSTER, "the cluster as it is now; absent until it has formed"),
  problem: describeOptional(TEXT, "the reason why the cluster does not form, or is not healthy"),
  advice: describeOptional(
    TEXT,
    "the next step for the operator. It is absent if the service knows no remedy",
  ),
};

export const TOKEN_SUMMARY = defineObject<TokenSummary>(SUMMARY_FIELDS);

export const TOKEN_LIST = defineObject<TokenList>({
  tokens: describe(v.array(TOKEN_SUMMARY), "one page of tokens; may be empty even if more pages follow"),
  next: describeOptional(TEXT, "the `cursor` for the next request; absent at the end"),
});

export const TOKEN_DETAILS = defineObject<TokenDetails>({
  ...SUMMARY_FIELDS,
  ...STATUS_FIELDS,
  url: describe(TEXT, "discovery URL, or the URL of a signed token's page"),
});

export const NETWORK_USE = defineObject<NetworkUse>({
  network: describe(
    TEXT,
    "an IPv4 /24, an IPv6 /48, or `key NAME`. It is empty for tokens whose creator is unknown",
  ),
  bytes: describe(INTEGER, "storage that the tokens created by this network take"),
  rejections: describe(
    INTEGER,
    "requests and connections that this front end's limits have rejected since its start",
  ),
});

export const STORAGE_USE = defineObject<StorageUse>({
  limit_bytes: describe(INTEGER, "the storage limit"),
  free_bytes: describe(INTEGER, "room for new tokens, including the part that needs a key"),
  counting: describeOptional(
    BOOLEAN,
    "true while the tokens are still being counted, so that the figures are too low",
  ),
  networks: describe(v.array(NETWORK_USE), "the networks that use the storage, largest first"),
});

export const PURGE_COUNT = defineObject<PurgeCount>({
  network: describe(TEXT, "an IPv4 /24, an IPv6 /48, or `key NAME`"),
  tokens: describe(INTEGER, "tokens that were deleted, or would be without `confirm`"),
  permanent: describe(INTEGER, "how many of those tokens are permanent"),
  tombstones: describe(INTEGER, "tombstones that were deleted, or would be without `confirm`"),
  protected: describe(INTEGER, "matches that are kept because they are protected"),
  bytes: describe(INTEGER, "storage that the deletion frees"),
});

export const PURGE_RESULT = defineObject<PurgeResult>({
  networks: describe(
    v.array(PURGE_COUNT),
    "the matches of this request, by network; may be empty even if more pages follow",
  ),
  next: describeOptional(TEXT, "the `cursor` for the next request; absent at the end"),
});
