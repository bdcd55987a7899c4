/**
 * Users, roles and permissions, stored in etcd's format in the buckets `auth`, `authUsers` and `authRoles`. Pure: the
 * time and the password hash function are arguments. Source: etcd `server/auth/store.go`.
 *
 * Every change increments the auth revision, except for enabling auth, which changes no permission. A rejected request
 * changes nothing.
 */

import { create } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  type Permission,
  Permission_Type,
  type Role,
  RoleSchema,
  type User,
  UserSchema,
} from "#etcd-api/proto/gen/auth_pb.ts";
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { decodeUint64, encodeUint64 } from "#etcd-core/storage/revision-key.ts";
import { decodeBase64 } from "#lib/bytes/base64.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { type AuthCaller, ROOT_NAME } from "./caller.ts";
import { appendAndSortLikeGo } from "./go-sort.ts";
import { isKeyRange, KeyRanges } from "./key-ranges.ts";
import type { SimpleTokens } from "./simple-tokens.ts";

const ENABLED_KEY = "authEnabled";
const REVISION_KEY = "authRevision";
const ON = new Uint8Array([1]);
const OFF = new Uint8Array([0]);

export interface AuthStoreOptions {
  /** The tokens outlive this store when a snapshot replaces it. Undefined if simple tokens are not in use. */
  readonly tokens: SimpleTokens | undefined;
  /** Hashes a plain password proposed by etcd 3.4. It blocks, and each member uses its own salt. */
  readonly hashPassword: (password: string) => string;
}

/** The ranges that a user may read and write. */
interface PermittedRanges {
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

export class AuthStore {
  readonly #options: AuthStoreOptions;
  readonly #backend: Backend;
  readonly #users = new Map<string, User>();
  readonly #roles = new Map<string, Role>();
  /** A cache by user name, cleared at every revision. */
  readonly #permitted = new Map<string, PermittedRanges>();
  #isEnabled = false;
  #revision = 0;

