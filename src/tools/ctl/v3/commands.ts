/** All commands for the v3 API. */
import { type Commands, from } from "../command.ts";
import { COMPLETION } from "../completion-group.ts";
import type { V3Session } from "./session.ts";

const alarm = async () => import("./commands/alarm.ts");
const auth = async () => import("./commands/auth.ts");
const check = async () => import("./commands/check.ts");
const endpoint = async () => import("./commands/endpoint.ts");
const lease = async () => import("./commands/lease.ts");
const member = async () => import("./commands/member.ts");
const role = async () => import("./commands/role.ts");
const user = async () => import("./commands/user.ts");

export const COMMANDS: Commands<V3Session> = {
  get: from(async () => import("./commands/get.ts"), "get", "print a key, or a range of keys"),
  put: from(async () => import("./commands/put.ts"), "put", "store a value under a key"),
  del: from(async () => import("./commands/del.ts"), "del", "delete a key, or a range of keys"),
  txn: from(
    async () => import("./commands/txn.ts"),
    "txn",
    "do several operations as one, if something is so",
  ),
  watch: from(async () => import("./commands/watch.ts"), "watch", "print changes of keys as they happen"),
  compaction: from(
    async () => import("./commands/compaction.ts"),
    "compaction",
    "forget what was before a revision",
  ),
  lease: {
    summary: "leases: keys that go when nobody renews them",
    commands: {
      grant: from(lease, "leaseGrant", "make a lease"),
      revoke: from(lease, "leaseRevoke", "end a lease, and delete its keys"),
      timetolive: from(lease, "leaseTimeToLive", "say how long a lease has left"),
      list: from(lease, "leaseList", "list all leases"),
      "keep-alive": from(lease, "leaseKeepAlive", "renew a lease, again and again"),
    },
  },
  lock: from(async () => import("./commands/lock.ts"), "lock", "hold a lock while a program runs"),
  elect: from(
    async () => import("./commands/elect.ts"),
    "elect",
    "stand for a leadership, or watch who has it",
  ),
  member: {
    summary: "members of the cluster",
    commands: {
      list: from(member, "memberList", "list the members"),
      add: from(member, "memberAdd", "announce a new member"),
      remove: from(member, "memberRemove", "take a member out for good"),
      update: from(member, "memberUpdate", "say where a member is reached now"),
      promote: from(member, "memberPromote", "give a learner its vote"),
    },
  },
  endpoint: {
    summary: "how single members are",
    commands: {
      health: from(endpoint, "endpointHealth", "say whether members can serve"),
      status: from(endpoint, "endpointStatus", "print version, size, leader and indexes of members"),
      hashkv: from(endpoint, "endpointHashKv", "print a hash of the keys and their history"),
    },
  },
  "move-leader": from(
    async () => import("./commands/move-leader.ts"),
    "moveLeader",
    "let another member lead",
  ),
  alarm: {
    summary: "what stops a cluster from taking writes",
    commands: {
      list: from(alarm, "alarmList", "list the alarms"),
      disarm: from(alarm, "alarmDisarm", "take all alarms back"),
    },
  },
  defrag: from(
    async () => import("./commands/defrag.ts"),
    "defrag",
    "give room in the database back to the disk",
  ),
  snapshot: {
    summary: "the database as a file",
    commands: {
      save: from(
        async () => import("./commands/snapshot-save.ts"),
        "snapshotSave",
        "save a member's database",
      ),
      status: from(
        async () => import("./commands/snapshot-status.ts"),
        "snapshotStatus",
        "say what is in a snapshot, and that it is not damaged",
      ),
      restore: from(
        async () => import("./commands/snapshot-restore.ts"),
        "snapshotRestore",
        "make a member of a new cluster from a snapshot",
      ),
      export: from(
        async () => import("./commands/snapshot-export.ts"),
        "snapshotExport",
        "write a stopped member's database for an etcd, or as a snapshot",
      ),
    },
  },
  wal: {
    summary: "the log of a member",
    commands: {
      dump: from(
        async () => import("./commands/wal-dump.ts"),
        "walDump",
        "print the log of a member, of quorate or of etcd",
      ),
    },
  },
  "make-mirror": from(
    async () => import("./commands/make-mirror.ts"),
    "makeMirror",
    "copy keys to another cluster",
  ),
  user: {
    summary: "who may log in",
    commands: {
      add: from(user, "userAdd", "make a user"),
      delete: from(user, "userDelete", "delete a user"),
      get: from(user, "userGet", "list the roles of a user"),
      list: from(user, "userList", "list the users"),
      passwd: from(user, "userPasswd", "give a user another password"),
      "grant-role": from(user, "userGrantRole", "give a user a role"),
      "revoke-role": from(user, "userRevokeRole", "take a role from a user"),
    },
  },
  role: {
    summary: "what users may do",
    commands: {
      add: from(role, "roleAdd", "make a role"),
      delete: from(role, "roleDelete", "delete a role"),
      get: from(role, "roleGet", "print what a role may do"),
      list: from(role, "roleList", "list the roles"),
      "grant-permission": from(role, "roleGrantPermission", "let a role read or write keys"),
      "revoke-permission": from(role, "roleRevokePermission", "take keys from a role"),
    },
  },
  auth: {
    summary: "whether users must log in",
    commands: {
      enable: from(auth, "authEnable", "let only users in"),
      disable: from(auth, "authDisable", "let everybody in"),
      status: from(auth, "authStatus", "say which of it is so"),
    },
  },
  check: {
    summary: "whether the cluster is fit for a load",
    commands: {
      perf: from(check, "checkPerf", "write for a minute, and judge how fast it was"),
      datascale: from(check, "checkDatascale", "write many keys, and say how much memory they take"),
    },
  },
  completion: COMPLETION,
  version: from(async () => import("../version.ts"), "versionOfV3", "print which etcdctl this stands for"),
};
