/** `role …`: manages roles and their permissions. Source: etcd `etcdctl/ctlv2/command/role_commands.go@v3.4.23`. */
import { posix } from "node:path";
import { boolean, text } from "#lib/flags/flags.ts";
import { type Command, command } from "#tools/ctl/command.ts";
import { write } from "#tools/ctl/output.ts";
import { type RoleJson, requestAuth } from "../auth.ts";
import { RequestError, refusePlainly } from "../failures.ts";
import type { V2Session } from "../session.ts";

export const roleAdd: Command<V2Session> = command({
  usage: "add <role>",
  flags: {},
  async run(session, args) {
    const role = nameIn(args);
    const client = await session.connect();
    const limits = session.limits();
    const existing = await requestAuth(client, limits, "GET", `roles/${role}`).catch((error: unknown) => {
      if (error instanceof RequestError) return undefined;
      throw error;
    });
    if (existing !== undefined) refusePlainly(`Role ${role} already exists`);
    const permissions = { kv: { read: null, write: null } };
    await requestAuth(client, limits, "PUT", `roles/${role}`, { role, permissions });
    write(`Role ${role} created\n`);
  },
});

export const roleGet: Command<V2Session> = command({
  usage: "get <role>",
  flags: {},
  async run(session, args) {
    const name = nameIn(args);
    const client = await session.connect();
    const { role, permissions } = (await requestAuth(
      client,
      session.limits(),
      "GET",
      `roles/${name}`,
    )) as RoleJson;
    const listed = (keys: readonly string[] | null): string =>
      (keys ?? []).map((key) => `\t${key}\n`).join("");
    const { kv } = permissions;
    write(`Role: ${role}\nKV Read:\n${listed(kv.read)}KV Write:\n${listed(kv.write)}`);
  },
});

export const roleList: Command<V2Session> = command({
  usage: "list",
  flags: {},
  async run(session, args) {
    if (args.length > 0) refusePlainly("No arguments accepted");
    const client = await session.connect();
    const response = await requestAuth(client, session.limits(), "GET", "roles");
    const { roles } = response as { readonly roles: readonly RoleJson[] | null };
    write((roles ?? []).map(({ role }) => `${role}\n`).join(""));
  },
});

export const roleRemove: Command<V2Session> = command({
  usage: "remove <role>",
  flags: {},
  async run(session, args) {
    const role = nameIn(args);
    const client = await session.connect();
    await requestAuth(client, session.limits(), "DELETE", `roles/${role}`);
    write(`Role ${role} removed\n`);
  },
});

export const roleGrant: Command<V2Session> = changePermissions("grant");
export const roleRevoke: Command<V2Session> = changePermissions("revoke");

function changePermissions(change: "grant" | "revoke"): Command<V2Session> {
  return command({
    usage: `${change} --path=<path> [--read|--write|--readwrite] <role>`,
    more: "A path that ends in * matches all keys with that prefix.",
    flags: {
      path: text("key path that the permission applies to"),
      read: boolean("read access"),
      write: boolean("write access"),
      readwrite: boolean("read and write access"),
      rw: boolean("same as --readwrite"),
    },
    async run(session, args, { path, read, write: isWrite, readwrite, rw }) {
      if (path === "") refusePlainly("No path specified; please use `--path`");
      const canonical = posix.normalize(`/${path}`);
      if (canonical !== path) refusePlainly(`Not canonical path; please use \`--path=${canonical}\``);
      const isBoth = readwrite || rw;
      if ([read, isWrite, isBoth].filter(Boolean).length !== 1)
        refusePlainly("Please specify exactly one of --read, --write or --readwrite");
      const role = nameIn(args);
      const client = await session.connect();
      const limits = session.limits();
      const kv = { read: read || isBoth ? [path] : null, write: isWrite || isBoth ? [path] : null };
      const value = { role, permissions: { kv: { read: null, write: null } }, [change]: { kv } };
      await requestAuth(client, limits, "GET", `roles/${role}`);
      await requestAuth(client, limits, "PUT", `roles/${role}`, value);
      write(`Role ${role} updated\n`);
    },
  });
}

/** @throws Failure */
function nameIn([name, ...more]: readonly string[]): string {
  return name === undefined || more.length > 0 ? refusePlainly("Please provide a role name") : name;
}
