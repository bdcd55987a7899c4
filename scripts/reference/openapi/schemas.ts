/** The JSON Schemas of the service's bodies. The compiler compares their fields with the types that the service sends. */
import { DISCOVERY_V2_ERRORS } from "#discovery/http/v2-error.ts";
import type { V2Node } from "#discovery/http/v2-node.ts";
import type {
  NetworkUse,
  PurgeCount,
  PurgeResult,
  StorageUse,
  TokenDetails,
  TokenList,
  TokenSummary,
} from "#wire/discovery/admin-api.ts";
import type {
  StatusAnnouncement,
  StatusMember,
  StatusRefusal,
  StatusSigned,
  TokenStatus,
} from "#wire/discovery/token-status.ts";
import { ANNOUNCEMENT_KINDS, type Envelope, type SignedState } from "#wire/signed/messages.ts";

export interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly $ref?: string;
  readonly enum?: readonly (string | number)[];
  readonly format?: string;
  readonly pattern?: string;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

interface Optional {
  readonly optional: Schema;
}

type Fields<T> = { readonly [K in keyof T & string]-?: undefined extends T[K] ? Optional : Schema };

export const text = (description: string): Schema => ({ type: "string", description });
export const integer = (description: string): Schema => ({ type: "integer", description });
export const boolean = (description: string): Schema => ({ type: "boolean", description });
export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` });
const time = (description: string): Schema => ({ ...text(description), format: "date-time" });
const list = (items: Schema, description: string): Schema => ({ type: "array", items, description });
const texts = (description: string): Schema => list({ type: "string" }, description);
const optional = (schema: Schema): Optional => ({ optional: schema });

function object<T>(fields: Fields<T>): Schema {
  const entries = Object.entries<Schema | Optional>(fields);
  return {
    type: "object",
    properties: Object.fromEntries(entries.map(([name, it]) => [name, "optional" in it ? it.optional : it])),
    required: entries.filter(([, it]) => !("optional" in it)).map(([name]) => name),
  };
}

const SHARED = {
  state: {
    ...text(
      "complete once all members have registered, or the cluster has reported; `health` describes a running cluster",
    ),
    enum: ["waiting", "complete"],
  },
  label: optional(text("the creator's label")),
  size: integer("wanted number of voting members"),
  registered: integer("number of registrations, or of reported voting members"),
  created_at: time("time of creation"),
  expires_at: optional(time("time of expiry; absent if the token never expires")),
  health: optional({
    ...text("the running cluster's health; absent until it has reported, or announced a fault"),
    enum: ["forming", "healthy", "degraded", "down", "split", "silent"],
  }),
  checked_at: optional(time("time at which a member last checked the cluster")),
};

const STATUS: Fields<TokenStatus> = {
  ...SHARED,
  summary: text("the state in words"),
  missing: integer("number of members that can still join"),
  members: list(ref("Member"), "the members of the last report, or else the registrations"),
  waiting: list(ref("WaitingMember"), "the members that wait for the missing ones"),
  warnings: texts("risky settings"),
  refusals: list(ref("Refusal"), "the last ten rejected registrations, oldest first"),
  initial_cluster: optional(text("value for etcd's --initial-cluster, once complete")),
  domain: optional(text("value for etcd's --discovery-srv")),
  client_port: integer("port in the client SRV records"),
  permanent: optional(boolean("whether the token has declared members or a domain, and so never expires")),
  lifetime: optional(text("until when the token and its DNS names last, and who needs them, in words")),
  cluster_id: optional(text("etcd's cluster ID in hex, if known")),
  problems: optional(texts("why the cluster is not healthy, the worst first")),
  last_backup_at: optional(time("time of the newest good backup")),
  announcements: optional(
    list(ref("Announcement"), "machines that wait or are in trouble; absent for an open token"),
  ),
  signed: optional({
    ...ref("SignedStatus"),
    description: "details of a signed token; absent for an open token",
  }),
};

const SUMMARY: Fields<TokenSummary> = {
  hash: text("hash of the token, which identifies it in the log"),
  token: text("the token itself"),
  ...SHARED,
  created_by: optional(text("name of the key that created the token")),
  reported_at: optional(time("time of the last report")),
  problem: optional(text("the reason why the cluster does not form, or is not healthy")),
  advice: optional(text("what to do about the problem")),
};

export const SCHEMAS: Readonly<Record<string, Schema>> = {
  Status: object<TokenStatus>(STATUS),
  Member: object<StatusMember>({
    id: text("etcd's member ID in hex"),
    name: text("the member's name; untrusted, so escape it before you display it"),
    peer_urls: texts("URLs for other members"),
    client_urls: optional(texts("URLs for clients; absent until the cluster has reported the member")),
    rank: integer("position in the list, from 0"),
    role: { ...text("a proxy registered after the cluster was full"), enum: ["member", "learner", "proxy"] },
    registered_at: optional(time("time of the registration; absent for a reported member")),
    from: optional(text("address that the registration came from")),
    unconfirmed: optional(boolean("true for a founder that may still register after the token is complete")),
    condition: optional({
      ...text("the member's state at the last check; unknown while the cluster is silent"),
      enum: [
        "leader",
        "follower",
        "learner",
        "starting",
        "stuck",
        "no-leader",
        "failed",
        "unreachable",
        "unknown",
      ],
    }),
    error: optional(text("the last error of a failed member; untrusted, so escape it before you display it")),
    version: optional(text("etcd version")),
    db_bytes: optional(integer("size of its database")),
    alarms: optional(texts("the alarms that it has raised")),
    certificate_expires_at: optional(time("expiry of its peer or server certificate, whichever is earlier")),
  }),
  WaitingMember: object<TokenStatus["waiting"][number]>({
    name: text("the member's name"),
    since: time("time of its registration"),
  }),
  Refusal: object<StatusRefusal>({
    time: time("time of the rejection"),
    name: text("the member's name, or empty"),
    address: text("the client's address"),
    reason: text("the error that the client got"),
  }),
  Announcement: object<StatusAnnouncement>({
    name: text("the machine's name; untrusted, so escape it before you display it"),
    peer_urls: texts("the machine's addresses"),
    agent_port: optional(integer("port of the machine's agent")),
    kind: {
      ...text("what the machine announces"),
      enum: ANNOUNCEMENT_KINDS.filter((kind) => kind !== "resolved"),
    },
    reason: text("the machine's explanation; untrusted, so escape it before you display it"),
    time: time("when the machine last repeated it"),
  }),
  SignedStatus: object<StatusSigned>({
    found_until: optional(time("end of the founding window")),
    generation: optional(integer("generation of the last report")),
    sequence: optional(integer("sequence of the last report")),
    reported_at: optional(time("time of the last report")),
  }),
  Event: object<{ action: string; node: V2Node; prevNode?: V2Node }>({
    action: { ...text("etcd's name for the request"), enum: ["get", "create", "set", "delete"] },
    node: { ...ref("Node"), description: "the key after the request" },
    prevNode: optional({ ...ref("Node"), description: "the key before its deletion" }),
  }),
  Node: object<V2Node>({
    key: text("path of the key"),
    dir: optional(boolean("true for a directory")),
    value: optional(text("a member's `NAME=PEER_URL`, or the size")),
    nodes: optional(list(ref("Node"), "the keys in a directory")),
    modifiedIndex: integer("index of the last change"),
    createdIndex: integer("index of the creation"),
  }),
  SignedState: object<SignedState>({
    descriptor: optional({ ...ref("Envelope"), description: "the token's settings" }),
    registrations: list(ref("Envelope"), "the founders' registrations, in the order of their arrival"),
    report: optional({ ...ref("Envelope"), description: "the last report" }),
    announcements: optional(list(ref("Envelope"), "one for each machine that waits or is in trouble")),
    reportDue: optional(boolean("asks for a report even if nothing has changed")),
  }),
  Envelope: object<Envelope>({
    key: { ...text("Ed25519 public key in hex"), pattern: "^[0-9a-f]{64}$" },
    message: text("a JSON object as text"),
    signature: { ...text("signature in hex"), pattern: "^[0-9a-f]{128}$" },
  }),
  TokenList: object<TokenList>({
    tokens: list(ref("TokenSummary"), "one page of tokens; may be empty even if more pages follow"),
    next: optional(text("the `cursor` for the next request; absent at the end")),
  }),
  TokenSummary: object<TokenSummary>(SUMMARY),
  TokenDetails: object<TokenDetails>({
    ...SUMMARY,
    ...STATUS,
    url: text("discovery URL, or the URL of a signed token's page"),
  }),
  StorageUse: object<StorageUse>({
    limit_bytes: integer("the storage limit"),
    free_bytes: integer("room for new tokens, including the part that needs a key"),
    counting: optional(
      boolean("true while the tokens are still being counted, so that the figures are too low"),
    ),
    networks: list(ref("NetworkUse"), "the networks that use the storage, largest first"),
  }),
  NetworkUse: object<NetworkUse>({
    network: text("an IPv4 /24, an IPv6 /48, or `key NAME`"),
    bytes: integer("storage that the tokens created by this network take"),
    rejections: integer(
      "requests and connections that this front end's limits have rejected since its start",
    ),
  }),
  PurgeResult: object<PurgeResult>({
    networks: list(
      ref("PurgeCount"),
      "the matches of this request, by network; may be empty even if more pages follow",
    ),
    next: optional(text("the `cursor` for the next request; absent at the end")),
  }),
  PurgeCount: object<PurgeCount>({
    network: text("an IPv4 /24, an IPv6 /48, or `key NAME`"),
    tokens: integer("tokens that were deleted, or would be without `confirm`"),
    permanent: optional(integer("how many of those tokens are permanent")),
    tombstones: integer("tombstones that were deleted, or would be without `confirm`"),
    protected: integer("matches that are kept because they are protected"),
    bytes: integer("storage that the deletion frees"),
  }),
  Version: object<{ quorate: string; node: string }>({
    quorate: text("version of quorate"),
    node: text("version of Node.js"),
  }),
  Error: object<{ errorCode: number; message: string; cause: string; index: number }>({
    errorCode: {
      ...integer("etcd's code"),
      enum: [...new Set(Object.values(DISCOVERY_V2_ERRORS).map(({ errorCode }) => errorCode))],
    },
    message: text("etcd's text for the code"),
    cause: text("the explanation"),
    index: integer("the token's index"),
  }),
};
