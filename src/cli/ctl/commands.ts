/** All commands of `quorate ctl`. */
import { type CommandGroup, type Commands, lazyCommand } from "./command.ts";

const alarm = () => import("./commands/alarm.ts");
const auth = () => import("./commands/auth.ts");
const downgrade = () => import("./commands/downgrade.ts");
const endpoint = () => import("./commands/endpoint.ts");
const lease = () => import("./commands/lease.ts");
const member = () => import("./commands/member.ts");
const role = () => import("./commands/role.ts");
const user = () => import("./commands/user.ts");

export const CTL_COMMANDS: Commands = {
  get: lazyCommand(
    () => import("./commands/get.ts"),
    "get",
    "print a key, or a range of keys",
    "app/colour",
    "--prefix app/ --keys-only",
  ),
  put: lazyCommand(
    () => import("./commands/put.ts"),
    "put",
    "set the value of a key",
    "app/colour blue",
    "--lease 694d77aa9e38260f app/owner infra1",
  ),
  del: lazyCommand(
    () => import("./commands/del.ts"),
    "del",
    "delete a key, or a range of keys",
    "app/colour",
    "--prefix app/",
  ),
  txn: lazyCommand(
    () => import("./commands/txn.ts"),
    "txn",
    "run a conditional transaction",
    "--interactive",
  ),
  watch: lazyCommand(() => import("./commands/watch.ts"), "watch", "watch keys for changes", "--prefix app/"),
  compaction: lazyCommand(
    () => import("./commands/compaction.ts"),
    "compaction",
    "discard the history before a revision",
    "1200",
  ),
  lease: {
    summary: "manage leases",
    commands: {
      grant: lazyCommand(lease, "leaseGrant", "create a lease", "60"),
      revoke: lazyCommand(lease, "leaseRevoke", "revoke a lease", "694d77aa9e38260f"),
      timetolive: lazyCommand(
        lease,
        "leaseTimeToLive",
        "show a lease's remaining time",
        "694d77aa9e38260f --keys",
      ),
      list: lazyCommand(lease, "leaseList", "list all leases"),
      "keep-alive": lazyCommand(lease, "leaseKeepAlive", "keep renewing a lease", "694d77aa9e38260f"),
    },
  },
  lock: lazyCommand(
    () => import("./commands/lock.ts"),
    "lock",
    "hold a lock while a program runs",
    "migration ./migrate.sh",
  ),
  elect: lazyCommand(
    () => import("./commands/elect.ts"),
    "elect",
    "campaign in an election, or observe it",
    "scheduler infra1",
    "--listen scheduler",
  ),
  member: {
    summary: "manage cluster members",
    commands: {
      list: lazyCommand(member, "memberList", "list the members", "-w table"),
      add: lazyCommand(
        member,
        "memberAdd",
        "add a member",
        "infra4 --learner --peer-urls http://10.0.1.14:2380",
      ),
      remove: lazyCommand(member, "memberRemove", "remove a member", "8e9e05c52164694d"),
      update: lazyCommand(
        member,
        "memberUpdate",
        "change a member's peer URLs",
        "8e9e05c52164694d --peer-urls http://10.0.1.21:2380",
      ),
      promote: lazyCommand(
        member,
        "memberPromote",
        "promote a learner to a voting member",
        "8e9e05c52164694d",
      ),
    },
  },
  endpoint: {
    summary: "inspect individual members",
    commands: {
      health: lazyCommand(endpoint, "endpointHealth", "check the health of each endpoint", "--cluster"),
      status: lazyCommand(
        endpoint,
        "endpointStatus",
        "show the status of each endpoint",
        "--cluster -w table",
      ),
      hashkv: lazyCommand(
        endpoint,
        "endpointHashKv",
        "print a hash of the keys and their history",
        "--cluster",
      ),
    },
  },
  "cluster-health": lazyCommand(
    endpoint,
    "clusterHealth",
    "check the health of every member, like etcdctl 2",
  ),
  "move-leader": lazyCommand(
    () => import("./commands/move-leader.ts"),
    "moveLeader",
    "transfer leadership to another member",
    "8e9e05c52164694d",
  ),
  alarm: {
    summary: "manage alarms",
    commands: {
      list: lazyCommand(alarm, "alarmList", "list the alarms"),
      disarm: lazyCommand(alarm, "alarmDisarm", "disarm all alarms"),
    },
  },
  defrag: lazyCommand(
    () => import("./commands/defrag.ts"),
    "defrag",
    "release unused database space to the file system",
    "--cluster",
  ),
  downgrade: {
    summary: "lower the cluster version",
    commands: {
      validate: lazyCommand(
        downgrade,
        "downgradeValidate",
        "check that the cluster can be downgraded",
        "3.5",
      ),
      enable: lazyCommand(downgrade, "downgradeEnable", "start a downgrade", "3.5"),
      cancel: lazyCommand(downgrade, "downgradeCancel", "cancel a downgrade"),
    },
  },
  snapshot: {
    summary: "back up and restore the database",
    commands: {
      save: lazyCommand(
        () => import("./commands/snapshot-save.ts"),
        "snapshotSave",
        "save a snapshot of a member's database",
        "backup.db",
      ),
      status: lazyCommand(
        () => import("./commands/snapshot-status.ts"),
        "snapshotStatus",
        "check a snapshot and print its statistics",
        "backup.db",
      ),
      restore: lazyCommand(
        () => import("./commands/snapshot-restore.ts"),
        "snapshotRestore",
        "create a data directory for a new cluster from a snapshot",
        "backup.db --data-dir default.etcd",
      ),
      export: lazyCommand(
        () => import("./commands/snapshot-export.ts"),
        "snapshotExport",
        "export a stopped member's database in etcd's format",
        "--data-dir infra1.etcd backup.db",
      ),
    },
  },
  backup: lazyCommand(
    () => import("./commands/backup.ts"),
    "backup",
    "copy a member's v2 and v3 keys for a new cluster",
    "--data-dir infra1.etcd --backup-dir copy.etcd",
  ),
  wal: {
    summary: "inspect the write-ahead log",
    commands: {
      dump: lazyCommand(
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
      add: lazyCommand(user, "userAdd", "create a user", "alice"),
      delete: lazyCommand(user, "userDelete", "delete a user", "alice"),
      get: lazyCommand(user, "userGet", "list the roles of a user", "alice"),
      list: lazyCommand(user, "userList", "list the users"),
      passwd: lazyCommand(user, "userPasswd", "change a user's password", "alice"),
      "grant-role": lazyCommand(user, "userGrantRole", "grant a role to a user", "alice app"),
      "revoke-role": lazyCommand(user, "userRevokeRole", "revoke a role from a user", "alice app"),
    },
  },
  role: {
    summary: "manage roles and permissions",
    commands: {
      add: lazyCommand(role, "roleAdd", "create a role", "app"),
      delete: lazyCommand(role, "roleDelete", "delete a role", "app"),
      get: lazyCommand(role, "roleGet", "show a role's permissions", "app"),
      list: lazyCommand(role, "roleList", "list the roles"),
      "grant-permission": lazyCommand(
        role,
        "roleGrantPermission",
        "grant a permission to a role",
        "app readwrite app/ --prefix",
      ),
      "revoke-permission": lazyCommand(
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
      enable: lazyCommand(auth, "authEnable", "enable authentication"),
      disable: lazyCommand(auth, "authDisable", "disable authentication"),
      status: lazyCommand(auth, "authStatus", "show whether authentication is enabled"),
    },
  },
  version: lazyCommand(
    () => import("./commands/version.ts"),
    "version",
    "print the compatible etcdctl version",
  ),
};

export const CTL_ROOT: CommandGroup = {
  summary: "manage keys and clusters with etcdctl's commands",
  commands: CTL_COMMANDS,
  examples: ["put app/colour blue", "get --prefix app/", "--endpoints 10.0.1.11:2379 member list -w table"],
};
