/** All commands of `quorate ctl`. */
import { type Commands, from } from "./command.ts";

const alarm = () => import("./commands/alarm.ts");
const auth = () => import("./commands/auth.ts");
const completion = () => import("./commands/completion.ts");
const downgrade = () => import("./commands/downgrade.ts");
const endpoint = () => import("./commands/endpoint.ts");
const lease = () => import("./commands/lease.ts");
const member = () => import("./commands/member.ts");
const role = () => import("./commands/role.ts");
const user = () => import("./commands/user.ts");

export const COMMANDS: Commands = {
  get: from(() => import("./commands/get.ts"), "get", "print a key, or a range of keys"),
  put: from(() => import("./commands/put.ts"), "put", "set the value of a key"),
  del: from(() => import("./commands/del.ts"), "del", "delete a key, or a range of keys"),
  txn: from(() => import("./commands/txn.ts"), "txn", "run a conditional transaction"),
  watch: from(() => import("./commands/watch.ts"), "watch", "watch keys for changes"),
  compaction: from(
    () => import("./commands/compaction.ts"),
    "compaction",
    "discard the history before a revision",
  ),
  lease: {
    summary: "manage leases",
    commands: {
      grant: from(lease, "leaseGrant", "create a lease"),
      revoke: from(lease, "leaseRevoke", "revoke a lease"),
      timetolive: from(lease, "leaseTimeToLive", "show a lease's remaining time"),
      list: from(lease, "leaseList", "list all leases"),
      "keep-alive": from(lease, "leaseKeepAlive", "keep renewing a lease"),
    },
  },
  lock: from(() => import("./commands/lock.ts"), "lock", "hold a lock while a program runs"),
  elect: from(() => import("./commands/elect.ts"), "elect", "campaign in an election, or observe it"),
  member: {
    summary: "manage cluster members",
    commands: {
      list: from(member, "memberList", "list the members"),
      add: from(member, "memberAdd", "add a member"),
      remove: from(member, "memberRemove", "remove a member"),
      update: from(member, "memberUpdate", "change a member's peer URLs"),
      promote: from(member, "memberPromote", "promote a learner to a voting member"),
    },
  },
  endpoint: {
    summary: "inspect individual members",
    commands: {
      health: from(endpoint, "endpointHealth", "check the health of each endpoint"),
      status: from(endpoint, "endpointStatus", "show the status of each endpoint"),
      hashkv: from(endpoint, "endpointHashKv", "print a hash of the keys and their history"),
    },
  },
  "move-leader": from(
    () => import("./commands/move-leader.ts"),
    "moveLeader",
    "transfer leadership to another member",
  ),
  alarm: {
    summary: "manage alarms",
    commands: {
      list: from(alarm, "alarmList", "list the alarms"),
      disarm: from(alarm, "alarmDisarm", "disarm all alarms"),
    },
  },
  defrag: from(
    () => import("./commands/defrag.ts"),
    "defrag",
    "release unused database space to the file system",
  ),
  downgrade: {
    summary: "lower the cluster version",
    commands: {
      validate: from(downgrade, "downgradeValidate", "check that the cluster can be downgraded"),
      enable: from(downgrade, "downgradeEnable", "start a downgrade"),
      cancel: from(downgrade, "downgradeCancel", "cancel a downgrade"),
    },
  },
  snapshot: {
    summary: "back up and restore the database",
    commands: {
      save: from(
        () => import("./commands/snapshot-save.ts"),
        "snapshotSave",
        "save a snapshot of a member's database",
      ),
      status: from(
        () => import("./commands/snapshot-status.ts"),
        "snapshotStatus",
        "check a snapshot and print its statistics",
      ),
      restore: from(
        () => import("./commands/snapshot-restore.ts"),
        "snapshotRestore",
        "create a data directory for a new cluster from a snapshot",
      ),
      export: from(
        () => import("./commands/snapshot-export.ts"),
        "snapshotExport",
        "export a stopped member's database in etcd's format",
      ),
    },
  },
  backup: from(
    () => import("./commands/backup.ts"),
    "backup",
    "copy a stopped member's v2 and v3 keys for a new cluster",
  ),
  wal: {
    summary: "inspect the write-ahead log",
    commands: {
      dump: from(
        () => import("./commands/wal-dump.ts"),
        "walDump",
        "print the write-ahead log of a quorate or etcd member",
      ),
    },
  },
  user: {
    summary: "manage users",
    commands: {
      add: from(user, "userAdd", "create a user"),
      delete: from(user, "userDelete", "delete a user"),
      get: from(user, "userGet", "list the roles of a user"),
      list: from(user, "userList", "list the users"),
      passwd: from(user, "userPasswd", "change a user's password"),
      "grant-role": from(user, "userGrantRole", "grant a role to a user"),
      "revoke-role": from(user, "userRevokeRole", "revoke a role from a user"),
    },
  },
  role: {
    summary: "manage roles and permissions",
    commands: {
      add: from(role, "roleAdd", "create a role"),
      delete: from(role, "roleDelete", "delete a role"),
      get: from(role, "roleGet", "show a role's permissions"),
      list: from(role, "roleList", "list the roles"),
      "grant-permission": from(role, "roleGrantPermission", "grant a permission to a role"),
      "revoke-permission": from(role, "roleRevokePermission", "revoke a permission from a role"),
    },
  },
  auth: {
    summary: "manage authentication",
    commands: {
      enable: from(auth, "authEnable", "enable authentication"),
      disable: from(auth, "authDisable", "disable authentication"),
      status: from(auth, "authStatus", "show whether authentication is enabled"),
    },
  },
  completion: {
    summary: "print a shell completion script",
    commands: {
      bash: from(completion, "completionBash", "print the completion script for bash"),
      zsh: from(completion, "completionZsh", "print the completion script for zsh"),
      fish: from(completion, "completionFish", "print the completion script for fish"),
      powershell: from(completion, "completionPowershell", "print the completion script for PowerShell"),
    },
  },
  version: from(() => import("./commands/version.ts"), "version", "print the compatible etcdctl version"),
};
