/**
 * Stores v2 users and roles under `/2` in the v2 store. It proposes the same requests as etcd, so that every member of
 * a mixed cluster can serve them. Source: etcd `server/etcdserver/api/v2auth/{auth,auth_requests}.go`.
 */

import type { Logger } from "pino";
import { EMPTY_REQUEST, type Request } from "#etcd-api/proto/request.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import { compareAsBytes, getBaseName } from "#etcd-core/state/v2store/path.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Passwords } from "#node/api/passwords.ts";
import { parseFirstJsonValue } from "../json-value.ts";
import type { V2Node } from "../v2-node.ts";
import { nowNanoseconds } from "../wall-clock.ts";
import {
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  GUEST_ROLE,
  mergeRole,
  mergeUser,
  ROOT_ROLE,
  V2_GUEST,
  V2_ROOT,
  V2AuthError,
  type V2Role,
  type V2User,
  withRootRole,
} from "./permissions.ts";

const ROOT_PATH = "/2";

/** The v2 store rejected a request for an auth record. */
export class AuthStoreError extends Error {
  readonly error: V2Error;
  constructor(error: V2Error) {
    super(error.name);
    this.name = "AuthStoreError";
    this.error = error;
  }
}

/**
 * Synchronous methods read this member's applied state. Asynchronous methods go through the log, and may throw
 * V2AuthError, AuthStoreError or ApiError.
 */
export class V2AuthStore {
  readonly #node: V2Node;
  readonly #passwords: Passwords;
  readonly #logger: Logger;
  #hasDirectories = false;

  constructor(node: V2Node, passwords: Passwords, logger: Logger) {
    this.#node = node;
    this.#passwords = passwords;
    this.#logger = logger;
  }

  get enabled(): boolean {
    const event = this.#read("/enabled");
    if (event instanceof V2Error) return false;
    const { value } = event.node;
    if (value !== "true" && value !== "false")
      this.#logger.warn({ value }, "internal bookkeeping value for enabled isn't valid JSON");
    return value === "true";
  }

  /** Returns a user, or undefined if the record is missing or unreadable. */
  findUser(name: string): V2User | undefined {
    const json = this.#readRecord("users", name);
    return json === undefined ? undefined : parseUser(json);
  }

  findRole(name: string): V2Role | undefined {
    if (name === V2_ROOT) return ROOT_ROLE;
    const json = this.#readRecord("roles", name);
    return json === undefined ? undefined : parseRole(json);
  }

