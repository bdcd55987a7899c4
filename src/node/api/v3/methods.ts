/** Maps each method of the v3 API to its handler. Source: etcd `api/etcdserverpb/rpc.proto`, `server/embed/serve.go`. */

import * as election from "#wire/proto/gen/election.ts";
import * as healthpb from "#wire/proto/gen/health.ts";
import * as lock from "#wire/proto/gen/lock.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import type { Message } from "#wire/proto/pieces.ts";
import type { V3Kind, V3Requests, V3Responses } from "#wire/proto/v3-requests.ts";
import type { Auth } from "./auth.ts";
import type { ClusterApi } from "./cluster.ts";
import type { Election } from "./concurrency/election.ts";
import type { Lock } from "./concurrency/lock.ts";
import type { Health } from "./health.ts";
import type { Kv } from "./kv.ts";
import type { Leases } from "./lease.ts";
import type { Maintenance } from "./maintenance.ts";
import type { MethodTable, ServerMethod } from "./method-table.ts";
import type { Proposer } from "./proposer.ts";
import type { RangeStreams } from "./range-streams.ts";
import type { ResponseHeaders } from "./response-headers.ts";
import type { WatchService } from "./watch/watch.ts";

export interface V3Services {
  readonly kv: Kv;
  readonly ranges: RangeStreams;
  readonly watch: WatchService;
  readonly leases: Leases;
  readonly auth: Auth;
  readonly proposer: Proposer;
  readonly cluster: ClusterApi;
  readonly maintenance: Maintenance;
  readonly locks: Lock;
  readonly elections: Election;
  readonly health: Health;
  readonly headers: ResponseHeaders;
}

interface HasHeader {
  readonly header: rpc.ResponseHeader | undefined;
}

type AuthKind = Extract<V3Kind, `auth${string}`>;

const alreadyEncoded = (message: Message): Message => message;

