/** Messages of `auth.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { Slab } from "../slab.ts";
import { EMPTY_BYTES, emptyWriter, Reader, type Writer } from "../wire.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface UserAddOptions {
  readonly noPassword: boolean;
}

export const USER_ADD_OPTIONS: UserAddOptions = {
  noPassword: false,
};

export function newUserAddOptions(fields: Partial<UserAddOptions> = {}): UserAddOptions {
  return {
    noPassword: fields.noPassword ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeUserAddOptions(bytes: Uint8Array): UserAddOptions {
  return readUserAddOptions(new Reader(bytes, "UserAddOptions"), USER_ADD_OPTIONS);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readUserAddOptions(reader: Reader, base: UserAddOptions): UserAddOptions {
  let noPassword = base.noPassword;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        noPassword = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { noPassword };
}

export function encodeUserAddOptions(message: UserAddOptions): Uint8Array {
  const writer = emptyWriter();
  writeUserAddOptions(writer, message);
  return slab.copy(writer.view());
}

export function writeUserAddOptions(writer: Writer, message: UserAddOptions): void {
  if (message.noPassword) writer.bool(1, message.noPassword);
}

export interface User {
  readonly name: Uint8Array;
  readonly password: Uint8Array;
  readonly roles: readonly string[];
  readonly options: UserAddOptions | undefined;
}

export const USER: User = {
  name: EMPTY_BYTES,
  password: EMPTY_BYTES,
  roles: [],
  options: undefined,
};

export function newUser(fields: Partial<User> = {}): User {
  return {
    name: fields.name ?? EMPTY_BYTES,
    password: fields.password ?? EMPTY_BYTES,
    roles: fields.roles ?? [],
    options: fields.options,
  };
}

/** @throws RefusedError malformed_message */
export function decodeUser(bytes: Uint8Array): User {
  return readUser(new Reader(bytes, "User"), USER);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readUser(reader: Reader, base: User): User {
  let name = base.name;
  let password = base.password;
  const roles = base.roles.slice();
  let options = base.options;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.bytes();
        break;
      case 2:
        password = reader.bytes();
        break;
      case 3:
        roles.push(reader.string());
        break;
      case 4:
        options = readUserAddOptions(reader.message("UserAddOptions"), options ?? USER_ADD_OPTIONS);
        break;
      default:
        reader.skip();
    }
  }
  return { name, password, roles, options };
}

export function encodeUser(message: User): Uint8Array {
  const writer = emptyWriter();
  writeUser(writer, message);
  return slab.copy(writer.view());
}

export function writeUser(writer: Writer, message: User): void {
  if (message.name.length !== 0) writer.bytes(1, message.name);
  if (message.password.length !== 0) writer.bytes(2, message.password);
  for (const item of message.roles) writer.string(3, item);
  if (message.options !== undefined) {
    const body = writer.begin(4);
    writeUserAddOptions(writer, message.options);
    writer.end(body);
  }
}

export const PermissionType = {
  read: 0,
  write: 1,
  readwrite: 2,
} as const;
/** A value of PermissionType, or an unknown value from a later version. */
export type PermissionType = number;

export interface Permission {
  readonly permType: PermissionType;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export const PERMISSION: Permission = {
  permType: 0,
  key: EMPTY_BYTES,
  rangeEnd: EMPTY_BYTES,
};

export function newPermission(fields: Partial<Permission> = {}): Permission {
  return {
    permType: fields.permType ?? 0,
    key: fields.key ?? EMPTY_BYTES,
    rangeEnd: fields.rangeEnd ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodePermission(bytes: Uint8Array): Permission {
  return readPermission(new Reader(bytes, "Permission"), PERMISSION);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readPermission(reader: Reader, base: Permission): Permission {
  let permType = base.permType;
  let key = base.key;
  let rangeEnd = base.rangeEnd;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        permType = reader.int32();
        break;
      case 2:
        key = reader.bytes();
        break;
      case 3:
        rangeEnd = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { permType, key, rangeEnd };
}

export function encodePermission(message: Permission): Uint8Array {
  const writer = emptyWriter();
  writePermission(writer, message);
  return slab.copy(writer.view());
}

export function writePermission(writer: Writer, message: Permission): void {
  if (message.permType !== 0) writer.int(1, message.permType);
  if (message.key.length !== 0) writer.bytes(2, message.key);
  if (message.rangeEnd.length !== 0) writer.bytes(3, message.rangeEnd);
}

export interface Role {
  readonly name: Uint8Array;
  readonly keyPermission: readonly Permission[];
}

export const ROLE: Role = {
  name: EMPTY_BYTES,
  keyPermission: [],
};

export function newRole(fields: Partial<Role> = {}): Role {
  return {
    name: fields.name ?? EMPTY_BYTES,
    keyPermission: fields.keyPermission ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeRole(bytes: Uint8Array): Role {
  return readRole(new Reader(bytes, "Role"), ROLE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRole(reader: Reader, base: Role): Role {
  let name = base.name;
  const keyPermission = base.keyPermission.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.bytes();
        break;
      case 2:
        keyPermission.push(readPermission(reader.message("Permission"), PERMISSION));
        break;
      default:
        reader.skip();
    }
  }
  return { name, keyPermission };
}

export function encodeRole(message: Role): Uint8Array {
  const writer = emptyWriter();
  writeRole(writer, message);
  return slab.copy(writer.view());
}

export function writeRole(writer: Writer, message: Role): void {
  if (message.name.length !== 0) writer.bytes(1, message.name);
  for (const item of message.keyPermission) {
    const body = writer.begin(2);
    writePermission(writer, item);
    writer.end(body);
  }
}
