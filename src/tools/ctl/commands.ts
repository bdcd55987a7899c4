/** All commands of `quorate ctl`. */
import { type CommandGroup, type Commands, from } from "./command.ts";

const alarm = () => import("./commands/alarm.ts");
const auth = () => import("./commands/auth.ts");
const downgrade = () => import("./commands/downgrade.ts");
const endpoint = () => import("./commands/endpoint.ts");
const lease = () => import("./commands/lease.ts");
const member = () => import("./commands/member.ts");
const role = () => import("./commands/role.ts");
const user = () => import("./commands/user.ts");

export const COMMANDS: Commands = {
  get: from(
    () => import("./commands/get.ts"),
    "get",
    "print a key, or a range of keys",
    "app/colour",
    "--prefix app/ --keys-only",
  ),
  put: from(
    () => import("./commands/put.ts"),
    "put",
    "set the value of a key",
    "app/colour blue",
    "--lease 694d77aa9e38260f app/owner infra1",
  ),
  del: from(
    () => import("./commands/del.ts"),
    "del",
    "delete a key, or a range of keys",
    "app/colour",
    "--prefix app/",
  ),
  txn: from(() => import("./commands/txn.ts"), "txn", "run a conditional transaction", "--interactive"),
  watch: from(() => import("./commands/watch.ts"), "watch", "watch keys for changes", "--prefix app/"),
  compaction: from(
    () => import("./commands/compaction.ts"),
    "compaction",
    "discard the history before a revision",
    "1200",
  ),
  lease: {
    summary: "manage leases",
    commands: {
      grant: from(lease, "leaseGrant", "create a lease", "60"),
      revoke: from(lease, "leaseRevoke", "revoke a lease", "694d77aa9e38260f"),
      timetolive: from(lease, "leaseTimeToLive", "show a lease's remaining time", "694d77aa9e38260f --keys"),
      list: from(lease, "leaseList", "list all leases"),
      "keep-alive": from(lease, "leaseKeepAlive", "keep renewing a lease", "694d77aa9e38260f"),
    },
  },
  lock: from(
    () => import("./commands/lock.ts"),
    "lock",
    "hold a lock while a program runs",
    "migration ./migrate.sh",
  ),
  elect: from(
    () => import("./commands/elect.ts"),
    "elect",
    "campaign in an election, or observe it",
    "scheduler infra1",
    "--listen scheduler",
  ),
  member: {
    summary: "manage cluster members",
    commands: {
      list: from(member, "memberList", "list the members", "-w table"),
      add: from(member, "memberAdd", "add a member", "infra4 --learner --peer-urls http://10.0.1.14:2380"),
      remove: from(member, "memberRemove", "remove a member", "8e9e05c52164694d"),
      update: from(
        member,
        "memberUpdate",
        "change a member's peer URLs",
        "8e9e05c52164694d --peer-urls http://10.0.1.21:2380",
      ),
      promote: from(member, "memberPromote", "promote a learner to a voting member", "8e9e05c52164694d"),
    },
  },
  endpoint: {
    summary: "inspect individual members",
    commands: {
      health: from(endpoint, "endpointHealth", "check the health of each endpoint", "--cluster"),
      status: from(endpoint, "endpointStatus", "show the status of each endpoint", "--cluster -w table"),
      hashkv: from(endpoint, "endpointHashKv", "print a hash of the keys and their history", "--cluster"),
    },
  },
  "move-leader": from(
    () => import("./commands/move-leader.ts"),
    "moveLeader",
    "transfer leadership to another member",
    "8e9e05c52164694d",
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
    "--cluster",
  ),
  downgrade: {
    summary: "lower the cluster version",
    commands: {
      validate: from(downgrade, "downgradeValidate", "check that the cluster can be downgraded", "3.5"),
      enable: from(downgrade, "downgradeEnable", "start a downgrade", "3.5"),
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
        "backup.db",
      ),
      status: from(
        () => import("./commands/snapshot-status.ts"),
        "snapshotStatus",
        "check a snapshot and print its statistics",
        "backup.db",
      ),
      restore: from(
        () => import("./commands/snapshot-restore.ts"),
        "snapshotRestore",
        "create a data directory for a new cluster from a snapshot",
        "backup.db --data-dir default.etcd",
      ),
      export: from(
        () => import("./commands/snapshot-export.ts"),
        "snapshotExport",
        "export a stopped member's database in etcd's format",
        "--data-dir infra1.etcd backup.db",
      ),
    },
  },
  backup: from(
    () => import("./commands/backup.ts"),
    "backup",
    "copy a stopped member's v2 and v3 keys for a new cluster",
    "--with-v3 --data-dir infra1.etcd --backup-dir copy.etcd",
  ),
  wal: {
    summary: "inspect the write-ahead log",
    commands: {
      dump: from(
        () => import("./commands/wal-dump.ts"),
        "walDump",
        "print the write-ahead log of a quorate or etcd member",
        "infra1.etcd",
      ),
    },
  },
  user: {
    summary: "manage users",
    commands: {
      add: from(user, "userAdd", "create a user", "alice"),
      delete: from(user, "userDelete", "delete a user", "alice"),
      get: from(user, "userGet", "list the roles of a user", "alice"),
      list: from(user, "userList", "list the users"),
      passwd: from(user, "userPasswd", "change a user's password", "alice"),
      "grant-role": from(user, "userGrantRole", "grant a role to a user", "alice app"),
      "revoke-role": from(user, "userRevokeRole", "revoke a role from a user", "alice app"),
    },
  },
  role: {
    summary: "manage roles and permissions",
    commands: {
      add: from(role, "roleAdd", "create a role", "app"),
      delete: from(role, "roleDelete", "delete a role", "app"),
      get: from(role, "roleGet", "show a role's permissions", "app"),
      list: from(role, "roleList", "list the roles"),
      "grant-permission": from(
        role,
        "roleGrantPermission",
        "grant a permission to a role",
        "app readwrite app/ --prefix",
      ),
      "revoke-permission": from(
        role,
        "roleRevokePermission",
        "revoke a permission from a role",
        "app app/ --prefix",
      ),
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
  version: from(() => import("./commands/version.ts"), "version", "print the compatible etcdctl version"),
};

export const ROOT: CommandGroup = {
  summary: "manage keys and clusters with etcdctl's commands",
  commands: COMMANDS,
  examples: ["put app/colour blue", "get --prefix app/", "--endpoints 10.0.1.11:2379 member list -w table"],
};
