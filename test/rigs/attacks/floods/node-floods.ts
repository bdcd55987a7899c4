/** A flood of each method and route of a node, and the data that makes their requests expensive. */

import { type DescMethod, fromJson, type JsonObject } from "@bufbuild/protobuf";
import { callOnce, GrpcConnection } from "#bench/load/grpc-connection.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Election } from "#etcd-api/proto/gen/election_pb.ts";
import { Health } from "#etcd-api/proto/gen/health_pb.ts";
import { LeaseInternalRequestSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { getAssetName } from "#net/web/assets.ts";
import { GATEWAY_ROUTES } from "#node/api/v3/gateway/gateway.ts";
import { grpcCodeToHttpStatus } from "#node/api/v3/gateway/http-status.ts";
import { SNAPSHOT_PATHS } from "#node/peer/snapshot-format.ts";
import { encodeMessage as encodeRaftMessage } from "#raft/codecs/raftpb.ts";
import { MessageType, raftMessage } from "#raft/message.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { FORM } from "#test/support/lab/rig/http.ts";
import type { Facts, Victim } from "../attack.ts";
import { buildHttpRequest } from "../requests.ts";
import { HOST, postV3, send, sendOk } from "../traffic.ts";
import { buildHttpFloods, EVENTS, type Flood, type Floods, type HttpTable } from "./flood.ts";

/** A request as JSON. The floods over gRPC convert it, which fails for a misspelt name. */
type Fields = JsonObject;

interface Arguments extends Pick<Flood, "needsOwnVictim"> {
  readonly fields?: Fields | ((facts: Facts, n: number) => Fields);
  readonly rejection?: Code;
}

const KEYS = 10_000;
const V2_KEYS = 1000;
const VALUE_BYTES = 400;
const LARGE_VALUE_BYTES = 1_000_000;
const LEASE = 1;
const PUTS_PER_TXN = 25;

const toFolderRange = (folder: string): Fields => ({ key: btoa(`${folder}/`), rangeEnd: btoa(`${folder}0`) });
const ALL_KEYS = toFolderRange("many");
const SORTED = { ...ALL_KEYS, sortTarget: 4, sortOrder: 2 };
const COUNT = { requestRange: { ...ALL_KEYS, countOnly: true } };
const USER = { name: "user", password: "password" };
const PERMISSION = { name: "role", perm: ALL_KEYS };
const NO_MEMBER = { fields: { ID: 1 }, rejection: Code.notFound };
const NO_ROLE = { fields: { role: "none" }, rejection: Code.failedPrecondition };
const leaderKey = (rev: number) => ({ name: btoa("vote"), key: btoa("vote/1"), rev, lease: LEASE });

/**
 * The arguments for each method. A method without an entry gets an empty request. A name in brackets adds another flood
 * for the same method.
 */
const ARGUMENTS: Readonly<Record<string, Arguments>> = {
  "KV/Range": { fields: ALL_KEYS },
  "KV/Range (sorted)": { fields: { ...SORTED, limit: 1 } },
  "KV/Range (one key)": { fields: { key: btoa("many/1") } },
  "KV/RangeStream": { fields: ALL_KEYS },
  "KV/Put": { fields: { key: btoa("put"), value: btoa("\0".repeat(100)) } },
  "KV/DeleteRange": { fields: { ...toFolderRange("none"), prevKv: true } },
  "KV/Txn": { fields: { success: Array.from({ length: 128 }, () => COUNT) } },
  "KV/Txn (write)": {
    fields: {
      compare: [{ ...ALL_KEYS, target: "VALUE", result: 3, value: btoa("x") }],
      success: [{ requestPut: { key: btoa("txn") } }],
    },
  },
  "KV/Compact": { fields: (_, n) => ({ revision: n + 1 }), rejection: Code.outOfRange, needsOwnVictim: true },
  "Watch/Watch": { fields: { createRequest: { ...ALL_KEYS, startRevision: 1 } } },
  "Lease/LeaseGrant": { fields: { TTL: 3600 } },
  "Lease/LeaseRevoke": { fields: { ID: 2 }, rejection: Code.notFound },
  "Lease/LeaseKeepAlive": { fields: { ID: LEASE } },
  "Lease/LeaseTimeToLive": { fields: { ID: LEASE, keys: true } },
  // These requests would change the cluster, so they name an invalid member or repeat its state.
  "Cluster/MemberAdd": {
    fields: ({ peerUrl = "" }) => ({ peerURLs: [peerUrl], isLearner: true }),
    rejection: Code.failedPrecondition,
  },
  "Cluster/MemberRemove": NO_MEMBER,
  "Cluster/MemberUpdate": {
    fields: ({ member, peerUrl = "" }) => ({ ID: member ?? 0, peerURLs: [peerUrl] }),
  },
  "Cluster/MemberList": { fields: { linearizable: true } },
  "Cluster/MemberPromote": NO_MEMBER,
  "Maintenance/MoveLeader": { fields: ({ member }) => ({ targetID: member ?? 0 }) },
  "Maintenance/Downgrade": { fields: { version: "3.0" }, rejection: Code.invalidArgument },
  // The victim has no root user, so authentication stays off.
  "Auth/AuthEnable": { rejection: Code.failedPrecondition },
  "Auth/Authenticate": { fields: USER, rejection: Code.failedPrecondition },
  "Auth/UserAdd": { fields: USER, rejection: Code.failedPrecondition },
  "Auth/UserGet": { fields: { name: USER.name } },
  "Auth/UserDelete": { fields: { name: "none" }, rejection: Code.failedPrecondition },
  "Auth/UserChangePassword": { fields: USER },
  "Auth/UserGrantRole": { fields: { user: "user", role: "role" } },
  "Auth/UserRevokeRole": { ...NO_ROLE, fields: { name: "none", role: "none" } },
  "Auth/RoleAdd": { fields: (_, n) => ({ name: `role${n}` }), rejection: Code.failedPrecondition },
  "Auth/RoleGet": { fields: { role: "role" } },
  "Auth/RoleDelete": NO_ROLE,
  "Auth/RoleGrantPermission": { fields: PERMISSION },
  "Auth/RoleRevokePermission": NO_ROLE,
  "Lock/Lock": { fields: { name: btoa("lock"), lease: LEASE } },
  "Lock/Unlock": { fields: { key: btoa("lock/1") } },
  "Election/Campaign": { fields: { name: btoa("vote"), lease: LEASE } },
  "Election/Proclaim": { fields: ({ electedAt }) => ({ leader: leaderKey(Number(electedAt)) }) },
  "Election/Leader": { fields: { name: btoa("vote") } },
  "Election/Observe": { fields: { name: btoa("vote") } },
  "Election/Resign": { fields: { leader: leaderKey(1) } },
};

const OPEN_ENDED = new Set(["Watch/Watch", "Election/Observe", "Health/Watch"]);
/** These methods wait in a bounded queue, for a scan of the database or a password hash. */
const QUEUED = /^Maintenance\/(Hash|Snapshot)|^Auth\/(UserAdd|UserChangePassword)/;
const JSON_BODY = { "Content-Type": "application/json" };
const ORIGIN = { Origin: "http://localhost" };
const PEER = {
  port: "peerPort",
  headers: { "X-Etcd-Cluster-Id": "{cluster}", "X-Server-Version": "3.5.0" },
} as const;
const LEASE_KEYS = { ID: BigInt(LEASE), keys: true };
const CHECKS = ["/livez", "/livez/serializable_read", "/readyz"].concat(
  ["data_corruption", "serializable_read", "linearizable_read", "non_learner"].map(
    (name) => `/readyz/${name}`,
  ),
);

const CLIENT_ROUTES: HttpTable = [
  ["GET /version"],
  ["GET /metrics"],
  ["GET /health"],
  ["PUT /config/local/log", { body: '{"Level":"INFO"}', headers: JSON_BODY }],
  ["GET /v2/keys/many/1"],
  ["GET /v2/keys/many?recursive=true&sorted=true"],
  ["GET /v2/keys/many?recursive=true&quorum=true"],
  ["GET /v2/keys/many?wait=true&recursive=true&stream=true", { isOpenEnded: true }],
  ["PUT /v2/keys/put", { body: "value=v&ttl=1000" }],
  ["POST /v2/keys/queue", { body: "value=v" }],
  ["DELETE /v2/keys/none?recursive=true", { rejection: 404 }],
  ["GET /v2/members"],
  ["POST /v2/members", { body: '{"peerURLs":["{peerUrl}"]}', headers: JSON_BODY, rejection: 409 }],
  ["PUT /v2/members/1", { body: '{"peerURLs":["http://a.test:1"]}', headers: JSON_BODY, rejection: 404 }],
  ["DELETE /v2/members/1", { rejection: 404 }],
  ["GET /v2/machines"],
  ["GET /v2/stats/self"],
  ["GET /v2/stats/leader"],
  ["GET /v2/stats/store"],
  ["GET /v2/auth/users"],
  ["PUT /v2/auth/users/user", { body: '{"user":"user","password":"{n}"}', rejection: 409 }],
  ["DELETE /v2/auth/users/none", { rejection: 404 }],
  ["GET /v2/auth/roles"],
  ["PUT /v2/auth/roles/role", { body: '{"role":"role"}', rejection: 409 }],
  ["DELETE /v2/auth/roles/none", { rejection: 404 }],
  ["GET /v2/auth/enable"],
  ["PUT /v2/auth/enable", { rejection: 409 }],
  ["DELETE /v2/auth/enable", { rejection: 409 }],
  ["GET /ui/"],
  ["GET /ui/", EVENTS],
  ["GET /ui/keys?folder=many/"],
  ["GET /ui/keys?key=large"],
  ["GET /ui/keys?key=large&download"],
  ["POST /ui/keys", { body: "key=ui{n}&revision=0&value=v", headers: ORIGIN }],
  ["GET /ui/v2?folder=/many/"],
  ["POST /ui/v2", { body: "key=/ui/{n}&revision=0&value=v", headers: ORIGIN }],
  ["POST /ui/sign-in", { body: "name=user&password=password", headers: ORIGIN, rejection: 401 }],
  ["POST /ui/sign-out", { body: "a=b", headers: ORIGIN }],
  [`GET /ui/assets/${getAssetName("page.css")}`],
  ["GET /ui/docs/"],
  ["GET /ui/docs/search?q=cluster+member+{n}"],
  ...["/metrics", "/health", ...CHECKS].map(
    (path) => [`GET ${path}`, { port: "metricsPort", variant: "metrics port" }] as const,
  ),
];

/**
 * A real member's messages can disrupt the cluster by design, so these messages come from an unknown member in an old
 * term.
 */
const PEER_ROUTES: HttpTable = [
  ["GET /members", PEER],
  ["GET /version", PEER],
  ["GET /downgrade/enabled", PEER],
  ["GET /quorate/status", PEER],
  ["GET /members/hashkv", { ...PEER, body: "{}", busy: 500 }],
  ["POST /members/promote/1", { ...PEER, rejection: 404 }],
  ["POST /leases", { ...PEER, body: encodeMessage(rpc.LeaseKeepAliveRequestSchema, { ID: BigInt(LEASE) }) }],
  [
    "POST /leases/internal",
    { ...PEER, body: encodeMessage(LeaseInternalRequestSchema, { LeaseTimeToLiveRequest: LEASE_KEYS }) },
  ],
  [
    "POST /raft",
    { ...PEER, body: encodeRaftMessage(raftMessage(MessageType.heartbeatResp, 1n, 2n, 1)), rejection: 500 },
  ],
  ["POST /raft/snapshot", { ...PEER, body: Buffer.alloc(8), rejection: 400 }],
  [`GET ${SNAPSHOT_PATHS.sqlite}`, PEER],
  [`POST ${SNAPSHOT_PATHS.sqlite}`, { ...PEER, body: Buffer.alloc(8), rejection: 400 }],
  ["GET /raft/probing", PEER],
  ["GET /raft/stream/message/1", { ...PEER, rejection: 404 }],
  ["GET /raft/stream/msgapp/1", { ...PEER, rejection: 404 }],
];

export const NODE_FLOODS: Floods = {
  ...Object.fromEntries([...METHODS, ...Health.methods].flatMap((method) => buildMethodFloods(method))),
  ...Object.fromEntries(
    Object.entries(GATEWAY_ROUTES).flatMap(([path, method]) => buildMethodFloods(method, path)),
  ),
  ...buildHttpFloods("filled-node", "node http", CLIENT_ROUTES),
  ...buildHttpFloods("filled-node", "node peer", PEER_ROUTES),
};

/**
 * Builds the floods of one method.
 * @param path The route in the JSON gateway, or undefined for gRPC.
 */
function buildMethodFloods(method: DescMethod, path?: string): [string, Flood][] {
  const name = `${method.parent.name}/${method.name}`;
  const variants = Object.keys(ARGUMENTS).filter((key) => key.startsWith(`${name} (`));
  return [name, ...variants].map((key) => {
    const { fields = {}, rejection, needsOwnVictim } = ARGUMENTS[key] ?? {};
    const getFields = ({ facts }: Victim, n: number): Fields =>
      typeof fields === "function" ? fields(facts, n) : fields;
    const busy = QUEUED.test(name) ? Code.unknown : undefined;
    const common = { target: "filled-node", isOpenEnded: OPEN_ENDED.has(name), needsOwnVictim } as const;
    if (path === undefined) {
      const request = (victim: Victim, n: number) => encode(method, getFields(victim, n));
      return [
        `node grpc ${key}`,
        { ...common, protocol: "grpc", route: getMethodPath(method), request, rejection, busy },
      ];
    }
    const route = `POST ${path}`;
    const request = (victim: Victim, n: number): Buffer =>
      buildHttpRequest(route, JSON.stringify(getFields(victim, n)), JSON_BODY);
    const flood = {
      ...common,
      protocol: "http",
      route,
      request,
      rejection: rejection && grpcCodeToHttpStatus(rejection),
      busy: busy && grpcCodeToHttpStatus(busy),
    } as const;
    return [`node json ${path}${key.slice(name.length)}`, flood];
  });
}

function encode({ input }: DescMethod, fields: Fields): Uint8Array {
  return encodeMessage(input, fromJson(input, fields));
}

/** Stores 4 MB in leased keys, a large value, a v2 folder, a user, a role and the winner of an election. */
export async function fillNode({ port, peerPort }: Victim): Promise<Facts> {
  const connection = await GrpcConnection.open(`http://${HOST}:${port}`);
  const call = (method: DescMethod, fields: Fields) =>
    callOnce(connection, getMethodPath(method), encode(method, fields));
  await call(rpc.Lease.method.leaseGrant, { ID: LEASE, TTL: 86_400 });
  const put = (at: number): Fields => {
    const value = btoa(String(at).padEnd(VALUE_BYTES, "v"));
    return {
      requestPut: { key: btoa(`many/${at}`), value, lease: LEASE },
    };
  };
  await runInParallel(KEYS / PUTS_PER_TXN, (txn) =>
    call(rpc.KV.method.txn, {
      success: Array.from({ length: PUTS_PER_TXN }, (_, at) => put(txn * PUTS_PER_TXN + at)),
    }),
  );
  await runInParallel(V2_KEYS, (at) =>
    sendOk(
      { port, method: "PUT", path: `/v2/keys/many/${at}`, headers: FORM },
      `value=${"v".repeat(VALUE_BYTES)}`,
    ),
  );
  const large = { key: btoa("large"), value: btoa("<".repeat(LARGE_VALUE_BYTES)) };
  await postV3(port, "kv/put", large);
  await call(rpc.Auth.method.userAdd, USER);
  await call(rpc.Auth.method.roleAdd, { name: PERMISSION.name });
  const elected = await call(Election.method.campaign, { name: btoa("vote"), lease: LEASE });
  const { header, leader } = decodeMessage(Election.method.campaign.output, elected);
  connection.close();
  const peerUrl = `http://${HOST}:${peerPort}`;
  // Like etcd, a cluster rejects every member change in its first seconds, before it looks at the request.
  await eventually("the cluster considers member changes", async () => {
    const add = JSON.stringify({ peerURLs: [peerUrl], isLearner: true });
    const { body } = await send({ port, method: "POST", path: "/v3/cluster/member/add" }, add);
    return body.includes("Peer URLs already exists") || undefined;
  });
  return {
    member: String(header?.memberId),
    cluster: header?.clusterId.toString(16) ?? "",
    electedAt: String(leader?.rev),
    peerUrl,
  };
}

async function runInParallel(count: number, work: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: 20 }, worker));
}
