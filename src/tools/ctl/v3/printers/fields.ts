/** One field per line: `"Name" : value`. Source: etcd `etcdctl/ctlv3/command/printer_fields.go`. Pure. */
import { quoted } from "../../../../lib/go-quote.ts";
import { textOfRaw } from "../../../../lib/raw-text.ts";
import { EventType, type KeyValue } from "../../../../wire/proto/gen/kv.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
} from "../../../../wire/proto/gen/rpc.ts";
import { decoded, type Encoded } from "../../../../wire/proto/wire.ts";
import type { CommandResults, Formatters } from "../results.ts";

/** The names of AlarmType and PermissionType values, by number. */
const ALARMS = ["NONE", "NOSPACE", "CORRUPT"] as const;
const PERMISSIONS = ["READ", "WRITE", "READWRITE"] as const;

type Fields = readonly (readonly [name: string, value: string | number | bigint | boolean])[];

const lines = (fields: Fields): string => fields.map(([name, value]) => `"${name}" : ${value}\n`).join("");
const bytes = (value: Uint8Array): string => quoted(textOfRaw(value));

function header(given: ResponseHeader | undefined): string {
  if (given === undefined) return "";
  return lines([
    ["ClusterID", given.clusterId],
    ["MemberID", given.memberId],
    ["Revision", given.revision],
    ["RaftTerm", given.raftTerm],
  ]);
}

function pair(given: KeyValue | Encoded | undefined, prefix = ""): string {
  const kv = decoded(given);
  if (kv === undefined) return "";
  return lines([
    [`${prefix}Key`, bytes(kv.key)],
    [`${prefix}CreateRevision`, kv.createRevision],
    [`${prefix}ModRevision`, kv.modRevision],
    [`${prefix}Version`, kv.version],
    [`${prefix}Value`, bytes(kv.value)],
    [`${prefix}Lease`, kv.lease],
  ]);
}

const get = ({ header: head, kvs, more, count }: RangeResponse): string =>
  header(head) +
  kvs.map((kv) => pair(kv)).join("") +
  lines([
    ["More", more],
    ["Count", count],
  ]);
const put = (response: PutResponse): string => header(response.header) + pair(response.prevKv, "Prev");
const del = (response: DeleteRangeResponse): string =>
  header(response.header) +
  lines([["Deleted", response.deleted]]) +
  response.prevKvs.map((kv) => pair(kv, "Prev")).join("");
/** Formats a response that has only a header. */
const headerOnly = ({
  response,
}: {
  readonly response: { readonly header: ResponseHeader | undefined };
}): string => header(response.header);

const lease = ({ response }: CommandResults["leaseKeepAlive"]): string =>
  header(response.header) +
  lines([
    ["ID", response.id],
    ["TTL", response.ttl],
  ]);

export const FIELDS: Formatters = {
  get: ({ response }) => get(response),
  put: ({ response }) => put(response),
  del: ({ response }) => del(response),
  txn: ({ response }) =>
    header(response.header) +
    lines([["Succeeded", response.succeeded]]) +
    response.responses
      .map(({ responseRange, responsePut, responseDeleteRange }) => {
        if (responseRange !== undefined) return get(responseRange);
        if (responsePut !== undefined) return put(responsePut);
        return responseDeleteRange === undefined ? "" : del(responseDeleteRange);
      })
      .join(""),
  watch: ({ response }) =>
    header(response.header) +
    response.events
      .map(
        ({ type, prevKv, kv }) =>
          lines([["Type", type === EventType.delete ? "DELETE" : "PUT"]]) + pair(prevKv, "Prev") + pair(kv),
      )
      .join(""),
  leaseGrant: lease,
  leaseRevoke: headerOnly,
  leaseKeepAlive: lease,
  leaseTimeToLive: ({ response }) =>
    header(response.header) +
    lines([
      ["ID", response.id],
      ["TTL", response.ttl],
      ["GrantedTTL", response.grantedTtl],
      ...response.keys.map((key) => ["Key", bytes(key)] as const),
    ]),
  leases: ({ response }) => header(response.header) + lines(response.leases.map(({ id }) => ["ID", id])),
  memberList: ({ response }) =>
    header(response.header) +
    response.members
      .map(({ id, name, peerUrls, clientUrls, isLearner }) => {
        const fields: Fields = [
          ["ID", id],
          ["Name", quoted(name)],
          ...peerUrls.map((url) => ["PeerURL", quoted(url)] as const),
          ...clientUrls.map((url) => ["ClientURL", quoted(url)] as const),
          ["IsLearner", isLearner],
        ];
        return `${lines(fields)}\n`;
      })
      .join(""),
  endpointHealth: (all) =>
    all
      .map(({ endpoint, isHealthy, took, error }) => {
        const fields: Fields = [
          ["Endpoint", quoted(endpoint)],
          ["Health", isHealthy],
          ["Took", took],
          ["Error", error],
        ];
        return `${lines(fields)}\n`;
      })
      .join(""),
  endpointStatus: (all) =>
    all
      .map(({ endpoint, response }) => {
        const fields: Fields = [
          ["Version", quoted(response.version)],
          ["DBSize", response.dbSize],
          ["Leader", response.leader],
          ["IsLearner", response.isLearner],
          ["RaftIndex", response.raftIndex],
          ["RaftTerm", response.raftTerm],
          ["RaftAppliedIndex", response.raftAppliedIndex],
          ["Errors", `[${response.errors.join(" ")}]`],
          ["Endpoint", quoted(endpoint)],
        ];
        return `${header(response.header)}${lines(fields)}\n`;
      })
      .join(""),
  endpointHashKv: (all) =>
    all
      .map(({ endpoint, response }) => {
        const fields: Fields = [
          ["Endpoint", quoted(endpoint)],
          ["Hash", response.hash],
        ];
        return `${header(response.header)}${lines(fields)}\n`;
      })
      .join(""),
  alarm: ({ response }) =>
    header(response.header) +
    response.alarms
      .map(({ memberId, alarm }) => {
        const fields: Fields = [
          ["MemberID", memberId],
          ["AlarmType", ALARMS[alarm] ?? alarm],
        ];
        return `${lines(fields)}\n`;
      })
      .join(""),
  userAdd: headerOnly,
  userDelete: headerOnly,
  userPasswd: headerOnly,
  userGrantRole: headerOnly,
  userRevokeRole: headerOnly,
  roleAdd: headerOnly,
  roleDelete: headerOnly,
  roleGrant: headerOnly,
  roleRevoke: headerOnly,
  roleGet: ({ response }) =>
    header(response.header) +
    lines(
      response.perm.flatMap(({ permType, key, rangeEnd }) => [
        ["PermType", ` ${PERMISSIONS[permType] ?? permType}`] as const,
        ["Key", bytes(key)] as const,
        ["RangeEnd", bytes(rangeEnd)] as const,
      ]),
    ),
  roleList: ({ response }) =>
    `${header(response.header)}"Roles" :${response.roles.map((role) => ` ${quoted(role)}`).join("")}\n`,
  snapshotStatus: ({ hash, revision, totalKey, totalSize }) =>
    lines([
      ["Hash", hash],
      ["Revision", revision],
      ["Keys", totalKey],
      ["Size", totalSize],
    ]),
};
