/**
 * Users, roles and what they may, as the log left them; kept in buckets `auth`, `authUsers` and `authRoles` as etcd keeps
 * them, to the byte. Pure: whose token it is depends on time, which is an argument, and plain passwords of old members
 * are hashed by a function that is given. Source: etcd `server/auth/store.go`.
 *
 * Every change raises the revision by one; a refused one changes nothing. (Enabling raises nothing: what it changes is
 * who is asked, not who may do what.)
 */

import { decodeBase64 } from "../../../lib/base64.ts";
import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { rawOfText, textOfRaw } from "../../../lib/raw-text.ts";
import { utf8Decode, utf8Encode } from "../../../lib/utf8.ts";
import {
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  type Permission,
  PermissionType,
  type Role,
  type User,
} from "../../../wire/proto/gen/auth.ts";
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
} from "../../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import { EMPTY_BYTES } from "../../../wire/proto/wire.ts";
import type { Backend } from "../../storage/backend/backend.ts";
import { uint64Bytes, uint64Of } from "../../storage/backend/revision-key.ts";
import { type Caller, ROOT } from "./caller.ts";
import { goSortedWith } from "./go-sort.ts";
import { isKeyRange, KeyRanges } from "./key-ranges.ts";
import type { SimpleTokens } from "./simple-tokens.ts";

const ENABLED_KEY = "authEnabled";
const REVISION_KEY = "authRevision";
const ON = new Uint8Array([1]);
const OFF = new Uint8Array([0]);

export interface AuthOptions {
  /** That are assigned here: they outlive this store where another takes its place. Undefined: others are in use. */
  readonly tokens: SimpleTokens | undefined;
  /** For what an etcd 3.4 proposes, each member by itself; salted, so equal on no two of them. Blocks. */
  readonly hashPassword: (password: string) => string;
}

/** What a user may read and write. */
interface Permitted {
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

export class AuthStore {
  private readonly options: AuthOptions;
  private readonly backend: Backend;
  private readonly users = new Map<string, User>();
  private readonly roles = new Map<string, Role>();
  /** By user, as of the current revision; made when first asked for. */
  private readonly permitted = new Map<string, Permitted>();
  #isEnabled = false;
  #revision = 0;

