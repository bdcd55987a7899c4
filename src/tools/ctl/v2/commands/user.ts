/** `user …`: manages users. Source: etcd `etcdctl/ctlv2/command/user_commands.go@v3.4.23`. */

import { goList } from "#lib/flags/go-values.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { readCredentials } from "#tools/ctl/credentials.ts";
import { promptPassword } from "#tools/ctl/input.ts";
import { write } from "#tools/ctl/output.ts";
import { requestAuth, type UserJson } from "../auth.ts";
import { refusePlainly } from "../failures.ts";
import type { V2Session } from "../session.ts";

const ROLES = { roles: goList("comma-separated role names") };
const PROMPT = "New password: ";

export const userAdd: Command<V2Session> = command({
  usage: "add <user or user:password>",
  flags: {},
  async run(session, args) {
    const { name: user, password } = await readCredentials(nameIn(args), () => promptPassword(PROMPT));
    const client = await session.connect();
    await requestAuth(client, session.limits(), "PUT", `users/${user}`, { user, password, roles: null });
    write(`User ${user} created\n`);
  },
});

export const userGet: Command<V2Session> = command({
  usage: "get <user>",
  flags: {},
  async run(session, args) {
    const name = nameIn(args);
    const client = await session.connect();
    const { user, roles } = (await requestAuth(client, session.limits(), "GET", `users/${name}`)) as UserJson;
    const names = (roles ?? []).map((role) => (typeof role === "string" ? role : role.role));
    // etcdctl first decodes whole roles as empty names and keeps those, so it prints a space for each.
    const blanks = " ".repeat((roles ?? []).filter((role) => typeof role !== "string").length);
    write(`User: ${user}\nRoles: ${blanks}${names.join(" ")}\n`);
  },
});

export const userList: Command<V2Session> = command({
  usage: "list",
  flags: {},
  async run(session, args) {
    if (args.length > 0) refusePlainly("No arguments accepted");
    const client = await session.connect();
    const response = await requestAuth(client, session.limits(), "GET", "users");
    const { users } = response as { readonly users: readonly UserJson[] | null };
    write((users ?? []).map(({ user }) => `${user}\n`).join(""));
  },
});

export const userRemove: Command<V2Session> = command({
  usage: "remove <user>",
  flags: {},
  async run(session, args) {
    const user = nameIn(args);
    const client = await session.connect();
    await requestAuth(client, session.limits(), "DELETE", `users/${user}`);
    write(`User ${user} removed\n`);
  },
});

export const userPasswd: Command<V2Session> = command({
  usage: "passwd <user>",
  flags: {},
  async run(session, args) {
    const user = nameIn(args);
    const password = await promptPassword(PROMPT);
    const client = await session.connect();
    await requestAuth(client, session.limits(), "PUT", `users/${user}`, { user, password, roles: null });
    write("Password updated\n");
  },
});

export const userGrant: Command<V2Session> = changeRoles("grant");
export const userRevoke: Command<V2Session> = changeRoles("revoke");

function changeRoles(change: "grant" | "revoke"): Command<V2Session> {
  return command({
    usage: `${change} --roles=<roles> <user>`,
    flags: ROLES,
    async run(session, args, { roles }) {
      if (roles.length === 0) refusePlainly("No roles specified; please use `--roles`");
      const user = nameIn(args);
      const client = await session.connect();
      const value = { user, roles: null, [change]: roles };
      await requestAuth(client, session.limits(), "PUT", `users/${user}`, value);
      write(`User ${user} updated\n`);
    },
  });
}

/** @throws Failure */
function nameIn([name, ...more]: readonly string[]): string {
  return name === undefined || more.length > 0 ? refusePlainly("Please provide a username") : name;
}
