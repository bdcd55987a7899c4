/** The default, line-oriented format. Source: etcd `etcdctl/ctlv3/command/printer_simple.go`. Pure. */

import { latin1Of } from "#lib/bytes/latin1.ts";
import { textOfRaw } from "#lib/bytes/raw-text.ts";
import { quoted } from "#lib/go/quote.ts";
import { type Permission, PermissionType } from "#wire/proto/gen/auth.ts";
import { EventType, type KeyValue } from "#wire/proto/gen/kv.ts";
import {
  AlarmType,
  type DeleteRangeResponse,
  type PutResponse,
  type RangeResponse,
  type ResponseHeader,
} from "#wire/proto/gen/rpc.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { decoded, type Encoded } from "#wire/proto/wire.ts";
import { type OutputStyle, printsAs36 } from "./output-style.ts";
import type { CommandResults, Formatters } from "./results.ts";
import { lineOf } from "./rows.ts";

/** With `--hex`, bytes are printed as `\x66\x6f\x6f`. */
export function simple(style: OutputStyle): Formatters {
  const bytes = style.hex ? hexOf : textOfRaw;
  const pair = (given: KeyValue | Encoded | undefined, isValueOnly = false): string => {
    const kv = decoded(given);
    if (kv === undefined) return "";
    return `${isValueOnly ? "" : `${bytes(kv.key)}\n`}${bytes(kv.value)}\n`;
  };
  const get = ({ kvs }: RangeResponse, isValueOnly = false): string =>
    kvs.map((kv) => pair(kv, isValueOnly)).join("");
  const put = ({ prevKv }: PutResponse): string => `OK\n${pair(prevKv)}`;
  const del = ({ deleted, prevKvs }: DeleteRangeResponse): string =>
    `${deleted}\n${prevKvs.map((kv) => pair(kv)).join("")}`;
  return {
    ...FORMATTERS,
    memberAdd(result) {
      const { id, isLearner = false } = result.response.member ?? {};
      const added = isLearner && printsAs36(style) ? "added as learner" : "added";
      return `Member ${member(id)} ${added} to cluster ${cluster(result.response)}\n\n${variables(result)}`;
    },
    roleGet({ role, response: { perm } }) {
      const granted = (type: PermissionType): string =>
        role === "root" && perm.length === 0 && printsAs36(style)
          ? "\t[, <open ended>\n"
          : permissions(perm, type);
      return `Role ${role}\nKV Read:\n${granted(PermissionType.read)}KV Write:\n${granted(PermissionType.write)}`;
    },
    get: ({ response, isValueOnly }) => get(response, isValueOnly),
    put: ({ response }) => put(response),
    del: ({ response }) => del(response),
    txn: ({ response: { succeeded, responses } }) =>
      `${succeeded ? "SUCCESS" : "FAILURE"}\n${responses
        .map(({ responseRange, responsePut, responseDeleteRange }) => {
          if (responseRange !== undefined) return `\n${get(responseRange)}`;
          if (responsePut !== undefined) return `\n${put(responsePut)}`;
          return `\n${responseDeleteRange === undefined ? "" : del(responseDeleteRange)}`;
        })
        .join("")}`,
    watch: ({ response: { events } }) =>
      events
        .map(
          ({ type, prevKv, kv }) =>
            `${type === EventType.delete ? "DELETE" : "PUT"}\n${pair(prevKv)}${pair(kv)}`,
        )
        .join(""),
  };
}

