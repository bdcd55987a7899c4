/**
 * The users, roles and key patterns of v2 auth, and the rules for changing them. Pure. A null list (Go's nil) differs
 * from an empty list, because etcd treats that difference as a change. Source: etcd
 * `server/etcdserver/api/v2auth/auth.go`.
 */

import { compareAsBytes } from "#etcd-core/state/v2store/path.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import type { Json } from "#node/api/http/json-splitter.ts";
import { findJsonField, isObject } from "../json-value.ts";

export type Names = readonly string[] | null;

export interface KeyPatterns {
  readonly read: Names;
  readonly write: Names;
}

export interface V2Role {
  readonly role: string;
  readonly permissions: KeyPatterns;
  readonly grant: KeyPatterns | undefined;
  readonly revoke: KeyPatterns | undefined;
}

export interface V2User {
  readonly user: string;
  /** The password in a request, or its hash in a stored record. Empty if it was omitted. */
  readonly password: string;
  readonly roles: Names;
  readonly grant: Names;
  readonly revoke: Names;
}

/** A rejected change to users or roles, with etcd's status and message. */
export class V2AuthError extends Error {
  readonly status: number;
  constructor(status: number, reason: string) {
    super(`auth: ${reason}`);
    this.name = "V2AuthError";
    this.status = status;
  }
}

/** The name of both the user and the role that may do everything. */
export const V2_ROOT = "root";
/** The role of requests without credentials. */
export const V2_GUEST = "guest";

const EVERYTHING: KeyPatterns = { read: ["/*"], write: ["/*"] };
export const ROOT_ROLE: V2Role = {
  role: V2_ROOT,
  permissions: EVERYTHING,
  grant: undefined,
  revoke: undefined,
};
/** Enabling auth creates this role, unless a guest role exists. */
export const GUEST_ROLE: V2Role = { ...ROOT_ROLE, role: V2_GUEST };

/** The user `root` always has the role `root`. */
export function withRootRole(user: V2User): V2User {
  if (user.user !== V2_ROOT || user.roles?.includes(V2_ROOT) === true) return user;
  return { ...user, roles: [...(user.roles ?? []), V2_ROOT] };
}

// ---- access

/**
 * Checks a key against a role's patterns.
 * @param isRecursive Whether the pattern must also cover all keys below `key`.
 */
export function isAllowedByRole(role: V2Role, key: string, isWrite: boolean, isRecursive: boolean): boolean {
  if (role.role === V2_ROOT) return true;
  const patterns = (isWrite ? role.permissions.write : role.permissions.read) ?? [];
  return patterns.some((pattern) =>
    pattern.endsWith("*")
      ? key.startsWith(pattern.slice(0, -1))
      : !isRecursive && pattern !== "" && key === pattern,
  );
}

// ---- changes

/**
 * Applies a change's grants, revocations and password to a user.
 * @param passwordHash The new hash, or "" to keep the password.
 * @throws V2AuthError if a role is granted twice, or revoked without having been granted.
 */
export function mergeUser(old: V2User, change: V2User, passwordHash: string): V2User {
  const roles = new Set(old.roles ?? []);
  for (const role of change.grant ?? []) {
    if (roles.has(role))
      throw new V2AuthError(409, `Granting duplicate role ${role} for user ${change.user}`);
    roles.add(role);
  }
  for (const role of change.revoke ?? []) {
    if (!roles.delete(role))
      throw new V2AuthError(409, `Revoking ungranted role ${role} for user ${change.user}`);
  }
  return {
    user: old.user,
    password: passwordHash === "" ? old.password : passwordHash,
    roles: [...roles].toSorted(compareAsBytes),
    grant: null,
    revoke: null,
  };
}

/**
 * Applies a change's grants and revocations to a role.
 * @throws V2AuthError if a pattern is granted twice.
 */
export function mergeRole(old: V2Role, change: V2Role): V2Role {
  const granted = change.grant === undefined ? old.permissions : grant(old.permissions, change.grant);
  const permissions = change.revoke === undefined ? granted : revoke(granted, change.revoke);
  return { role: old.role, permissions, grant: undefined, revoke: undefined };
}

function grant(old: KeyPatterns, added: KeyPatterns): KeyPatterns {
  const add = (kind: "read" | "write"): Names => {
    const patterns = new Set(old[kind] ?? []);
    for (const pattern of added[kind] ?? []) {
      if (patterns.has(pattern))
        throw new V2AuthError(409, `Granting duplicate ${kind} permission ${pattern}`);
      patterns.add(pattern);
    }
    return [...patterns].toSorted(compareAsBytes);
  };
  return { read: add("read"), write: add("write") };
}