  constructor(backend: Backend, options: AuthStoreOptions) {
    this.#options = options;
    this.#backend = backend;
    const revision = backend.get("auth", REVISION_KEY);
    if (revision !== undefined) this.#revision = decodeUint64(revision);
    else this.#incrementRevision();
    this.#isEnabled = backend.get("auth", ENABLED_KEY)?.[0] === 1;
    for (const [key, value] of backend.entries("authUsers"))
      this.#users.set(fromBucketKey(key), decodeMessage(UserSchema, value));
    for (const [key, value] of backend.entries("authRoles"))
      this.#roles.set(fromBucketKey(key), decodeMessage(RoleSchema, value));
    if (!this.#isEnabled) options.tokens?.forgetAll();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** Starts at 1. */
  get revision(): number {
    return this.#revision;
  }

  // --- Changes, applied from the log ---

  /** @throws RpcError rootUserNotExist, rootRoleNotExist */
  enable(): void {
    if (this.#isEnabled) return;
    const root = this.#users.get(ROOT_NAME);
    if (root === undefined) throw RPC_ERRORS.rootUserNotExist;
    if (!root.roles.includes(ROOT_NAME)) throw RPC_ERRORS.rootRoleNotExist;
    this.#backend.put("auth", ENABLED_KEY, ON);
    this.#isEnabled = true;
  }

  disable(): void {
    if (!this.#isEnabled) return;
    this.#backend.put("auth", ENABLED_KEY, OFF);
    this.#incrementRevision();
    this.#isEnabled = false;
    this.#options.tokens?.forgetAll();
  }

  /**
   * Assigns a token to a user whose password has been verified. etcd 3.4 ends the token with this entry's index, and
   * etcd 3.5 with the previous index. Neither accepts the other's form, so we register both.
   * @returns the token in 3.5's form, or "" if simple tokens are not in use.
   * @throws RpcError authNotEnabled, authFailed
   */
  authenticate(name: string, tokenPrefix: string, index: number, now: number): string {
    if (!this.#isEnabled) throw RPC_ERRORS.authNotEnabled;
    const user = this.#users.get(name);
    if (user === undefined || hasNoPassword(user)) throw RPC_ERRORS.authFailed;
    const { tokens } = this.#options;
    if (tokens === undefined) return "";
    for (const number of [index - 1, index]) tokens.assign(name, `${tokenPrefix}.${number}`, now);
    return `${tokenPrefix}.${index - 1}`;
  }

  /** @throws RpcError userEmpty, userAlreadyExist, noPasswordUser (invalid hash) */
  addUser({ name, password, hashedPassword, options }: AuthUserAddRequest): void {
    if (name === "") throw RPC_ERRORS.userEmpty;
    if (this.#users.has(name)) throw RPC_ERRORS.userAlreadyExist;
    const noPassword = options?.noPassword ?? false;
    const hash = noPassword ? EMPTY_BYTES : this.#resolvePasswordHash(password, hashedPassword);
    this.#putUser(
      name,
      create(UserSchema, { name: encodeRawText(name), password: hash, options: { noPassword } }),
    );
    this.#incrementRevision();
  }

  /** @throws RpcError invalidAuthManagement, userNotFound */
  deleteUser(name: string): void {
    if (this.#isEnabled && name === ROOT_NAME) throw RPC_ERRORS.invalidAuthManagement;
    this.#requireUser(name);
    this.#users.delete(name);
    this.#backend.delete("authUsers", toBucketKey(name));
    this.#incrementRevision();
    this.#options.tokens?.forgetUser(name);
  }

  /** A passwordless user stays passwordless. @throws RpcError userNotFound, noPasswordUser (invalid hash) */
  changePassword({ name, password, hashedPassword }: AuthUserChangePasswordRequest): void {
    const user = this.#requireUser(name);
    const hash = hasNoPassword(user) ? EMPTY_BYTES : this.#resolvePasswordHash(password, hashedPassword);
    this.#putUser(name, { ...user, password: hash });
    this.#incrementRevision();
    this.#options.tokens?.forgetUser(name);
  }

  /** Does nothing if the user already has the role. @throws RpcError userNotFound, roleNotFound */
  grantRole(name: string, role: string): void {
    const user = this.#requireUser(name);
    if (role !== ROOT_NAME) this.#requireRole(role);
    if (user.roles.includes(role)) return;
    this.#putUser(name, { ...user, roles: sortNames([...user.roles, role]) });
    this.#incrementRevision();
  }

  /** @throws RpcError invalidAuthManagement, userNotFound, roleNotGranted */
  revokeRole(name: string, role: string): void {
    if (this.#isEnabled && name === ROOT_NAME && role === ROOT_NAME) throw RPC_ERRORS.invalidAuthManagement;
    const user = this.#requireUser(name);
    if (!user.roles.includes(role)) throw RPC_ERRORS.roleNotGranted;
    this.#putUser(name, withoutRole(user, role));
    this.#incrementRevision();
  }

  /** @throws RpcError roleEmpty, roleAlreadyExist */
  addRole(name: string): void {
    if (name === "") throw RPC_ERRORS.roleEmpty;
    if (this.#roles.has(name)) throw RPC_ERRORS.roleAlreadyExist;
    this.#putRole(name, create(RoleSchema, { name: encodeRawText(name) }));
    this.#incrementRevision();
  }

  /** Also revokes the role from all users. @throws RpcError invalidAuthManagement, roleNotFound */
  deleteRole(name: string): void {
    if (this.#isEnabled && name === ROOT_NAME) throw RPC_ERRORS.invalidAuthManagement;
    this.#requireRole(name);
    this.#roles.delete(name);
    this.#backend.delete("authRoles", toBucketKey(name));
    for (const [holder, user] of this.#users) {
      if (user.roles.includes(name)) this.#putUser(holder, withoutRole(user, name));
    }
    this.#incrementRevision();
  }

  /** @throws RpcError permissionNotGiven, invalidAuthManagement (invalid range), roleNotFound */
  grantPermission({ name, perm }: AuthRoleGrantPermissionRequest): void {
    if (perm === undefined) throw RPC_ERRORS.permissionNotGiven;
    const key = decodeLatin1(perm.key);
    const rangeEnd = decodeLatin1(perm.rangeEnd);
    if (!isKeyRange(key, rangeEnd)) throw RPC_ERRORS.invalidAuthManagement;
    const role = this.#requireRole(name);
    const kept = role.keyPermission;
    // Like etcd, only compare the first permission with this key. If a later one has the same range, it is left
    // unchanged.
    const at = kept.findIndex((other) => decodeLatin1(other.key) >= key);
    const first = kept[at];
    const exists =
      first !== undefined && decodeLatin1(first.key) === key && decodeLatin1(first.rangeEnd) === rangeEnd;
    this.#putRole(name, {
      ...role,
      keyPermission: exists ? kept.with(at, perm) : appendAndSortLikeGo(kept, perm, hasLessKey),
    });
    this.#incrementRevision();
  }

  /** @throws RpcError roleNotFound, permissionNotGranted */
  revokePermission({ role: name, key, rangeEnd }: AuthRoleRevokePermissionRequest): void {
    const role = this.#requireRole(name);
    const from = decodeLatin1(key);
    const to = decodeLatin1(rangeEnd);
    const left = role.keyPermission.filter(
      (perm) => decodeLatin1(perm.key) !== from || decodeLatin1(perm.rangeEnd) !== to,
    );
    if (left.length === role.keyPermission.length) throw RPC_ERRORS.permissionNotGranted;
    this.#putRole(name, { ...role, keyPermission: left });
    this.#incrementRevision();
  }

  // --- Queries ---

  /** @throws RpcError userNotFound */
  getUserRoles(name: string): readonly string[] {
    return this.#requireUser(name).roles;
  }

  /** @throws RpcError roleNotFound */
  getRolePermissions(role: string): readonly Permission[] {
    return this.#requireRole(role).keyPermission;
  }

  /** Sorted in byte order. */
  get userNames(): readonly string[] {
    return sortNames([...this.#users.keys()]);
  }

  /** Sorted in byte order. */
  get roleNames(): readonly string[] {
    return sortNames([...this.#roles.keys()]);
  }

  hasRole(name: string, role: string): boolean {
    return this.#users.get(name)?.roles.includes(role) ?? false;
  }

  // --- Authentication ---

  /**
   * Returns the hash to verify before `authenticate`. The caller must start over if the revision changes meanwhile.
   * @throws RpcError authNotEnabled, authFailed (no such user), noPasswordUser
   */
  getPasswordHash(name: string): { readonly hash: string; readonly revision: number } {
    if (!this.#isEnabled) throw RPC_ERRORS.authNotEnabled;
    const user = this.#users.get(name);
    if (user === undefined) throw RPC_ERRORS.authFailed;
    if (hasNoPassword(user)) throw RPC_ERRORS.noPasswordUser;
    return { hash: utf8Decode(user.password), revision: this.#revision };
  }

  hasToken(token: string, now: number): boolean {
    return this.#options.tokens?.findUser(token, now) !== undefined;
  }

  /**
   * Returns the caller that a simple token belongs to. The log must have been applied past the index that
   * `parseTokenIndex` returns.
   * @throws RpcError invalidAuthToken
   */
  resolveToken(token: string, now: number): AuthCaller {
    const username = this.#options.tokens?.findUser(token, now);
    if (username === undefined) throw RPC_ERRORS.invalidAuthToken;
    return { username, authRevision: this.#revision };
  }

  /** Returns the caller for a client certificate's name, or for this member acting as root. */
  createCaller(username: string): AuthCaller {
    return { username, authRevision: this.#revision };
  }

  // --- Authorization. Every check passes while auth is disabled. ---

  /** Requires any authenticated user. @throws RpcError userEmpty */
  checkUser({ authRevision }: AuthCaller): void {
    if (this.#isEnabled && authRevision === 0) throw RPC_ERRORS.userEmpty;
  }

  /** @throws RpcError userEmpty, userNotFound, permissionDenied */
  checkAdmin({ username }: AuthCaller): void {
    if (!this.#isEnabled) return;
    if (username === "") throw RPC_ERRORS.userEmpty;
    if (!this.#requireUser(username).roles.includes(ROOT_NAME)) throw RPC_ERRORS.permissionDenied;
  }

  isAdmin({ username }: AuthCaller): boolean {
    return !this.#isEnabled || this.hasRole(username, ROOT_NAME);
  }

  /**
   * Requires read access to a range. `rangeEnd` is empty for a single key.
   * @throws RpcError userEmpty, authOldRevision, permissionDenied
   */
  checkRead(caller: AuthCaller, key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES): void {
    if (this.#isEnabled) this.#check(caller, "read", decodeLatin1(key), decodeLatin1(rangeEnd));
  }

  /**
   * Requires write access to a range. `rangeEnd` is empty for a single key.
   * @throws RpcError userEmpty, authOldRevision, permissionDenied
   */
  checkWrite(caller: AuthCaller, key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES): void {
    if (this.#isEnabled) this.#check(caller, "write", decodeLatin1(key), decodeLatin1(rangeEnd));
  }

  /**
   * Requires access to one key, given as a latin1 string.
   * @throws RpcError userEmpty, authOldRevision, permissionDenied
   */
  checkKey(caller: AuthCaller, kind: "read" | "write", key: string): void {
    if (this.#isEnabled) this.#check(caller, kind, key, "");
  }

  #check(
    { username, authRevision }: AuthCaller,
    kind: keyof PermittedRanges,
    key: string,
    rangeEnd: string,
  ): void {
    if (authRevision === 0) throw RPC_ERRORS.userEmpty;
    if (authRevision < this.#revision) throw RPC_ERRORS.authOldRevision;
    const user = this.#users.get(username);
    if (user === undefined) throw RPC_ERRORS.permissionDenied;
    if (user.roles.includes(ROOT_NAME)) return;
    if (!this.#getPermittedRanges(username, user)[kind].covers(key, rangeEnd))
      throw RPC_ERRORS.permissionDenied;
  }

  #getPermittedRanges(name: string, user: User): PermittedRanges {
    const known = this.#permitted.get(name);
    if (known !== undefined) return known;
    const all = user.roles.flatMap((role) => this.#roles.get(role)?.keyPermission ?? []);
    const permitted = {
      read: buildKeyRanges(all, Permission_Type.READ),
      write: buildKeyRanges(all, Permission_Type.WRITE),
    };
    this.#permitted.set(name, permitted);
    return permitted;
  }

  /**
   * Returns the hash to store: the one in the request, or a new one if the request has a plain password.
   * @throws RpcError noPasswordUser, which is etcd's error for invalid base64.
   */
  #resolvePasswordHash(password: string, hashedPassword: string): Uint8Array {
    if (password !== "" && hashedPassword === "") return utf8Encode(this.#options.hashPassword(password));
    const hash = decodeBase64(hashedPassword);
    if (hash === undefined) throw RPC_ERRORS.noPasswordUser;
    return hash;
  }

  /** @throws RpcError userNotFound */
  #requireUser(name: string): User {
    const user = this.#users.get(name);
    if (user === undefined) throw RPC_ERRORS.userNotFound;
    return user;
  }

  /** @throws RpcError roleNotFound */
  #requireRole(name: string): Role {
    const role = this.#roles.get(name);
    if (role === undefined) throw RPC_ERRORS.roleNotFound;
    return role;
  }

  #putUser(name: string, user: User): void {
    this.#users.set(name, user);
    this.#backend.put("authUsers", toBucketKey(name), encodeMessage(UserSchema, user));
  }

  #putRole(name: string, role: Role): void {
    const value = encodeMessage(RoleSchema, role);
    // Keep a copy, because the keys in `role` are views into a log entry.
    this.#roles.set(name, decodeMessage(RoleSchema, value));
    this.#backend.put("authRoles", toBucketKey(name), value);
  }

  #incrementRevision(): void {
    this.#revision += 1;
    this.#permitted.clear();
    this.#backend.put("auth", REVISION_KEY, encodeUint64(this.#revision));
  }
}

/** Names are stored as UTF-8. */
const toBucketKey = (name: string): string => decodeLatin1(encodeRawText(name));
const fromBucketKey = (key: string): string => decodeRawText(encodeLatin1(key));

/** Sorts by UTF-8 bytes, as Go does. */
function sortNames(names: readonly string[]): string[] {
  return names.map(toBucketKey).toSorted().map(fromBucketKey);
}

const hasLessKey = (a: Permission, b: Permission): boolean => decodeLatin1(a.key) < decodeLatin1(b.key);

function buildKeyRanges(permissions: readonly Permission[], type: Permission_Type): KeyRanges {
  return new KeyRanges(
    permissions
      .filter(({ permType }) => permType === type || permType === Permission_Type.READWRITE)
      .map(({ key, rangeEnd }) => [decodeLatin1(key), decodeLatin1(rangeEnd)]),
  );
}

const hasNoPassword = (user: User): boolean => user.options?.noPassword ?? false;

const withoutRole = (user: User, role: string): User => ({
  ...user,
  roles: user.roles.filter((held) => held !== role),
});
