/** One field per line: `"Name" : value`. Source: etcd `etcdctl/ctlv3/command/printer_fields.go`. Pure. */

import { textOfRaw } from "#lib/bytes/raw-text.ts";
import { quoted } from "#lib/go/quote.ts";
import { EventType, type KeyValue } from "#wire/proto/gen/kv.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  StatusResponse,
} from "#wire/proto/gen/rpc.ts";
import { decoded, type Encoded } from "#wire/proto/wire.ts";
import { type OutputStyle, printsAs36 } from "./output-style.ts";
import type { CommandResults, EndpointResult, Formatters } from "./results.ts";

/** The names of AlarmType and PermissionType values, by number. */
const ALARMS = ["NONE", "NOSPACE", "CORRUPT"] as const;
const PERMISSIONS = ["READ", "WRITE", "READWRITE"] as const;

/** Finished text, or a function for text that depends on the style. */
type Line = string | ((style: OutputStyle) => string);

const field = (name: string, value: string | number | bigint | boolean): string => `"${name}" : ${value}\n`;
const bytes = (name: string, value: Uint8Array): string => field(name, quoted(textOfRaw(value)));
const END_OF_ITEM = "\n";

/** etcdctl 3.5 ignores `--hex` in this format. */
const id =
  (name: string, value: bigint, digits = 0): Line =>
  (style) =>
    field(name, style.hex && printsAs36(style) ? value.toString(16).padStart(digits, "0") : value);
const leaseId = (name: string, value: bigint): Line => id(name, value, 16);

function header({ header: given }: { readonly header: ResponseHeader | undefined }): Line[] {
  if (given === undefined) return [];
  return [
    id("ClusterID", given.clusterId),
    id("MemberID", given.memberId),
    (style) => (given.revision === 0 && printsAs36(style) ? "" : field("Revision", given.revision)),
    field("RaftTerm", given.raftTerm),
  ];
}

function pair(given: KeyValue | Encoded | undefined, prefix = ""): Line[] {
  const kv = decoded(given);
  if (kv === undefined) return [];
  return [
    bytes(`${prefix}Key`, kv.key),
    field(`${prefix}CreateRevision`, kv.createRevision),
    field(`${prefix}ModRevision`, kv.modRevision),
    field(`${prefix}Version`, kv.version),
    bytes(`${prefix}Value`, kv.value),
    leaseId(`${prefix}Lease`, kv.lease),
  ];
}

const get = (response: RangeResponse): Line[] => [
  ...header(response),
  ...response.kvs.flatMap((kv) => pair(kv)),
  field("More", response.more),
  field("Count", response.count),
];
const put = (response: PutResponse): Line[] => [...header(response), ...pair(response.prevKv, "Prev")];
const del = (response: DeleteRangeResponse): Line[] => [
  ...header(response),
  field("Deleted", response.deleted),
  ...response.prevKvs.flatMap((kv) => pair(kv, "Prev")),
];
const headerOnly = ({ response }: CommandResults["userPasswd"]): Line[] => header(response);
const lease = ({ response }: CommandResults["leaseKeepAlive"]): Line[] => [
  ...header(response),
  leaseId("ID", response.id),
  field("TTL", response.ttl),
];

function status({ endpoint, response }: EndpointResult<StatusResponse>, is36: boolean): Line[] {
  const since36: typeof field = is36 ? field : () => "";
  return [
    ...header(response),
    field("Version", quoted(response.version)),
    since36("StorageVersion", quoted(response.storageVersion)),
    field("DBSize", response.dbSize),
    since36("DBSizeInUse", response.dbSizeInUse),
    since36("DBSizeQuota", response.dbSizeQuota),
    field("Leader", response.leader),
    field("IsLearner", response.isLearner),
    field("RaftIndex", response.raftIndex),
    field("RaftTerm", response.raftTerm),
    field("RaftAppliedIndex", response.raftAppliedIndex),
    field("Errors", `[${response.errors.join(" ")}]`),
    field("Endpoint", quoted(endpoint)),
    since36("DowngradeTargetVersion", quoted(response.downgradeInfo?.targetVersion ?? "")),
    since36("DowngradeEnabled", response.downgradeInfo?.enabled ?? false),
    END_OF_ITEM,
  ];
}