/** Patterns that were never granted are silently ignored. */
function revoke(old: KeyPatterns, toRevoke: KeyPatterns): KeyPatterns {
  const take = (kind: "read" | "write"): Names => {
    const patterns = new Set(old[kind] ?? []);
    for (const pattern of toRevoke[kind] ?? []) patterns.delete(pattern);
    return [...patterns].toSorted(compareAsBytes);
  };
  return { read: take("read"), write: take("write") };
}

export function hasNoPatterns(patterns: KeyPatterns | undefined): boolean {
  return (patterns?.read?.length ?? 0) === 0 && (patterns?.write?.length ?? 0) === 0;
}

// ---- JSON

/** Returns etcd's JSON byte for byte, because records are compared as text. */
export function encodeUser({ user, password, roles, grant: granted, revoke: revoked }: V2User): string {
  let text = `{"user":${toGoJsonString(user)}`;
  if (password !== "") text += `,"password":${toGoJsonString(password)}`;
  text += `,"roles":${encodeNames(roles)}`;
  if (granted !== null && granted.length > 0) text += `,"grant":${encodeNames(granted)}`;
  if (revoked !== null && revoked.length > 0) text += `,"revoke":${encodeNames(revoked)}`;
  return `${text}}`;
}

export function encodeRole({ role, permissions, grant: granted, revoke: revoked }: V2Role): string {
  let text = `{"role":${toGoJsonString(role)},"permissions":${encodePatterns(permissions)}`;
  if (granted !== undefined) text += `,"grant":${encodePatterns(granted)}`;
  if (revoked !== undefined) text += `,"revoke":${encodePatterns(revoked)}`;
  return `${text}}`;
}

function encodePatterns({ read, write }: KeyPatterns): string {
  return `{"kv":{"read":${encodeNames(read)},"write":${encodeNames(write)}}}`;
}

function encodeNames(names: Names): string {
  return names === null ? "null" : `[${names.map(toGoJsonString).join(",")}]`;
}

/** Decodes a user. Returns undefined for JSON that Go could not decode as a user. */
export function decodeUser(json: Json | undefined): V2User | undefined {
  if (json !== null && !isObject(json)) return undefined;
  const user = decodeString(findJsonField(json, "user"));
  const password = decodeString(findJsonField(json, "password"));
  const roles = decodeNames(findJsonField(json, "roles"));
  const granted = decodeNames(findJsonField(json, "grant"));
  const revoked = decodeNames(findJsonField(json, "revoke"));
  if (user === undefined || password === undefined || roles === undefined) return undefined;
  if (granted === undefined || revoked === undefined) return undefined;
  return { user, password, roles, grant: granted, revoke: revoked };
}

/** Decodes a role. Returns undefined for JSON that Go could not decode as a role. */
export function decodeRole(json: Json | undefined): V2Role | undefined {
  if (json !== null && !isObject(json)) return undefined;
  const role = decodeString(findJsonField(json, "role"));
  const permissions = decodePatterns(findJsonField(json, "permissions") ?? {});
  const toGrant = findJsonField(json, "grant") ?? null;
  const toRevoke = findJsonField(json, "revoke") ?? null;
  const granted = toGrant === null ? undefined : decodePatterns(toGrant);
  const revoked = toRevoke === null ? undefined : decodePatterns(toRevoke);
  if (role === undefined || permissions === undefined) return undefined;
  if ((toGrant !== null && granted === undefined) || (toRevoke !== null && revoked === undefined))
    return undefined;
  return { role, permissions, grant: granted, revoke: revoked };
}

/** Decodes null as "", because Go decodes null as the zero value of any type. */
function decodeString(json: Json | undefined): string | undefined {
  if (json === undefined || json === null) return "";
  return typeof json === "string" ? json : undefined;
}

function decodeNames(json: Json | undefined): Names | undefined {
  if (json === undefined || json === null) return null;
  if (!Array.isArray(json)) return undefined;
  const names = json.map((name: Json) => decodeString(name));
  return names.every((name) => name !== undefined) ? names : undefined;
}

function decodePatterns(json: Json): KeyPatterns | undefined {
  if (!isObject(json)) return undefined;
  const kv = findJsonField(json, "kv") ?? {};
  if (!isObject(kv)) return undefined;
  const read = decodeNames(findJsonField(kv, "read"));
  const write = decodeNames(findJsonField(kv, "write"));
  return read === undefined || write === undefined ? undefined : { read, write };
}