  listUserNames(): readonly string[] {
    return listChildNames(this.#read("/users/")).toSorted(compareAsBytes);
  }

  listRoleNames(): readonly string[] {
    return [V2_ROOT, ...listChildNames(this.#read("/roles/"))].toSorted(compareAsBytes);
  }

  async createUser(requested: V2User): Promise<V2User> {
    const user = withRootRole(requested);
    if (user.password === "")
      throw new V2AuthError(400, `Cannot create user ${user.user} with an empty password`);
    const hashed = { ...user, password: await this.#passwords.hash(user.password) };
    await this.#write(`/users/${user.user}`, encodeUser(hashed), false).catch((error: unknown) => {
      throw isStoreError(error, "nodeExist")
        ? new V2AuthError(409, `User ${user.user} already exists.`)
        : error;
    });
    this.#logger.info({ "user-name": user.user }, "created a user");
    return hashed;
  }

  async createOrUpdateUser(user: V2User): Promise<{ readonly user: V2User; readonly created: boolean }> {
    const exists = await this.#fetchUser(user.user).then(
      () => true,
      () => false,
    );
    if (exists) return { user: await this.updateUser(user), created: false };
    return { user: await this.createUser(user), created: true };
  }

  async updateUser(change: V2User): Promise<V2User> {
    const old = await this.#fetchUser(change.user);
    const hash = change.password === "" ? "" : await this.#passwords.hash(change.password);
    const updated = mergeUser(old, change, hash);
    if (encodeUser(updated) === encodeUser(old)) {
      throw new V2AuthError(400, "User not updated. Use grant/revoke/password to update the user.");
    }
    await this.#write(`/users/${change.user}`, encodeUser(updated), true);
    this.#logger.info({ "user-name": change.user }, "updated a user");
    return updated;
  }

  async deleteUser(name: string): Promise<void> {
    if (this.enabled && name === V2_ROOT)
      throw new V2AuthError(403, "Cannot delete root user while auth is enabled.");
    await this.#remove(`/users/${name}`).catch((error: unknown) => {
      throw isStoreError(error, "keyNotFound") ? new V2AuthError(404, `User ${name} does not exist`) : error;
    });
    this.#logger.info({ "user-name": name }, "deleted a user");
  }

  async createRole(role: V2Role): Promise<void> {
    checkNotRoot(role.role);
    await this.#write(`/roles/${role.role}`, encodeRole(role), false).catch((error: unknown) => {
      throw isStoreError(error, "nodeExist")
        ? new V2AuthError(409, `Role ${role.role} already exists.`)
        : error;
    });
    this.#logger.info({ "role-name": role.role }, "created a new role");
  }

  async updateRole(change: V2Role): Promise<V2Role> {
    checkNotRoot(change.role);
    const old = await this.#fetchRole(change.role);
    const updated = mergeRole(old, change);
    if (encodeRole(updated) === encodeRole(old)) {
      throw new V2AuthError(400, "Role not updated. Use grant/revoke to update the role.");
    }
    await this.#write(`/roles/${change.role}`, encodeRole(updated), true);
    this.#logger.info({ "role-name": change.role }, "updated a new role");
    return updated;
  }

  async deleteRole(name: string): Promise<void> {
    checkNotRoot(name);
    await this.#remove(`/roles/${name}`).catch((error: unknown) => {
      throw isStoreError(error, "keyNotFound") ? new V2AuthError(404, `Role ${name} doesn't exist.`) : error;
    });
    this.#logger.info({ "role-name": name }, "delete a new role");
  }

  async enable(): Promise<void> {
    if (this.enabled) throw new V2AuthError(409, "already enabled");
    await this.#fetchUser(V2_ROOT).catch(() => {
      throw new V2AuthError(409, "No root user available, please create one");
    });
    await this.#fetchRole(V2_GUEST).catch(async () => {
      this.#logger.info({ "role-name": V2_GUEST }, "no guest role access found; creating default");
      await this.createRole(GUEST_ROLE);
    });
    await this.#write("/enabled", "true", true);
    this.#logger.info("enabled auth");
  }

  async disable(): Promise<void> {
    if (!this.enabled) throw new V2AuthError(409, "already disabled");
    await this.#write("/enabled", "false", true);
    this.#logger.info("disabled auth");
  }

  #read(path: string): Event | V2Error {
    return this.#node.store.get(`${ROOT_PATH}${path}`, false, false, nowNanoseconds());
  }

  /**
   * Reads the JSON of a user or role. A name with a slash is never found, because `../../1/key` could otherwise reach a
   * key that any client may write.
   */
  #readRecord(kind: "users" | "roles", name: string): string | undefined {
    const event = name.includes("/") ? undefined : this.#read(`/${kind}/${name}`);
    return event === undefined || event instanceof V2Error ? undefined : (event.node.value ?? "");
  }

  async #propose(request: Partial<Request> & Pick<Request, "method" | "path">): Promise<Event> {
    const result = await this.#node.propose({ ...EMPTY_REQUEST, ...request });
    if (result instanceof V2Error) throw new AuthStoreError(result);
    return result;
  }

  /** Reads a key with a quorum read. Returns undefined if the key does not exist. */
  async #readThroughLog(path: string): Promise<string | undefined> {
    try {
      const event = await this.#propose({ method: "QGET", path: `${ROOT_PATH}${path}` });
      return event.node.value ?? "";
    } catch (error) {
      if (isStoreError(error, "keyNotFound")) return undefined;
      throw error;
    }
  }

  async #create(request: Partial<Request> & Pick<Request, "path">): Promise<void> {
    try {
      await this.#propose({ ...request, method: "PUT", prevExist: false });
    } catch (error) {
      if (!isStoreError(error, "nodeExist")) throw error;
    }
  }

  async #makeDirectories(): Promise<void> {
    if (this.#hasDirectories) return;
    for (const path of [ROOT_PATH, `${ROOT_PATH}/users/`, `${ROOT_PATH}/roles/`]) {
      await this.#create({ path, dir: true });
    }
    await this.#create({ path: `${ROOT_PATH}/enabled`, val: "false" });
    this.#hasDirectories = true;
  }

  async #write(path: string, val: string, prevExist: boolean): Promise<void> {
    await this.#makeDirectories();
    await this.#propose({ method: "PUT", path: `${ROOT_PATH}${path}`, val, prevExist });
  }

  async #remove(path: string): Promise<void> {
    await this.#makeDirectories();
    await this.#propose({ method: "DELETE", path: `${ROOT_PATH}${path}`, prevExist: true });
  }

  async #fetchUser(name: string): Promise<V2User> {
    const json = await this.#readThroughLog(`/users/${name}`);
    if (json === undefined) throw new V2AuthError(404, `User ${name} does not exist.`);
    return parseUser(json) ?? throwUnreadable(`user ${name}`);
  }

  async #fetchRole(name: string): Promise<V2Role> {
    const json = await this.#readThroughLog(`/roles/${name}`);
    if (json === undefined) throw new V2AuthError(404, `Role ${name} does not exist.`);
    return parseRole(json) ?? throwUnreadable(`role ${name}`);
  }
}

function checkNotRoot(name: string): void {
  if (name === V2_ROOT) throw new V2AuthError(403, `Cannot modify role ${name}: is root role.`);
}

function isStoreError(error: unknown, name: V2Error["name"]): boolean {
  return error instanceof AuthStoreError && error.error.name === name;
}

function listChildNames(event: Event | V2Error): string[] {
  return event instanceof V2Error ? [] : (event.node.nodes ?? []).map(({ key }) => getBaseName(key));
}

function parseUser(json: string): V2User | undefined {
  const user = decodeUser(parseFirstJsonValue(json));
  return user === undefined ? undefined : withRootRole(user);
}

function parseRole(json: string): V2Role | undefined {
  return decodeRole(parseFirstJsonValue(json));
}

/** A record can only be unreadable if another program wrote to `/2`. */
function throwUnreadable(record: string): never {
  throw new RefusedError("auth_record", `the JSON of ${record} below ${ROOT_PATH} cannot be read`);
}
