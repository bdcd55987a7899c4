/** Which service answers which method. Source: etcd `api/etcdserverpb/rpc.proto`, `server/embed/serve.go`. */
import * as election from "../../../wire/proto/gen/election.ts";
import * as healthpb from "../../../wire/proto/gen/health.ts";
import * as lock from "../../../wire/proto/gen/lock.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import type { Auth } from "./auth.ts";
import type { Cluster } from "./cluster.ts";
import type { Election } from "./election.ts";
import type { Headers } from "./headers.ts";
import type { Health } from "./health.ts";
import type { Kv } from "./kv.ts";
import type { Leases } from "./lease.ts";
import type { Lock } from "./lock.ts";
import type { Maintenance } from "./maintenance.ts";
import type { MethodTable } from "./method-table.ts";
import type { Proposer } from "./proposer.ts";
import type { WatchService } from "./watch.ts";

export interface Services {
  readonly kv: Kv;
  readonly watch: WatchService;
  readonly leases: Leases;
  readonly auth: Auth;
  /** Of what needs nothing but the log. */
  readonly proposer: Proposer;
  readonly cluster: Cluster;
  readonly maintenance: Maintenance;
  readonly locks: Lock;
  readonly elections: Election;
  readonly health: Health;
  readonly headers: Headers;
}

export function addServices(table: MethodTable, services: Services): void {
  const filling = fillingWith(services.headers);
  addKv(table, services.kv, filling);
  addWatch(table, services.watch);
  addLease(table, services.leases, filling);
  addAuth(table, services.auth, services.proposer, filling);
  addCluster(table, services.cluster);
  addMaintenance(table, services.maintenance);
  addConcurrency(table, services.locks, services.elections);
  addHealth(table, services.health);
}

/** An encoder that fills the header on the way: a promise less than where it is filled before. */
type Filling = <T extends { readonly header: rpc.ResponseHeader | undefined }>(
  encode: (message: T) => Uint8Array,
) => (message: T) => Uint8Array;

function fillingWith(headers: Headers): Filling {
  return (encode) => (message) => encode({ ...message, header: headers.filled(message.header) });
}

function addWatch(table: MethodTable, watch: WatchService): void {
  table.bidiStream("/etcdserverpb.Watch/Watch", rpc.decodeWatchRequest, rpc.encodeWatchResponse, (stream) =>
    watch.open(stream),
  );
}

function addKv(table: MethodTable, kv: Kv, filling: Filling): void {
  const path = (method: string): string => `/etcdserverpb.KV/${method}`;
  const encodeRange = filling(rpc.encodeRangeResponse);
  table.unary(
    path("Range"),
    rpc.decodeRangeRequest,
    (encoded: Uint8Array) => encoded,
    (request, call) => kv.range(request, call, encodeRange),
    ({ serializable }) => serializable,
  );
  table.unary(path("Put"), rpc.decodePutRequest, filling(rpc.encodePutResponse), (request, call) =>
    kv.put(request, call),
  );
  table.unary(
    path("DeleteRange"),
    rpc.decodeDeleteRangeRequest,
    filling(rpc.encodeDeleteRangeResponse),
    (request, call) => kv.deleteRange(request, call),
  );
  const encodeTxn = filling(rpc.encodeTxnResponse);
  table.unary(
    path("Txn"),
    (bytes) => kv.decodeTxn(bytes),
    (encoded: Uint8Array) => encoded,
    (request, call) => kv.txn(request, call, encodeTxn),
  );
  table.unary(
    path("Compact"),
    rpc.decodeCompactionRequest,
    filling(rpc.encodeCompactionResponse),
    (request, call) => kv.compact(request, call),
  );
}

function addLease(table: MethodTable, leases: Leases, filling: Filling): void {
  const path = (method: string): string => `/etcdserverpb.Lease/${method}`;
  table.unary(
    path("LeaseGrant"),
    rpc.decodeLeaseGrantRequest,
    filling(rpc.encodeLeaseGrantResponse),
    (request, call) => leases.grant(request, call),
  );
  table.unary(
    path("LeaseRevoke"),
    rpc.decodeLeaseRevokeRequest,
    filling(rpc.encodeLeaseRevokeResponse),
    (request, call) => leases.revoke(request, call),
  );
  table.unary(
    path("LeaseTimeToLive"),
    rpc.decodeLeaseTimeToLiveRequest,
    filling(rpc.encodeLeaseTimeToLiveResponse),
    (request, call) => leases.timeToLive(request, call),
  );
  table.unary(
    path("LeaseLeases"),
    rpc.decodeLeaseLeasesRequest,
    filling(rpc.encodeLeaseLeasesResponse),
    (_request, call) => leases.list(call),
  );
  table.bidiStream(
    path("LeaseKeepAlive"),
    rpc.decodeLeaseKeepAliveRequest,
    rpc.encodeLeaseKeepAliveResponse,
    (stream) => leases.keepAlive(stream),
  );
}