const hashes = (all: CommandResults["endpointHashKv"], is36: boolean): Line[] =>
  all.flatMap(({ endpoint, response }) => [
    ...header(response),
    field("Endpoint", quoted(endpoint)),
    field("Hash", response.hash),
    is36 ? field("HashRevision", response.hashRevision) : "",
    END_OF_ITEM,
  ]);

const LINES: { readonly [K in keyof CommandResults]?: (result: CommandResults[K]) => Line[] } = {
  get: ({ response }) => get(response),
  put: ({ response }) => put(response),
  del: ({ response }) => del(response),
  txn: ({ response }) => [
    ...header(response),
    field("Succeeded", response.succeeded),
    ...response.responses.flatMap(({ responseRange, responsePut, responseDeleteRange }) => {
      if (responseRange !== undefined) return get(responseRange);
      if (responsePut !== undefined) return put(responsePut);
      return responseDeleteRange === undefined ? [] : del(responseDeleteRange);
    }),
  ],
  watch: ({ response }) => [
    ...header(response),
    ...response.events.flatMap(({ type, prevKv, kv }) => [
      field("Type", type === EventType.delete ? "DELETE" : "PUT"),
      ...pair(prevKv, "Prev"),
      ...pair(kv),
    ]),
  ],
  leaseGrant: lease,
  leaseRevoke: headerOnly,
  leaseKeepAlive: lease,
  leaseTimeToLive: ({ response }) => [
    ...lease({ response }),
    field("GrantedTTL", response.grantedTtl),
    ...response.keys.map((key) => bytes("Key", key)),
  ],
  leases: ({ response }) => [...header(response), ...response.leases.map((each) => leaseId("ID", each.id))],
  memberList: ({ response }) => [
    ...header(response),
    ...response.members.flatMap((member) => [
      id("ID", member.id),
      field("Name", quoted(member.name)),
      ...member.peerUrls.map((url) => field("PeerURL", quoted(url))),
      ...member.clientUrls.map((url) => field("ClientURL", quoted(url))),
      field("IsLearner", member.isLearner),
      END_OF_ITEM,
    ]),
  ],
  endpointHealth: (all) =>
    all.flatMap(({ endpoint, isHealthy, took, error }) => [
      field("Endpoint", quoted(endpoint)),
      field("Health", isHealthy),
      field("Took", took),
      field("Error", error),
      END_OF_ITEM,
    ]),
  endpointStatus: (all) => all.flatMap((each) => status(each, false)),
  endpointStatus36: (all) => all.flatMap((each) => status(each, true)),
  endpointHashKv: (all) => hashes(all, false),
  endpointHashKv36: (all) => hashes(all, true),
  alarm: ({ response }) => [
    ...header(response),
    ...response.alarms.flatMap(({ memberId, alarm }) => [
      id("MemberID", memberId),
      field("AlarmType", ALARMS[alarm] ?? alarm),
      END_OF_ITEM,
    ]),
  ],
  userAdd: headerOnly,
  userDelete: headerOnly,
  userPasswd: headerOnly,
  userGrantRole: headerOnly,
  userRevokeRole: headerOnly,
  roleAdd: headerOnly,
  roleDelete: headerOnly,
  roleGrant: headerOnly,
  roleRevoke: headerOnly,
  roleGet: ({ response }) => [
    ...header(response),
    ...response.perm.flatMap(({ permType, key, rangeEnd }) => [
      field("PermType", ` ${PERMISSIONS[permType] ?? permType}`),
      bytes("Key", key),
      bytes("RangeEnd", rangeEnd),
    ]),
  ],
  roleList: ({ response }) => [
    ...header(response),
    `"Roles" :${response.roles.map((role) => ` ${quoted(role)}`).join("")}\n`,
  ],
  snapshotStatus: ({ hash, revision, totalKey, totalSize }) => [
    field("Hash", hash),
    field("Revision", revision),
    field("Keys", totalKey),
    field("Size", totalSize),
  ],
};

export function fields(style: OutputStyle): Formatters {
  const render = (lines: readonly Line[]): string =>
    lines.map((line) => (typeof line === "string" ? line : line(style))).join("");
  return Object.fromEntries(
    Object.entries(LINES).map(([kind, linesOf]) => [kind, (result: never) => render(linesOf(result))]),
  );
}
