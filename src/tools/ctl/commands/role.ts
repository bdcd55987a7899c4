/** `role …`: manages roles and their permissions. Source: etcd `etcdctl/ctlv3/command/role_command.go`. */

import { textOfRaw } from "#lib/bytes/raw-text.ts";
import { quoted } from "#lib/go/quote.ts";
import { type Permission, PermissionType } from "#wire/proto/gen/auth.ts";
import { Auth } from "#wire/proto/gen/rpc.ts";
import { prefixEnd } from "#wire/proto/prefix-end.ts";
import { command } from "../command.ts";
import { refuse, singleArgument } from "../exit.ts";
import { permissionRange, RANGE_FLAGS } from "../key-range.ts";
import { bytesField, field, header } from "../printers/fields.ts";
import { confirmation, responseFormats } from "../printers/formats.ts";
import { printsAs36 } from "../printers/output-style.ts";
import type { Session } from "../session.ts";

const TYPES: Readonly<Record<string, PermissionType>> = PermissionType;

export const roleAdd = command({
  usage: "add <role name>",
  async run(session, args) {
    const role = singleArgument(args, "role add command requires role name as its argument");
    await session.callAndPrint(Auth.RoleAdd, { name: role }, confirmation(`Role ${role} created`));
  },
});

export const roleDelete = command({
  usage: "delete <role name>",
  async run(session, args) {
    const role = singleArgument(args, "role delete command requires role name as its argument");
    await session.callAndPrint(Auth.RoleDelete, { role }, confirmation(`Role ${role} deleted`));
  },
});

export const roleGet = command({
  usage: "get <role name>",
  async run(session, args) {
    const role = singleArgument(args, "role get command requires role name as its argument");
    await showRole(session, role);
  },
});

const ROLES = responseFormats(Auth.RoleList, {
  simple: ({ roles }) => roles.map((role) => `${role}\n`).join(""),
  fields: (response) => [
    ...header(response),
    `"Roles" :${response.roles.map((role) => ` ${quoted(role)}`).join("")}\n`,
  ],
});

export const roleList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) refuse("role list command requires no arguments");
    await session.callAndPrint(Auth.RoleList, {}, ROLES);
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
    const formats = confirmation(`Role ${role} updated`);
    await session.callAndPrint(Auth.RoleGrantPermission, { name: role, perm }, formats);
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
    const what = range.rangeEnd.length === 0 ? `key ${key}` : `range ${rangeText(key, range.rangeEnd)}`;
    const formats = confirmation(`Permission of ${what} is revoked from role ${role}`);
    await session.callAndPrint(Auth.RoleRevokePermission, { role, ...range }, formats);
  },
});

/** Prints a role's permissions. @throws RpcError */
export async function showRole(session: Session, role: string): Promise<void> {
  const formats = responseFormats(Auth.RoleGet, {
    simple({ perm }, style) {
      const granted = (type: PermissionType): string =>
        role === "root" && perm.length === 0 && printsAs36(style)
          ? "\t[, <open ended>\n"
          : permissions(perm, type);
      return `Role ${role}\nKV Read:\n${granted(PermissionType.read)}KV Write:\n${granted(PermissionType.write)}`;
    },
    fields: (response) => [
      ...header(response),
      ...response.perm.flatMap(({ permType, key, rangeEnd }) => [
        field("PermType", ` ${["READ", "WRITE", "READWRITE"][permType] ?? permType}`),
        bytesField("Key", key),
        bytesField("RangeEnd", rangeEnd),
      ]),
    ],
  });
  await session.callAndPrint(Auth.RoleGet, { role }, formats);
}

function permissions(all: readonly Permission[], type: PermissionType): string {
  return all
    .filter(({ permType }) => permType === type || permType === PermissionType.readwrite)
    .map(({ key, rangeEnd }) => {
      const first = textOfRaw(key);
      if (rangeEnd.length === 0) return `\t${first}\n`;
      const isPrefix = first !== "" && Buffer.compare(prefixEnd(key), rangeEnd) === 0;
      return `\t${rangeText(first, rangeEnd)}${isPrefix ? ` (prefix ${first})` : ""}\n`;
    })
    .join("");
}

function rangeText(first: string, rangeEnd: Uint8Array): string {
  const end = textOfRaw(rangeEnd);
  return end === "\0" ? `[${first}, <open ended>` : `[${first}, ${end})`;
}