function addAuth(table: MethodTable, auth: Auth, proposer: Proposer, filling: Filling): void {
  const path = (method: string): string => `/etcdserverpb.Auth/${method}`;
  table.unary(
    path("Authenticate"),
    rpc.decodeAuthenticateRequest,
    filling(rpc.encodeAuthenticateResponse),
    (request) => auth.authenticate(request),
  );
  table.unary(
    path("AuthStatus"),
    rpc.decodeAuthStatusRequest,
    filling(rpc.encodeAuthStatusResponse),
    (_request, call) => auth.status(call),
  );
  table.unary(
    path("UserAdd"),
    rpc.decodeAuthUserAddRequest,
    filling(rpc.encodeAuthUserAddResponse),
    (request, call) => auth.addUser(request, call),
  );
  table.unary(
    path("UserChangePassword"),
    rpc.decodeAuthUserChangePasswordRequest,
    filling(rpc.encodeAuthUserChangePasswordResponse),
    (request, call) => auth.changePassword(request, call),
  );
  table.unary(
    path("AuthEnable"),
    rpc.decodeAuthEnableRequest,
    filling(rpc.encodeAuthEnableResponse),
    (request, call) => proposer.propose("authEnable", request, call),
  );
  table.unary(
    path("AuthDisable"),
    rpc.decodeAuthDisableRequest,
    filling(rpc.encodeAuthDisableResponse),
    (request, call) => proposer.propose("authDisable", request, call),
  );
  table.unary(
    path("UserGet"),
    rpc.decodeAuthUserGetRequest,
    filling(rpc.encodeAuthUserGetResponse),
    (request, call) => proposer.propose("authUserGet", request, call),
  );
  table.unary(
    path("UserList"),
    rpc.decodeAuthUserListRequest,
    filling(rpc.encodeAuthUserListResponse),
    (request, call) => proposer.propose("authUserList", request, call),
  );
  table.unary(
    path("UserDelete"),
    rpc.decodeAuthUserDeleteRequest,
    filling(rpc.encodeAuthUserDeleteResponse),
    (request, call) => proposer.propose("authUserDelete", request, call),
  );
  table.unary(
    path("UserGrantRole"),
    rpc.decodeAuthUserGrantRoleRequest,
    filling(rpc.encodeAuthUserGrantRoleResponse),
    (request, call) => proposer.propose("authUserGrantRole", request, call),
  );
  table.unary(
    path("UserRevokeRole"),
    rpc.decodeAuthUserRevokeRoleRequest,
    filling(rpc.encodeAuthUserRevokeRoleResponse),
    (request, call) => proposer.propose("authUserRevokeRole", request, call),
  );
  table.unary(
    path("RoleAdd"),
    rpc.decodeAuthRoleAddRequest,
    filling(rpc.encodeAuthRoleAddResponse),
    (request, call) => proposer.propose("authRoleAdd", request, call),
  );
  table.unary(
    path("RoleGet"),
    rpc.decodeAuthRoleGetRequest,
    filling(rpc.encodeAuthRoleGetResponse),
    (request, call) => proposer.propose("authRoleGet", request, call),
  );
  table.unary(
    path("RoleList"),
    rpc.decodeAuthRoleListRequest,
    filling(rpc.encodeAuthRoleListResponse),
    (request, call) => proposer.propose("authRoleList", request, call),
  );
  table.unary(
    path("RoleDelete"),
    rpc.decodeAuthRoleDeleteRequest,
    filling(rpc.encodeAuthRoleDeleteResponse),
    (request, call) => proposer.propose("authRoleDelete", request, call),
  );
  table.unary(
    path("RoleGrantPermission"),
    rpc.decodeAuthRoleGrantPermissionRequest,
    filling(rpc.encodeAuthRoleGrantPermissionResponse),
    (request, call) => proposer.propose("authRoleGrantPermission", request, call),
  );
  table.unary(
    path("RoleRevokePermission"),
    rpc.decodeAuthRoleRevokePermissionRequest,
    filling(rpc.encodeAuthRoleRevokePermissionResponse),
    (request, call) => proposer.propose("authRoleRevokePermission", request, call),
  );
}

