/** All commands for the v2 API. */
import { type Commands, from } from "../command.ts";
import { COMPLETION } from "../completion-group.ts";
import type { V2Session } from "./session.ts";

const auth = async () => import("./commands/auth.ts");
const clusterHealth = async () => import("./commands/cluster-health.ts");
const member = async () => import("./commands/member.ts");
const read = async () => import("./commands/read.ts");
const rm = async () => import("./commands/rm.ts");
const role = async () => import("./commands/role.ts");
const user = async () => import("./commands/user.ts");
const watch = async () => import("./commands/watch.ts");
const write = async () => import("./commands/write.ts");

export const COMMANDS: Commands<V2Session> = {
  get: from(read, "get", "print the value of a key"),
  ls: from(read, "ls", "list a directory"),
  set: from(write, "set", "set the value of a key"),
  mk: from(write, "mk", "create a key that does not exist yet"),
  update: from(write, "update", "update an existing key"),
  rm: from(rm, "rm", "remove a key or directory"),
  setdir: from(write, "setdir", "create a directory, or update its TTL"),
  mkdir: from(write, "mkdir", "create a directory that does not exist yet"),
  updatedir: from(write, "updatedir", "update the TTL of a directory"),
  rmdir: from(rm, "rmdir", "remove a key or an empty directory"),
  watch: from(watch, "watch", "watch a key for changes"),
  "exec-watch": from(watch, "execWatch", "run a command whenever a key changes"),
  member: {
    summary: "manage cluster members",
    commands: {
      list: from(member, "memberList", "list the members and show the leader"),
      add: from(member, "memberAdd", "add a member"),
      remove: from(member, "memberRemove", "remove a member"),
      update: from(member, "memberUpdate", "change a member's peer URLs"),
    },
  },
  "cluster-health": from(clusterHealth, "clusterHealth", "check the health of all members"),
  backup: from(async () => import("./commands/backup.ts"), "backup", "back up a member's data directory"),
  auth: {
    summary: "manage authentication",
    commands: {
      enable: from(auth, "authEnable", "enable authentication"),
      disable: from(auth, "authDisable", "disable authentication"),
    },
  },
  user: {
    summary: "manage users",
    commands: {
      add: from(user, "userAdd", "create a user"),
      get: from(user, "userGet", "print the roles of a user"),
      list: from(user, "userList", "list the users"),
      remove: from(user, "userRemove", "delete a user"),
      grant: from(user, "userGrant", "grant roles to a user"),
      revoke: from(user, "userRevoke", "revoke roles from a user"),
      passwd: from(user, "userPasswd", "change a user's password"),
    },
  },
  role: {
    summary: "manage roles and permissions",
    commands: {
      add: from(role, "roleAdd", "create a role"),
      get: from(role, "roleGet", "show a role's permissions"),
      list: from(role, "roleList", "list the roles"),
      remove: from(role, "roleRemove", "delete a role"),
      grant: from(role, "roleGrant", "grant a permission to a role"),
      revoke: from(role, "roleRevoke", "revoke a permission from a role"),
    },
  },
  completion: COMPLETION,
  version: from(async () => import("../version.ts"), "versionOfV2", "print the compatible etcdctl version"),
};