export function addServices(table: MethodTable, services: V3Services): void {
  const { kv, watch, leases, auth, proposer, cluster, maintenance, locks, elections, health, headers } =
    services;

  /** Completes the response header during encoding. Doing it in the handler would cost a promise per call. */
  const withHeader = <Q, R extends HasHeader>(method: ServerMethod<Q, R>): ServerMethod<Q, R> => ({
    ...method,
    encodeResponse: (response) =>
      method.encodeResponse({ ...response, header: headers.filled(response.header) }),
  });

  /** Adds a method whose request is proposed unchanged. */
  const proposed = <K extends AuthKind>(method: ServerMethod<V3Requests[K], V3Responses[K]>, kind: K): void =>
    table.unary(withHeader(method), (request, call) => proposer.propose(kind, request, call));

  table.unary(
    { ...rpc.KV.Range, encodeResponse: alreadyEncoded },
    (request, call) => kv.range(request, call),
    // A range reserves its memory after it has waited for the leader.
    { isForLearners: ({ serializable }) => serializable, estimate: () => 0 },
  );
  table.unary(
    { ...rpc.KV.Txn, decodeRequest: (bytes) => kv.decodeTxn(bytes), encodeResponse: alreadyEncoded },
    (request, call) => kv.txn(request, call),
    { estimate: (requestTxn) => kv.estimate({ requestTxn }) },
  );
  const { encodeResponse: encodePlainPut } = withHeader(rpc.KV.Put);
  const encodePut = (done: rpc.PutResponse | Message): Message =>
    "length" in done ? done : encodePlainPut(done);
  table.serverStream(rpc.KV.RangeStream, (request, stream) => void services.ranges.serve(request, stream));
  table.unary({ ...rpc.KV.Put, encodeResponse: encodePut }, (request, call) => kv.put(request, call), {
    estimate: (requestPut) => (requestPut.prevKv || requestPut.ignoreValue ? kv.estimate({ requestPut }) : 0),
  });
  table.unary(
    { ...rpc.KV.DeleteRange, encodeResponse: alreadyEncoded },
    (request, call) => kv.deleteRange(request, call),
    { estimate: (requestDeleteRange) => kv.estimate({ requestDeleteRange }) },
  );
  table.unary(withHeader(rpc.KV.Compact), (request, call) => kv.compact(request, call));

  table.bidiStream(rpc.Watch.Watch, (stream) => watch.open(stream));

  table.unary(withHeader(rpc.Lease.LeaseGrant), (request, call) => leases.grant(request, call));
  table.unary(withHeader(rpc.Lease.LeaseRevoke), (request, call) => leases.revoke(request, call));
  table.unary(
    { ...rpc.Lease.LeaseTimeToLive, encodeResponse: alreadyEncoded },
    (request, call) => leases.timeToLive(request, call),
    {
      estimate: ({ id, keys }) => (keys ? leases.keyBytes(id) : 0),
    },
  );
  table.unary(
    { ...rpc.Lease.LeaseLeases, encodeResponse: alreadyEncoded },
    (_request, call) => leases.list(call),
    {
      estimate: () => leases.listBytes(),
    },
  );
  table.bidiStream(rpc.Lease.LeaseKeepAlive, (stream) => leases.keepAlive(stream));

  table.unary(withHeader(rpc.Auth.Authenticate), (request, call) => auth.authenticate(request, call));
  table.unary(withHeader(rpc.Auth.AuthStatus), (_request, call) => auth.status(call));
  table.unary(withHeader(rpc.Auth.UserAdd), (request, call) => auth.addUser(request, call));
  table.unary(withHeader(rpc.Auth.UserChangePassword), (request, call) => auth.changePassword(request, call));
  table.unary(withHeader(rpc.Auth.RoleGet), (request, call) => auth.getRole(request, call));
  proposed(rpc.Auth.AuthEnable, "authEnable");
  proposed(rpc.Auth.AuthDisable, "authDisable");
  proposed(rpc.Auth.UserGet, "authUserGet");
  proposed(rpc.Auth.UserList, "authUserList");
  proposed(rpc.Auth.UserDelete, "authUserDelete");
  proposed(rpc.Auth.UserGrantRole, "authUserGrantRole");
  proposed(rpc.Auth.UserRevokeRole, "authUserRevokeRole");
  proposed(rpc.Auth.RoleAdd, "authRoleAdd");
  proposed(rpc.Auth.RoleList, "authRoleList");
  proposed(rpc.Auth.RoleDelete, "authRoleDelete");
  proposed(rpc.Auth.RoleGrantPermission, "authRoleGrantPermission");
  proposed(rpc.Auth.RoleRevokePermission, "authRoleRevokePermission");

  table.unary(rpc.Cluster.MemberAdd, (request, call) => cluster.add(request, call));
  table.unary(rpc.Cluster.MemberRemove, (request, call) => cluster.remove(request, call));
  table.unary(rpc.Cluster.MemberUpdate, (request, call) => cluster.update(request, call));
  table.unary(rpc.Cluster.MemberList, (request, call) => cluster.list(request, call));
  table.unary(rpc.Cluster.MemberPromote, (request, call) => cluster.promote(request, call));

  table.unary(rpc.Maintenance.Alarm, (request, call) => maintenance.alarm(request, call));
  table.unary(rpc.Maintenance.Status, (_request, call) => maintenance.status(call), {
    isForLearners: () => true,
  });
  table.unary(rpc.Maintenance.Defragment, (_request, call) => maintenance.defragment(call));
  table.unary(rpc.Maintenance.Hash, (_request, call) => maintenance.hash(call));
  table.unary(rpc.Maintenance.HashKV, (request, call) => maintenance.hashKv(request, call));
  table.serverStream(rpc.Maintenance.Snapshot, (_request, stream) => maintenance.snapshot(stream), true);
  table.unary(rpc.Maintenance.MoveLeader, (request, call) => maintenance.moveLeader(request, call));
  table.unary(rpc.Maintenance.Downgrade, (request, call) => maintenance.downgrade(request, call));

  table.unary(lock.Lock.Lock, (request, call) => locks.lock(request, call));
  table.unary(lock.Lock.Unlock, (request, call) => locks.unlock(request, call));
  table.unary(election.Election.Campaign, (request, call) => elections.campaign(request, call));
  table.unary(election.Election.Proclaim, (request, call) => elections.proclaim(request, call));
  table.unary(election.Election.Leader, (request, call) => elections.leader(request, call));
  table.unary(election.Election.Resign, (request, call) => elections.resign(request, call));
  table.serverStream(election.Election.Observe, (request, stream) => elections.observe(request, stream));

  table.unary(healthpb.Health.Check, (request) => health.check(request));
  table.serverStream(healthpb.Health.Watch, (request, stream) => health.watch(request, stream));
}