  /** With the users and roles that the backend has. */
  constructor(backend: Backend, options: AuthOptions) {
    this.options = options;
    this.backend = backend;
    const revision = backend.get("auth", REVISION_KEY);
    if (revision !== undefined) this.#revision = uint64Of(revision);
    else this.raiseRevision();
    this.#isEnabled = backend.get("auth", ENABLED_KEY)?.[0] === 1;
    for (const [key, value] of backend.entries("authUsers")) this.users.set(nameOf(key), decodeUser(value));
    for (const [key, value] of backend.entries("authRoles")) this.roles.set(nameOf(key), decodeRole(value));
    if (!this.#isEnabled) options.tokens?.forgetAll();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** From 1. */
  get revision(): number {
    return this.#revision;
  }

  // --- what goes through the log ---

  /** @throws RpcError rootUserNotExist, rootRoleNotExist */
  enable(): void {
    if (this.#isEnabled) return;
    const root = this.users.get(ROOT);
    if (root === undefined) throw RPC_ERRORS.rootUserNotExist;
    if (!root.roles.includes(ROOT)) throw RPC_ERRORS.rootRoleNotExist;
    this.backend.put("auth", ENABLED_KEY, ON);
    this.#isEnabled = true;
  }

  disable(): void {
    if (!this.#isEnabled) return;
    this.backend.put("auth", ENABLED_KEY, OFF);
    this.raiseRevision();
    this.#isEnabled = false;
    this.options.tokens?.forgetAll();
  }

  /**
   * Somebody whose password was right logs in. A token has a number: an etcd 3.5 takes the index of the entry before, an
   * etcd 3.4 that of the entry itself, and neither knows the other's. Here both are good, whoever gave them out.
   * @param index Of the entry.
   * @returns The token as 3.5 has it; empty where tokens are not this store's.
   * @throws RpcError authNotEnabled, authFailed
   */
  authenticate(name: string, tokenPrefix: string, index: number, now: number): string {
    if (!this.#isEnabled) throw RPC_ERRORS.authNotEnabled;
    const user = this.users.get(name);
    if (user === undefined || hasNoPassword(user)) throw RPC_ERRORS.authFailed;
    const { tokens } = this.options;
    if (tokens === undefined) return "";
    for (const number of [index - 1, index]) tokens.assign(name, `${tokenPrefix}.${number}`, now);
    return `${tokenPrefix}.${index - 1}`;
  }

  /** @throws RpcError userEmpty, userAlreadyExist, noPasswordUser (a hash that is none) */
  addUser({ name, password, hashedPassword, options }: AuthUserAddRequest): void {
    if (name === "") throw RPC_ERRORS.userEmpty;
    if (this.users.has(name)) throw RPC_ERRORS.userAlreadyExist;
    const noPassword = options?.noPassword ?? false;
    const hash = noPassword ? EMPTY_BYTES : this.hashOf(password, hashedPassword);
    this.putUser(name, { name: rawOfText(name), password: hash, roles: [], options: { noPassword } });
    this.raiseRevision();
  }

  /** @throws RpcError invalidAuthManagement, userNotFound */
  deleteUser(name: string): void {
    if (this.#isEnabled && name === ROOT) throw RPC_ERRORS.invalidAuthManagement;
    this.mustHaveUser(name);
    this.users.delete(name);
    this.backend.delete("authUsers", keyOf(name));
    this.raiseRevision();
    this.options.tokens?.forgetUser(name);
  }

  /** A user without a password stays so. @throws RpcError userNotFound, noPasswordUser (a hash that is none) */
  changePassword({ name, password, hashedPassword }: AuthUserChangePasswordRequest): void {
    const user = this.mustHaveUser(name);
    const hash = hasNoPassword(user) ? EMPTY_BYTES : this.hashOf(password, hashedPassword);
    this.putUser(name, { ...user, password: hash });
    this.raiseRevision();
    this.options.tokens?.forgetUser(name);
  }

  /** What the user holds already changes nothing. @throws RpcError userNotFound, roleNotFound */
  grantRole(name: string, role: string): void {
    const user = this.mustHaveUser(name);
    if (role !== ROOT) this.mustHaveRole(role);
    if (user.roles.includes(role)) return;
    this.putUser(name, { ...user, roles: inOrder([...user.roles, role]) });
    this.raiseRevision();
  }

  /** @throws RpcError invalidAuthManagement, userNotFound, roleNotGranted */
  revokeRole(name: string, role: string): void {
    if (this.#isEnabled && name === ROOT && role === ROOT) throw RPC_ERRORS.invalidAuthManagement;
    const user = this.mustHaveUser(name);
    if (!user.roles.includes(role)) throw RPC_ERRORS.roleNotGranted;
    this.putUser(name, withoutRole(user, role));
    this.raiseRevision();
  }

  /** @throws RpcError roleEmpty, roleAlreadyExist */
  addRole(name: string): void {
    if (name === "") throw RPC_ERRORS.roleEmpty;
    if (this.roles.has(name)) throw RPC_ERRORS.roleAlreadyExist;
    this.putRole(name, { name: rawOfText(name), keyPermission: [] });
    this.raiseRevision();
  }

  /** Whoever holds it loses it. @throws RpcError invalidAuthManagement, roleNotFound */
  deleteRole(name: string): void {
    if (this.#isEnabled && name === ROOT) throw RPC_ERRORS.invalidAuthManagement;
    this.mustHaveRole(name);
    this.roles.delete(name);
    this.backend.delete("authRoles", keyOf(name));
    for (const [holder, user] of this.users) {
      if (user.roles.includes(name)) this.putUser(holder, withoutRole(user, name));
    }
    this.raiseRevision();
  }

  /** @throws RpcError permissionNotGiven, invalidAuthManagement (no range), roleNotFound */
  grantPermission({ name, perm }: AuthRoleGrantPermissionRequest): void {
    if (perm === undefined) throw RPC_ERRORS.permissionNotGiven;
    const key = latin1Of(perm.key);
    const rangeEnd = latin1Of(perm.rangeEnd);
    if (!isKeyRange(key, rangeEnd)) throw RPC_ERRORS.invalidAuthManagement;
    const role = this.mustHaveRole(name);
    const kept = role.keyPermission;
    // Only the first with this key is looked at: another with the same end further on stays beside the new one, as in etcd.
    const at = kept.findIndex((other) => latin1Of(other.key) >= key);
    const first = kept[at];
    const isThere =
      first !== undefined && latin1Of(first.key) === key && latin1Of(first.rangeEnd) === rangeEnd;
    this.putRole(name, {
      ...role,
      keyPermission: isThere ? kept.with(at, perm) : goSortedWith(kept, perm, hasLessKey),
    });
    this.raiseRevision();
  }

  /** @throws RpcError roleNotFound, permissionNotGranted */
  revokePermission({ role: name, key, rangeEnd }: AuthRoleRevokePermissionRequest): void {
    const role = this.mustHaveRole(name);
    const [from, to] = [latin1Of(key), latin1Of(rangeEnd)];
    const left = role.keyPermission.filter(
      (perm) => latin1Of(perm.key) !== from || latin1Of(perm.rangeEnd) !== to,
    );
    if (left.length === role.keyPermission.length) throw RPC_ERRORS.permissionNotGranted;
    this.putRole(name, { ...role, keyPermission: left });
    this.raiseRevision();
  }

  // --- what is there ---

  /** @throws RpcError userNotFound */
  rolesOf(name: string): readonly string[] {
    return this.mustHaveUser(name).roles;
  }

  /** @throws RpcError roleNotFound */
  permissionsOf(role: string): readonly Permission[] {
    return this.mustHaveRole(role).keyPermission;
  }

  /** In the order of their bytes. */
  get userNames(): readonly string[] {
    return inOrder([...this.users.keys()]);
  }

  /** In the order of their bytes. */
  get roleNames(): readonly string[] {
    return inOrder([...this.roles.keys()]);
  }

  /** A user who is not there has none. */
  hasRole(name: string, role: string): boolean {
    return this.users.get(name)?.roles.includes(role) ?? false;
  }

  // --- who is it? ---

  /**
   * The hash that a password has to be compared with before `authenticate`, and the revision of that: if there is
   * another one afterwards, all begins anew.
   * @throws RpcError authNotEnabled, authFailed (no such user), noPasswordUser
   */
  passwordHash(name: string): { readonly hash: string; readonly revision: number } {
    if (!this.#isEnabled) throw RPC_ERRORS.authNotEnabled;
    const user = this.users.get(name);
    if (user === undefined) throw RPC_ERRORS.authFailed;
    if (hasNoPassword(user)) throw RPC_ERRORS.noPasswordUser;
    return { hash: utf8Decode(user.password), revision: this.#revision };
  }

  knowsToken(token: string, now: number): boolean {
    return this.options.tokens?.userOf(token, now) !== undefined;
  }

  /** Whose simple token it is: first let this member apply more than `indexOfToken`. @throws RpcError invalidAuthToken */
  callerOfToken(token: string, now: number): Caller {
    const username = this.options.tokens?.userOf(token, now);
    if (username === undefined) throw RPC_ERRORS.invalidAuthToken;
    return { username, authRevision: this.#revision };
  }

  /** Somebody who is known by a certificate, or this member itself as root. */
  callerNamed(username: string): Caller {
    return { username, authRevision: this.#revision };
  }

  // --- may they? Everybody may everything while auth is not enabled ---

  /** Whoever they are, they must be somebody. @throws RpcError userEmpty */
  checkUser({ authRevision }: Caller): void {
    if (this.#isEnabled && authRevision === 0) throw RPC_ERRORS.userEmpty;
  }

  /** @throws RpcError userEmpty, userNotFound, permissionDenied */
  checkAdmin({ username }: Caller): void {
    if (!this.#isEnabled) return;
    if (username === "") throw RPC_ERRORS.userEmpty;
    if (!this.mustHaveUser(username).roles.includes(ROOT)) throw RPC_ERRORS.permissionDenied;
  }

  isAdmin({ username }: Caller): boolean {
    return !this.#isEnabled || this.hasRole(username, ROOT);
  }

  /** @param rangeEnd Empty: the one key. @throws RpcError userEmpty, authOldRevision, permissionDenied */
  checkRead(caller: Caller, key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES): void {
    if (this.#isEnabled) this.check(caller, "read", latin1Of(key), latin1Of(rangeEnd));
  }

  /** @param rangeEnd Empty: the one key. @throws RpcError userEmpty, authOldRevision, permissionDenied */
  checkWrite(caller: Caller, key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES): void {
    if (this.#isEnabled) this.check(caller, "write", latin1Of(key), latin1Of(rangeEnd));
  }

  /** The same for one key that is a latin1 string. @throws RpcError userEmpty, authOldRevision, permissionDenied */
  checkKey(caller: Caller, kind: "read" | "write", key: string): void {
    if (this.#isEnabled) this.check(caller, kind, key, "");
  }

  private check(
    { username, authRevision }: Caller,
    kind: keyof Permitted,
    key: string,
    rangeEnd: string,
  ): void {
    if (authRevision === 0) throw RPC_ERRORS.userEmpty;
    if (authRevision < this.#revision) throw RPC_ERRORS.authOldRevision;
    const user = this.users.get(username);
    if (user === undefined) throw RPC_ERRORS.permissionDenied;
    if (user.roles.includes(ROOT)) return;
    if (!this.permittedTo(username, user)[kind].holds(key, rangeEnd)) throw RPC_ERRORS.permissionDenied;
  }

  private permittedTo(name: string, user: User): Permitted {
    const known = this.permitted.get(name);
    if (known !== undefined) return known;
    const all = user.roles.flatMap((role) => this.roles.get(role)?.keyPermission ?? []);
    const permitted = {
      read: rangesOf(all, PermissionType.read),
      write: rangesOf(all, PermissionType.write),
    };
    this.permitted.set(name, permitted);
    return permitted;
  }

  /** @throws RpcError noPasswordUser: as etcd says of a hash that is not in base64. */
  private hashOf(password: string, hashedPassword: string): Uint8Array {
    if (password !== "" && hashedPassword === "") return utf8Encode(this.options.hashPassword(password));
    const hash = decodeBase64(hashedPassword);
    if (hash === undefined) throw RPC_ERRORS.noPasswordUser;
    return hash;
  }

  /** @throws RpcError userNotFound */
  private mustHaveUser(name: string): User {
    const user = this.users.get(name);
    if (user === undefined) throw RPC_ERRORS.userNotFound;
    return user;
  }

  /** @throws RpcError roleNotFound */
  private mustHaveRole(name: string): Role {
    const role = this.roles.get(name);
    if (role === undefined) throw RPC_ERRORS.roleNotFound;
    return role;
  }

  private putUser(name: string, user: User): void {
    this.users.set(name, user);
    this.backend.put("authUsers", keyOf(name), encodeUser(user));
  }

  private putRole(name: string, role: Role): void {
    const value = encodeRole(role);
    // Not as it came: its keys are views of an entry of the log.
    this.roles.set(name, decodeRole(value));
    this.backend.put("authRoles", keyOf(name), value);
  }

  private raiseRevision(): void {
    this.#revision += 1;
    this.permitted.clear();
    this.backend.put("auth", REVISION_KEY, uint64Bytes(this.#revision));
  }
}

/** Names are kept as UTF-8. */
const keyOf = (name: string): string => latin1Of(rawOfText(name));
const nameOf = (key: string): string => textOfRaw(bytesOfLatin1(key));

/** By the bytes of their UTF-8, as Go compares strings. */
function inOrder(names: readonly string[]): readonly string[] {
  return names.map(keyOf).toSorted().map(nameOf);
}

const hasLessKey = (a: Permission, b: Permission): boolean => latin1Of(a.key) < latin1Of(b.key);

function rangesOf(permissions: readonly Permission[], type: PermissionType): KeyRanges {
  return new KeyRanges(
    permissions
      .filter(({ permType }) => permType === type || permType === PermissionType.readwrite)
      .map(({ key, rangeEnd }) => [latin1Of(key), latin1Of(rangeEnd)]),
  );
}

const hasNoPassword = (user: User): boolean => user.options?.noPassword ?? false;

const withoutRole = (user: User, role: string): User => ({
  ...user,
  roles: user.roles.filter((held) => held !== role),
});
