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
  set: from(write, "set", "store a value under a key"),
  mk: from(write, "mk", "store a value under a key that is not there yet"),
  update: from(write, "update", "store a value under a key that is there"),
  rm: from(rm, "rm", "remove a key, or a directory"),
  setdir: from(write, "setdir", "make a directory, or give it a new time to live"),
  mkdir: from(write, "mkdir", "make a directory that is not there yet"),
  updatedir: from(write, "updatedir", "give a directory a new time to live"),
  rmdir: from(rm, "rmdir", "remove a key, or an empty directory"),
  watch: from(watch, "watch", "print the next change of a key, or all of them"),
  "exec-watch": from(watch, "execWatch", "run a program for each change of a key"),
  member: {
    summary: "members of the cluster",
    commands: {
      list: from(member, "memberList", "list the members, and who leads"),
      add: from(member, "memberAdd", "let a new member in"),
      remove: from(member, "memberRemove", "take a member out"),
      update: from(member, "memberUpdate", "say where a member is reached now"),
    },
  },
  "cluster-health": from(clusterHealth, "clusterHealth", "ask all members whether they are well"),
  backup: from(
    async () => import("./commands/backup.ts"),
    "backup",
    "copy the data of a member, for a new cluster",
  ),
  auth: {
    summary: "whether users must log in",
    commands: {
      enable: from(auth, "authEnable", "let nobody in without a name and a password"),
      disable: from(auth, "authDisable", "let everybody in"),
    },
  },
  user: {
    summary: "who may log in",
    commands: {
      add: from(user, "userAdd", "make a user"),
      get: from(user, "userGet", "print the roles of a user"),
      list: from(user, "userList", "list the users"),
      remove: from(user, "userRemove", "delete a user"),
      grant: from(user, "userGrant", "give a user roles"),
      revoke: from(user, "userRevoke", "take roles from a user"),
      passwd: from(user, "userPasswd", "change a user's password"),
    },
  },
  role: {
    summary: "what users may do",
    commands: {
      add: from(role, "roleAdd", "make a role"),
      get: from(role, "roleGet", "print what a role may do"),
      list: from(role, "roleList", "list the roles"),
      remove: from(role, "roleRemove", "delete a role"),
      grant: from(role, "roleGrant", "let a role read or write keys"),
      revoke: from(role, "roleRevoke", "take that back"),
    },
  },
  completion: COMPLETION,
  version: from(async () => import("../version.ts"), "versionOfV2", "print which etcdctl this stands for"),
};
