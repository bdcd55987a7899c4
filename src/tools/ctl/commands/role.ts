/** `role …`: manages roles and their permissions. Source: etcd `etcdctl/ctlv3/command/role_command.go`. */

import { textOfRaw } from "#lib/bytes/raw-text.ts";
import { PermissionType } from "#wire/proto/gen/auth.ts";
import { Auth } from "#wire/proto/gen/rpc.ts";
import { command } from "../command.ts";
import { refuse, singleArgument } from "../exit.ts";
import { permissionRange, RANGE_FLAGS } from "../key-range.ts";
import { NO_TIMEOUT } from "../session.ts";

const TYPES: Readonly<Record<string, PermissionType>> = PermissionType;

export const roleAdd = command({
  usage: "add <role name>",
  async run(session, args) {
    const role = singleArgument(args, "role add command requires role name as its argument");
    const { client, show } = await session.connect();
    show("roleAdd", { response: await client.call(Auth.RoleAdd, { name: role }, NO_TIMEOUT), role });
  },
});

export const roleDelete = command({
  usage: "delete <role name>",
  async run(session, args) {
    const role = singleArgument(args, "role delete command requires role name as its argument");
    const { client, show } = await session.connect();
    show("roleDelete", { response: await client.call(Auth.RoleDelete, { role }, NO_TIMEOUT), role });
  },
});

export const roleGet = command({
  usage: "get <role name>",
  async run(session, args) {
    const role = singleArgument(args, "role get command requires role name as its argument");
    const { client, show } = await session.connect();
    show("roleGet", { response: await client.call(Auth.RoleGet, { role }, NO_TIMEOUT), role });
  },
});

export const roleList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) refuse("role list command requires no arguments");
    const { client, show } = await session.connect();
    show("roleList", { response: await client.call(Auth.RoleList, {}, NO_TIMEOUT) });
  },
});

export const roleGrantPermission = command({
  usage: "grant-permission [options] <role name> <permission type> <key> [endkey]",
  more: "The type is read, write or readwrite.",
  flags: RANGE_FLAGS,
  async run(session, args, flags) {
    const [role = "", type = "", ...keys] = args;
    if (keys.length === 0)
      refuse("role grant command requires role name, permission type, and key [endkey] as its argument");
    const permType = Object.hasOwn(TYPES, type.toLowerCase()) ? TYPES[type.toLowerCase()] : undefined;
    if (permType === undefined) refuse(`invalid permission type: ${type}`, "read, write or readwrite");
    const perm = { permType, ...permissionRange(keys, flags) };
    const { client, show } = await session.connect();
    show("roleGrant", {
      response: await client.call(Auth.RoleGrantPermission, { name: role, perm }, NO_TIMEOUT),
      role,
    });
  },
});

export const roleRevokePermission = command({
  usage: "revoke-permission <role name> <key> [endkey]",
  flags: RANGE_FLAGS,
  async run(session, args, flags) {
    const [role = "", ...keys] = args;
    const [key] = keys;
    if (key === undefined)
      refuse("role revoke-permission command requires role name and key [endkey] as its argument");
    const range = permissionRange(keys, flags);
    const { client, show } = await session.connect();
    const response = await client.call(Auth.RoleRevokePermission, { role, ...range }, NO_TIMEOUT);
    show("roleRevoke", { response, role, key, rangeEnd: textOfRaw(range.rangeEnd) });
  },
});