const FORMATTERS: Formatters = {
  leaseGrant: ({ response: { id, ttl } }) => `lease ${lease(id)} granted with TTL(${ttl}s)\n`,
  leaseRevoke: ({ id }) => `lease ${lease(id)} revoked\n`,
  leaseKeepAlive: ({ response: { id, ttl } }) => `lease ${lease(id)} keepalived with TTL(${ttl})\n`,
  leaseTimeToLive({ response: { id, ttl, grantedTtl, keys }, hasKeys }) {
    if (grantedTtl === 0 && ttl === -1) return `lease ${lease(id)} already expired\n`;
    const attached = hasKeys ? `, attached keys([${keys.map((key) => textOfRaw(key)).join(" ")}])` : "";
    return `lease ${lease(id)} granted with TTL(${grantedTtl}s), remaining(${ttl}s)${attached}\n`;
  },
  leases: ({ response: { leases } }) =>
    `found ${leases.length} leases\n${leases.map(({ id }) => `${lease(id)}\n`).join("")}`,
  memberRemove: ({ response, id }) => `Member ${member(id)} removed from cluster ${cluster(response)}\n`,
  memberUpdate: ({ response, id }) => `Member ${member(id)} updated in cluster ${cluster(response)}\n`,
  memberPromote: ({ response, id }) => `Member ${member(id)} promoted in cluster ${cluster(response)}\n`,
  memberList: lineOf("memberList"),
  endpointHealth: (all) =>
    all
      .filter(({ error }) => error === "")
      .map(
        ({ endpoint, took }) => `${endpoint} is healthy: successfully committed proposal: took = ${took}\n`,
      )
      .join(""),
  endpointStatus: lineOf("endpointStatus"),
  endpointHashKv: lineOf("endpointHashKv"),
  endpointStatus36: lineOf("endpointStatus36"),
  endpointHashKv36: lineOf("endpointHashKv36"),
  downgrade: ({ action, response }) => `Downgrade ${action} success, cluster version ${response.version}\n`,
  moveLeader: ({ from, to }) => `Leadership transferred from ${from.toString(16)} to ${to.toString(16)}\n`,
  alarm: ({ response: { alarms } }) =>
    alarms
      .map(({ memberId, alarm }) => {
        const name = { [AlarmType.nospace]: "NOSPACE", [AlarmType.corrupt]: "CORRUPT" }[alarm] ?? "NONE";
        return `memberID:${memberId} alarm:${name} \n`;
      })
      .join(""),
  authStatus: ({ response: { enabled, authRevision } }) =>
    `Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`,
  userAdd: ({ user }) => `User ${user} created\n`,
  userDelete: ({ user }) => `User ${user} deleted\n`,
  userGet: ({ user, response: { roles } }) =>
    `User: ${user}\nRoles:${roles.map((role) => ` ${role}`).join("")}\n`,
  userList: ({ response: { users } }) => users.map((user) => `${user}\n`).join(""),
  userPasswd: () => "Password updated\n",
  userGrantRole: ({ user, role }) => `Role ${role} is granted to user ${user}\n`,
  userRevokeRole: ({ user, role }) => `Role ${role} is revoked from user ${user}\n`,
  roleAdd: ({ role }) => `Role ${role} created\n`,
  roleDelete: ({ role }) => `Role ${role} deleted\n`,
  roleList: ({ response: { roles } }) => roles.map((role) => `${role}\n`).join(""),
  roleGrant: ({ role }) => `Role ${role} updated\n`,
  roleRevoke({ role, key, rangeEnd }) {
    if (rangeEnd === "") return `Permission of key ${key} is revoked from role ${role}\n`;
    const range = rangeEnd === "\0" ? `[${key}, <open ended>` : `[${key}, ${rangeEnd})`;
    return `Permission of range ${range} is revoked from role ${role}\n`;
  },
  snapshotStatus: lineOf("snapshotStatus"),
};

function hexOf(bytes: Uint8Array): string {
  return latin1Of(bytes).replaceAll(
    /./gs,
    (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}

const lease = (id: bigint): string => id.toString(16).padStart(16, "0");
const member = (id = 0n): string => id.toString(16).padStart(16);
const cluster = ({ header }: { readonly header: ResponseHeader | undefined }): string =>
  member(header?.clusterId);

/** The environment variables to start the new member with. */
function variables({ response, name, peerUrls }: CommandResults["memberAdd"]): string {
  const members = response.members.flatMap((each) =>
    each.peerUrls.map((url) => `${each.id === response.member?.id ? name : each.name}=${url}`),
  );
  return `ETCD_NAME=${quoted(name)}
ETCD_INITIAL_CLUSTER=${quoted(members.join(","))}
ETCD_INITIAL_ADVERTISE_PEER_URLS=${quoted(peerUrls)}
ETCD_INITIAL_CLUSTER_STATE="existing"
`;
}

function permissions(all: readonly Permission[], type: PermissionType): string {
  return all
    .filter(({ permType }) => permType === type || permType === PermissionType.readwrite)
    .map(({ key, rangeEnd }) => {
      const [first, end] = [textOfRaw(key), textOfRaw(rangeEnd)];
      if (end === "") return `\t${first}\n`;
      const isPrefix = first !== "" && textOfRaw(prefixEnd(key)) === end;
      return `\t[${first}, ${end === "\0" ? "<open ended>" : `${end})`}${isPrefix ? ` (prefix ${first})` : ""}\n`;
    })
    .join("");
}
