/** `user …`: manages users. Source: etcd `etcdctl/ctlv3/command/user_command.go`. */

import { Auth, type AuthUserListResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { command } from "../command.ts";
import { getSingleArgument, rejectArguments } from "../exit.ts";
import { promptPassword, readCredentials, readNextLine } from "../input.ts";
import { write } from "../output.ts";
import { confirmation, responseFormats } from "../printers/formats.ts";
import { showRole } from "./role.ts";

const INTERACTIVE = boolean("prompt for the password; false reads it from standard input", true);

export const userAdd = command({
  usage: "add <user name or user:password> [options]",
  flags: {
    interactive: INTERACTIVE,
    "new-user-password": text("password for the new user", "", "PASSWORD"),
    "no-password": boolean("create a user that can log in only with a certificate"),
  },
  async run(session, args, { interactive, newUserPassword, noPassword }) {
    const name = getSingleArgument(args, "user add command requires user name as its argument");
    const { name: user, password } =
      noPassword || newUserPassword !== ""
        ? { name, password: noPassword ? "" : newUserPassword }
        : await readCredentials(name, () => readPassword(name, interactive));
    if (user === "" && name !== "") rejectArguments("empty user name is not allowed");
    const request = { name: user, password, options: { noPassword } };
    await session.callAndPrint(Auth.method.userAdd, request, confirmation(`User ${user} created`));
  },
});

export const userDelete = command({
  usage: "delete <user name>",
  async run(session, args) {
    const user = getSingleArgument(args, "user delete command requires user name as its argument");
    await session.callAndPrint(Auth.method.userDelete, { name: user }, confirmation(`User ${user} deleted`));
  },
});

export const userGet = command({
  usage: "get <user name> [options]",
  flags: { detail: boolean("also show the permissions of the user's roles") },
  async run(session, args, { detail }) {
    const user = getSingleArgument(args, "user get command requires user name as its argument");
    const response = await session.call(Auth.method.userGet, { name: user });
    if (!detail) {
      const simple = (): string =>
        `User: ${user}\nRoles:${response.roles.map((role) => ` ${role}`).join("")}\n`;
      session.print(responseFormats(Auth.method.userGet, { simple }), response);
      return;
    }
    write(`User: ${user}\n`);
    for (const role of response.roles) {
      write("\n");
      await showRole(session, role);
    }
  },
});

export const userList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) rejectArguments("user list command requires no arguments");
    const simple = ({ users }: AuthUserListResponse): string => users.map((user) => `${user}\n`).join("");
    await session.callAndPrint(Auth.method.userList, {}, { simple });
  },
});

export const userPasswd = command({
  usage: "passwd <user name> [options]",
  flags: { interactive: INTERACTIVE },
  async run(session, args, { interactive }) {
    const name = getSingleArgument(args, "user passwd command requires user name as its argument");
    const password = await readPassword(name, interactive);
    const request = { name, password };
    await session.callAndPrint(Auth.method.userChangePassword, request, confirmation("Password updated"));
  },
});

export const userGrantRole = command({
  usage: "grant-role <user name> <role name>",
  async run(session, args) {
    const [user = "", role = ""] = args;
    if (args.length !== 2)
      rejectArguments("user grant command requires user name and role name as its argument");
    const formats = confirmation(`Role ${role} is granted to user ${user}`);
    await session.callAndPrint(Auth.method.userGrantRole, { user, role }, formats);
  },
});

export const userRevokeRole = command({
  usage: "revoke-role <user name> <role name>",
  async run(session, args) {
    const [user = "", role = ""] = args;
    if (args.length !== 2)
      rejectArguments("user revoke-role requires user name and role name as its argument");
    const formats = confirmation(`Role ${role} is revoked from user ${user}`);
    await session.callAndPrint(Auth.method.userRevokeRole, { name: user, role }, formats);
  },
});

/** Prompts twice for a new password, or reads it from standard input. @throws CtlError */
async function readPassword(name: string, isInteractive: boolean): Promise<string> {
  if (!isInteractive) return /^\s*(\S*)/.exec(await readNextLine())?.[1] ?? "";
  const password = await promptPassword(`Password of ${name}: `);
  if (password === "") rejectArguments("empty password");
  const again = await promptPassword(`Type password of ${name} again for confirmation: `);
  return password === again ? password : rejectArguments("given passwords are different");
}
