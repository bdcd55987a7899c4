/** `user …`: manages users. Source: etcd `etcdctl/ctlv3/command/user_command.go`. */

import { boolean, text } from "../../../../lib/flags/flags.ts";
import {
  Auth,
  newAuthUserAddRequest,
  newAuthUserChangePasswordRequest,
} from "../../../../wire/proto/gen/rpc.ts";
import { type Command, command } from "../../command.ts";
import { only, refuse } from "../../exit.ts";
import { askSecret, nextLine } from "../../input.ts";
import { write } from "../../output.ts";
import { FOREVER, type Session } from "../session.ts";

const INTERACTIVE = boolean(
  "ask for the password on the terminal; =false reads it from standard input",
  true,
);

export const userAdd: Command<Session> = command({
  usage: "add <user name or user:password> [options]",
  flags: {
    interactive: INTERACTIVE,
    "new-user-password": text("the password"),
    "no-password": boolean("the user logs in by certificate alone"),
  },
  async run(session, args, { interactive, newUserPassword, noPassword }) {
    const name = only(args, "user add command requires user name as its argument");
    const colon = name.indexOf(":");
    let [user, password] = [name, ""];
    if (!noPassword && newUserPassword !== "") password = newUserPassword;
    else if (!noPassword && colon === -1) password = await passwordOf(name, interactive);
    else if (!noPassword) {
      [user, password] = [name.slice(0, colon), name.slice(colon + 1)];
      if (user === "") refuse("empty user name is not allowed");
    }
    const { client, show } = await session.connect();
    const request = newAuthUserAddRequest({ name: user, password, options: { noPassword } });
    show("userAdd", { response: await client.call(Auth.UserAdd, request, FOREVER), user });
  },
});

export const userDelete: Command<Session> = command({
  usage: "delete <user name>",
  flags: {},
  async run(session, args) {
    const user = only(args, "user delete command requires user name as its argument");
    const { client, show } = await session.connect();
    show("userDelete", { response: await client.call(Auth.UserDelete, { name: user }, FOREVER), user });
  },
});

export const userGet: Command<Session> = command({
  usage: "get <user name> [options]",
  flags: { detail: boolean("print what the user's roles may do") },
  async run(session, args, { detail }) {
    const user = only(args, "user get command requires user name as its argument");
    const { client, show } = await session.connect();
    const response = await client.call(Auth.UserGet, { name: user }, FOREVER);
    if (!detail) {
      show("userGet", { response, user });
      return;
    }
    write(`User: ${user}\n`);
    for (const role of response.roles) {
      write("\n");
      show("roleGet", { response: await client.call(Auth.RoleGet, { role }, FOREVER), role });
    }
  },
});

export const userList: Command<Session> = command({
  usage: "list",
  flags: {},
  async run(session, args) {
    if (args.length > 0) refuse("user list command requires no arguments");
    const { client, show } = await session.connect();
    show("userList", { response: await client.call(Auth.UserList, {}, FOREVER) });
  },
});

export const userPasswd: Command<Session> = command({
  usage: "passwd <user name> [options]",
  flags: { interactive: INTERACTIVE },
  async run(session, args, { interactive }) {
    const name = only(args, "user passwd command requires user name as its argument");
    const password = await passwordOf(name, interactive);
    const { client, show } = await session.connect();
    const request = newAuthUserChangePasswordRequest({ name, password });
    show("userPasswd", { response: await client.call(Auth.UserChangePassword, request, FOREVER) });
  },
});

export const userGrantRole: Command<Session> = command({
  usage: "grant-role <user name> <role name>",
  flags: {},
  async run(session, args) {
    const [user = "", role = ""] = args;
    if (args.length !== 2) refuse("user grant command requires user name and role name as its argument");
    const { client, show } = await session.connect();
    show("userGrantRole", {
      response: await client.call(Auth.UserGrantRole, { user, role }, FOREVER),
      user,
      role,
    });
  },
});

export const userRevokeRole: Command<Session> = command({
  usage: "revoke-role <user name> <role name>",
  flags: {},
  async run(session, args) {
    const [user = "", role = ""] = args;
    if (args.length !== 2) refuse("user revoke-role requires user name and role name as its argument");
    const { client, show } = await session.connect();
    const response = await client.call(Auth.UserRevokeRole, { name: user, role }, FOREVER);
    show("userRevokeRole", { response, user, role });
  },
});

/** @throws Failure */
async function passwordOf(name: string, isInteractive: boolean): Promise<string> {
  if (!isInteractive) return /^\s*(\S*)/.exec(await nextLine())?.[1] ?? "";
  const password = await askSecret(`Password of ${name}: `);
  if (password === "") refuse("empty password");
  const again = await askSecret(`Type password of ${name} again for confirmation: `);
  return password === again ? password : refuse("given passwords are different");
}
