/** `role …`: manages roles and their permissions. Source: etcd `etcdctl/ctlv3/command/role_command.go`. */

import { type Permission, Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { Auth } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getPrefixEnd } from "#etcd-api/proto/key-range.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { goQuote } from "#lib/go/quote.ts";
import { command } from "../command.ts";
import { getSingleArgument, rejectArguments } from "../exit.ts";
import { parsePermissionRange, RANGE_FLAGS } from "../key-range.ts";
import { bytesField, field, headerFields } from "../printers/fields.ts";
import { confirmation, responseFormats } from "../printers/formats.ts";
import { printsAs36 } from "../printers/output-style.ts";
import type { CtlSession } from "../session.ts";

const TYPES: Readonly<Record<string, Permission_Type>> = {
  read: Permission_Type.READ,
  write: Permission_Type.WRITE,
  readwrite: Permission_Type.READWRITE,
};

export const roleAdd = command({
  usage: "add <role name>",
  async run(session, args) {
    const role = getSingleArgument(args, "role add command requires role name as its argument");
    await session.callAndPrint(Auth.method.roleAdd, { name: role }, confirmation(`Role ${role} created`));
  },
});

export const roleDelete = command({
  usage: "delete <role name>",
  async run(session, args) {
    const role = getSingleArgument(args, "role delete command requires role name as its argument");
    await session.callAndPrint(Auth.method.roleDelete, { role }, confirmation(`Role ${role} deleted`));
  },
});

export const roleGet = command({
  usage: "get <role name>",
  async run(session, args) {
    const role = getSingleArgument(args, "role get command requires role name as its argument");
    await showRole(session, role);
  },
});

const ROLES = responseFormats(Auth.method.roleList, {
  simple: ({ roles }) => roles.map((role) => `${role}\n`).join(""),
  fields: (response) => [
    ...headerFields(response),
    `"Roles" :${response.roles.map((role) => ` ${goQuote(role)}`).join("")}\n`,
  ],
});

export const roleList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) rejectArguments("role list command requires no arguments");
    await session.callAndPrint(Auth.method.roleList, {}, ROLES);
  },
});

export const roleGrantPermission = command({
  usage: "grant-permission [options] <role name> <permission type> <key> [endkey]",
  more: "The type is read, write or readwrite.",
  flags: RANGE_FLAGS,
  async run(session, args, flags) {
    const [role = "", type = "", ...keys] = args;
    if (keys.length === 0)
      rejectArguments(
        "role grant command requires role name, permission type, and key [endkey] as its argument",
      );
    const permType = Object.hasOwn(TYPES, type.toLowerCase()) ? TYPES[type.toLowerCase()] : undefined;
    if (permType === undefined)
      rejectArguments(`invalid permission type: ${type}`, "read, write or readwrite");
    const perm = { permType, ...parsePermissionRange(keys, flags) };
    const formats = confirmation(`Role ${role} updated`);
    await session.callAndPrint(Auth.method.roleGrantPermission, { name: role, perm }, formats);
  },
});

export const roleRevokePermission = command({
  usage: "revoke-permission <role name> <key> [endkey]",
  flags: RANGE_FLAGS,
  async run(session, args, flags) {
    const [role = "", ...keys] = args;
    const [key] = keys;
    if (key === undefined)
      rejectArguments("role revoke-permission command requires role name and key [endkey] as its argument");
    const range = parsePermissionRange(keys, flags);
    const what = range.rangeEnd.length === 0 ? `key ${key}` : `range ${formatRange(key, range.rangeEnd)}`;
    const formats = confirmation(`Permission of ${what} is revoked from role ${role}`);
    await session.callAndPrint(Auth.method.roleRevokePermission, { role, ...range }, formats);
  },
});

/** Prints a role's permissions. @throws RpcError */
export async function showRole(session: CtlSession, role: string): Promise<void> {
  const formats = responseFormats(Auth.method.roleGet, {
    simple({ perm }, style) {
      const formatGranted = (type: Permission_Type): string =>
        role === "root" && perm.length === 0 && printsAs36(style)
          ? "\t[, <open ended>\n"
          : formatPermissions(perm, type);
      return `Role ${role}\nKV Read:\n${formatGranted(Permission_Type.READ)}KV Write:\n${formatGranted(Permission_Type.WRITE)}`;
    },
    fields: (response) => [
      ...headerFields(response),
      ...response.perm.flatMap(({ permType, key, rangeEnd }) => [
        field("PermType", ` ${["READ", "WRITE", "READWRITE"][permType] ?? permType}`),
        bytesField("Key", key),
        bytesField("RangeEnd", rangeEnd),
      ]),
    ],
  });
  await session.callAndPrint(Auth.method.roleGet, { role }, formats);
}

function formatPermissions(all: readonly Permission[], type: Permission_Type): string {
  return all
    .filter(({ permType }) => permType === type || permType === Permission_Type.READWRITE)
    .map(({ key, rangeEnd }) => {
      const first = decodeRawText(key);
      if (rangeEnd.length === 0) return `\t${first}\n`;
      const isPrefix = first !== "" && Buffer.compare(getPrefixEnd(key), rangeEnd) === 0;
      return `\t${formatRange(first, rangeEnd)}${isPrefix ? ` (prefix ${first})` : ""}\n`;
    })
    .join("");
}

function formatRange(first: string, rangeEnd: Uint8Array): string {
  const end = decodeRawText(rangeEnd);
  return end === "\0" ? `[${first}, <open ended>` : `[${first}, ${end})`;
}