function addCluster(table: MethodTable, cluster: Cluster): void {
  const path = (method: string): string => `/etcdserverpb.Cluster/${method}`;
  table.unary(path("MemberAdd"), rpc.decodeMemberAddRequest, rpc.encodeMemberAddResponse, (request, call) =>
    cluster.add(request, call),
  );
  table.unary(
    path("MemberRemove"),
    rpc.decodeMemberRemoveRequest,
    rpc.encodeMemberRemoveResponse,
    (request, call) => cluster.remove(request, call),
  );
  table.unary(
    path("MemberUpdate"),
    rpc.decodeMemberUpdateRequest,
    rpc.encodeMemberUpdateResponse,
    (request, call) => cluster.update(request, call),
  );
  table.unary(path("MemberList"), rpc.decodeMemberListRequest, rpc.encodeMemberListResponse, (request) =>
    cluster.list(request),
  );
  table.unary(
    path("MemberPromote"),
    rpc.decodeMemberPromoteRequest,
    rpc.encodeMemberPromoteResponse,
    (request, call) => cluster.promote(request, call),
  );
}

function addMaintenance(table: MethodTable, maintenance: Maintenance): void {
  const path = (method: string): string => `/etcdserverpb.Maintenance/${method}`;
  table.unary(path("Alarm"), rpc.decodeAlarmRequest, rpc.encodeAlarmResponse, (request, call) =>
    maintenance.alarm(request, call),
  );
  table.unary(
    path("Status"),
    rpc.decodeStatusRequest,
    rpc.encodeStatusResponse,
    () => maintenance.status(),
    () => true,
  );
  table.unary(
    path("Defragment"),
    rpc.decodeDefragmentRequest,
    rpc.encodeDefragmentResponse,
    (_request, call) => maintenance.defragment(call),
  );
  table.unary(path("Hash"), rpc.decodeHashRequest, rpc.encodeHashResponse, (_request, call) =>
    maintenance.hash(call),
  );
  table.unary(path("HashKV"), rpc.decodeHashKVRequest, rpc.encodeHashKVResponse, (request, call) =>
    maintenance.hashKv(request, call),
  );
  table.serverStream(
    path("Snapshot"),
    rpc.decodeSnapshotRequest,
    rpc.encodeSnapshotResponse,
    (_request, stream) => maintenance.snapshot(stream),
    true,
  );
  table.unary(
    path("MoveLeader"),
    rpc.decodeMoveLeaderRequest,
    rpc.encodeMoveLeaderResponse,
    (request, call) => maintenance.moveLeader(request, call),
  );
  table.unary(path("Downgrade"), rpc.decodeDowngradeRequest, rpc.encodeDowngradeResponse, (request, call) =>
    maintenance.downgrade(request, call),
  );
}

function addHealth(table: MethodTable, health: Health): void {
  const { decodeHealthCheckRequest: decode, encodeHealthCheckResponse: encode } = healthpb;
  table.unary("/grpc.health.v1.Health/Check", decode, encode, (request) => health.check(request));
  table.serverStream("/grpc.health.v1.Health/Watch", decode, encode, (request, stream) =>
    health.watch(request, stream),
  );
}

function addConcurrency(table: MethodTable, locks: Lock, elections: Election): void {
  table.unary("/v3lockpb.Lock/Lock", lock.decodeLockRequest, lock.encodeLockResponse, (request, call) =>
    locks.lock(request, call),
  );
  table.unary("/v3lockpb.Lock/Unlock", lock.decodeUnlockRequest, lock.encodeUnlockResponse, (request, call) =>
    locks.unlock(request, call),
  );
  const path = (method: string): string => `/v3electionpb.Election/${method}`;
  table.unary(
    path("Campaign"),
    election.decodeCampaignRequest,
    election.encodeCampaignResponse,
    (request, call) => elections.campaign(request, call),
  );
  table.unary(
    path("Proclaim"),
    election.decodeProclaimRequest,
    election.encodeProclaimResponse,
    (request, call) => elections.proclaim(request, call),
  );
  table.unary(path("Leader"), election.decodeLeaderRequest, election.encodeLeaderResponse, (request, call) =>
    elections.leader(request, call),
  );
  table.unary(path("Resign"), election.decodeResignRequest, election.encodeResignResponse, (request, call) =>
    elections.resign(request, call),
  );
  table.serverStream(
    path("Observe"),
    election.decodeLeaderRequest,
    election.encodeLeaderResponse,
    (request, stream) => elections.observe(request, stream),
  );
}
