/** Short names for the methods that tests call. */

import * as election from "#etcd-api/proto/gen/election_pb.ts";
import * as lock from "#etcd-api/proto/gen/lock_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";

export const RANGE = rpc.KV.method.range;
export const PUT = rpc.KV.method.put;
export const DELETE = rpc.KV.method.deleteRange;
export const TXN = rpc.KV.method.txn;
export const COMPACT = rpc.KV.method.compact;
export const GRANT = rpc.Lease.method.leaseGrant;
export const REVOKE = rpc.Lease.method.leaseRevoke;
export const TIME_TO_LIVE = rpc.Lease.method.leaseTimeToLive;
export const LEASES = rpc.Lease.method.leaseLeases;
export const AUTH_ENABLE = rpc.Auth.method.authEnable;
export const AUTH_STATUS = rpc.Auth.method.authStatus;
export const AUTHENTICATE = rpc.Auth.method.authenticate;
export const USER_ADD = rpc.Auth.method.userAdd;
export const USER_GET = rpc.Auth.method.userGet;
export const CHANGE_PASSWORD = rpc.Auth.method.userChangePassword;
export const GRANT_ROLE = rpc.Auth.method.userGrantRole;
export const ROLE_ADD = rpc.Auth.method.roleAdd;
export const GRANT_PERMISSION = rpc.Auth.method.roleGrantPermission;
export const MEMBER_ADD = rpc.Cluster.method.memberAdd;
export const MEMBER_REMOVE = rpc.Cluster.method.memberRemove;
export const MEMBER_UPDATE = rpc.Cluster.method.memberUpdate;
export const MEMBER_LIST = rpc.Cluster.method.memberList;
export const MEMBER_PROMOTE = rpc.Cluster.method.memberPromote;
export const ALARM = rpc.Maintenance.method.alarm;
export const STATUS = rpc.Maintenance.method.status;
export const DEFRAGMENT = rpc.Maintenance.method.defragment;
export const HASH = rpc.Maintenance.method.hash;
export const HASH_KV = rpc.Maintenance.method.hashKV;
export const MOVE_LEADER = rpc.Maintenance.method.moveLeader;
export const DOWNGRADE = rpc.Maintenance.method.downgrade;
export const LOCK = lock.Lock.method.lock;
export const UNLOCK = lock.Lock.method.unlock;
export const CAMPAIGN = election.Election.method.campaign;
export const PROCLAIM = election.Election.method.proclaim;
export const LEADER = election.Election.method.leader;
export const RESIGN = election.Election.method.resign;

export const WATCH = getMethodPath(rpc.Watch.method.watch);
export const KEEP_ALIVE = getMethodPath(rpc.Lease.method.leaseKeepAlive);
export const SNAPSHOT = getMethodPath(rpc.Maintenance.method.snapshot);
export const OBSERVE = getMethodPath(election.Election.method.observe);
