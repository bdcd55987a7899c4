/**
 * Stores v2 users and roles under `/2` in the v2 store. It proposes the same requests as etcd, so that every member of
 * a mixed cluster can serve them. Source: etcd `server/etcdserver/api/v2auth/{auth,auth_requests}.go`.
 */
import { RefusedError } from "../../../../lib/errors.ts";
import type { Logger } from "../../../../lib/logger.ts";
import type { Request } from "../../../../wire/proto/request.ts";
import { EMPTY_REQUEST } from "../../../../wire/proto/request.ts";
import type { Event } from "../../../state/v2store/event.ts";
import { compareAsBytes, nameOf } from "../../../state/v2store/path.ts";
import { V2Error } from "../../../state/v2store/v2-error.ts";
import type { Passwords } from "../../passwords.ts";
import { firstJsonValue } from "../json-value.ts";
import type { NodePort } from "../node-port.ts";
import { nowNanoseconds } from "../wall-clock.ts";
import {
  AuthRefusal,
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  GUEST,
  GUEST_ROLE,
  mergeRole,
  mergeUser,
  ROOT,
  ROOT_ROLE,
  type Role,
  type User,
  withRootRole,
} from "./permissions.ts";

const ROOT_PATH = "/2";

/** The v2 store rejected a request for an auth record. */
export class TreeRefusal extends Error {
  readonly error: V2Error;
  constructor(error: V2Error) {
    super(error.name);
    this.name = "TreeRefusal";
    this.error = error;
  }
}

export interface AuthStore {
  /** By record this member has applied. */
  readonly enabled: boolean;
  /** By record this member has applied; undefined: there is none that can be read. */
  user(name: string): User | undefined;
  role(name: string): Role | undefined;
  /** Sorted. */
  userNames(): readonly string[];
  roleNames(): readonly string[];

  // All of these: @throws AuthRefusal, TreeRefusal, ApiError.
  createUser(user: User): Promise<User>;
  /** Of an existing one the password is changed. */
  createOrUpdateUser(user: User): Promise<{ readonly user: User; readonly created: boolean }>;
  updateUser(user: User): Promise<User>;
  deleteUser(name: string): Promise<void>;
  createRole(role: Role): Promise<void>;
  updateRole(role: Role): Promise<Role>;
  deleteRole(name: string): Promise<void>;
  enable(): Promise<void>;
  disable(): Promise<void>;
}

export function createAuthStore(node: NodePort, passwords: Passwords, logger: Logger): AuthStore {
  let areDirectoriesMade = false;

  const read = (path: string): Event | V2Error =>
    node.store.get(`${ROOT_PATH}${path}`, false, false, nowNanoseconds());

  /** Names with a slash are never found. They could otherwise reach keys that any client may write (`../../1/key`). */
  const recordOf = (kind: "users" | "roles", name: string): string | undefined => {
    const event = name.includes("/") ? undefined : read(`/${kind}/${name}`);
    return event === undefined || event instanceof V2Error ? undefined : (event.node.value ?? "");
  };

  const propose = async (request: Partial<Request> & Pick<Request, "method" | "path">): Promise<Event> => {
    const result = await node.propose({ ...EMPTY_REQUEST, ...request });
    if (result instanceof V2Error) throw new TreeRefusal(result);
    return result;
  };

  /** @returns undefined if the key does not exist. */
  const readThroughLog = async (path: string): Promise<string | undefined> => {
    try {
      const event = await propose({ method: "QGET", path: `${ROOT_PATH}${path}` });
      return event.node.value ?? "";
    } catch (error) {
      if (isRefused(error, "keyNotFound")) return undefined;
      throw error;
    }
  };

  const create = async (request: Partial<Request> & Pick<Request, "path">): Promise<void> => {
    try {
      await propose({ ...request, method: "PUT", prevExist: false });
    } catch (error) {
      if (!isRefused(error, "nodeExist")) throw error;
    }
  };

  const makeDirectories = async (): Promise<void> => {
    if (areDirectoriesMade) return;
    for (const path of [ROOT_PATH, `${ROOT_PATH}/users/`, `${ROOT_PATH}/roles/`]) {
      await create({ path, dir: true });
    }
    await create({ path: `${ROOT_PATH}/enabled`, val: "false" });
    areDirectoriesMade = true;
  };

  const write = async (path: string, val: string, prevExist: boolean): Promise<void> => {
    await makeDirectories();
    await propose({ method: "PUT", path: `${ROOT_PATH}${path}`, val, prevExist });
  };

  const remove = async (path: string): Promise<void> => {
    await makeDirectories();
    await propose({ method: "DELETE", path: `${ROOT_PATH}${path}`, prevExist: true });
  };

  const currentUser = async (name: string): Promise<User> => {
    const json = await readThroughLog(`/users/${name}`);
    if (json === undefined) throw new AuthRefusal(404, `User ${name} does not exist.`);
    return userOf(json) ?? unreadable(`user ${name}`);
  };

  const currentRole = async (name: string): Promise<Role> => {
    const json = await readThroughLog(`/roles/${name}`);
    if (json === undefined) throw new AuthRefusal(404, `Role ${name} does not exist.`);
    return roleOf(json) ?? unreadable(`role ${name}`);
  };

  const store: AuthStore = {
    get enabled() {
      const event = read("/enabled");
      if (event instanceof V2Error) return false;
      const { value } = event.node;
      if (value !== "true" && value !== "false")
        logger.warn("internal bookkeeping value for enabled isn't valid JSON", { value });
      return value === "true";
    },
    user(name) {
      const json = recordOf("users", name);
      return json === undefined ? undefined : userOf(json);
    },
    role(name) {
      if (name === ROOT) return ROOT_ROLE;
      const json = recordOf("roles", name);
      return json === undefined ? undefined : roleOf(json);
    },
    userNames: () => namesIn(read("/users/")).toSorted(compareAsBytes),
    roleNames: () => [ROOT, ...namesIn(read("/roles/"))].toSorted(compareAsBytes),

    async createUser(given) {
      const user = withRootRole(given);
      if (user.password === "")
        throw new AuthRefusal(400, `Cannot create user ${user.user} with an empty password`);
      const hashed = { ...user, password: await passwords.hash(user.password) };
      await write(`/users/${user.user}`, encodeUser(hashed), false).catch((error: unknown) => {
        throw isRefused(error, "nodeExist")
          ? new AuthRefusal(409, `User ${user.user} already exists.`)
          : error;
      });
      logger.info("created a user", { "user-name": user.user });
      return hashed;
    },
    async createOrUpdateUser(user) {
      const exists = await currentUser(user.user).then(
        () => true,
        () => false,
      );
      if (exists) return { user: await store.updateUser(user), created: false };
      return { user: await store.createUser(user), created: true };
    },
    async updateUser(change) {
      const old = await currentUser(change.user);
      const hash = change.password === "" ? "" : await passwords.hash(change.password);
      const updated = mergeUser(old, change, hash);
      if (encodeUser(updated) === encodeUser(old)) {
        throw new AuthRefusal(400, "User not updated. Use grant/revoke/password to update the user.");
      }
      await write(`/users/${change.user}`, encodeUser(updated), true);
      logger.info("updated a user", { "user-name": change.user });
      return updated;
    },
    async deleteUser(name) {
      if (store.enabled && name === ROOT)
        throw new AuthRefusal(403, "Cannot delete root user while auth is enabled.");
      await remove(`/users/${name}`).catch((error: unknown) => {
        throw isRefused(error, "keyNotFound") ? new AuthRefusal(404, `User ${name} does not exist`) : error;
      });
      logger.info("deleted a user", { "user-name": name });
    },
    async createRole(role) {
      refuseRoot(role.role);
      await write(`/roles/${role.role}`, encodeRole(role), false).catch((error: unknown) => {
        throw isRefused(error, "nodeExist")
          ? new AuthRefusal(409, `Role ${role.role} already exists.`)
          : error;
      });
      logger.info("created a new role", { "role-name": role.role });
    },
    async updateRole(change) {
      refuseRoot(change.role);
      const old = await currentRole(change.role);
      const updated = mergeRole(old, change);
      if (encodeRole(updated) === encodeRole(old)) {
        throw new AuthRefusal(400, "Role not updated. Use grant/revoke to update the role.");
      }
      await write(`/roles/${change.role}`, encodeRole(updated), true);
      logger.info("updated a new role", { "role-name": change.role });
      return updated;
    },
    async deleteRole(name) {
      refuseRoot(name);
      await remove(`/roles/${name}`).catch((error: unknown) => {
        throw isRefused(error, "keyNotFound") ? new AuthRefusal(404, `Role ${name} doesn't exist.`) : error;
      });
      logger.info("delete a new role", { "role-name": name });
    },
    async enable() {
      if (store.enabled) throw new AuthRefusal(409, "already enabled");
      await currentUser(ROOT).catch(() => {
        throw new AuthRefusal(409, "No root user available, please create one");
      });
      await currentRole(GUEST).catch(async () => {
        logger.info("no guest role access found; creating default", { "role-name": GUEST });
        await store.createRole(GUEST_ROLE);
      });
      await write("/enabled", "true", true);
      logger.info("enabled auth");
    },
    async disable() {
      if (!store.enabled) throw new AuthRefusal(409, "already disabled");
      await write("/enabled", "false", true);
      logger.info("disabled auth");
    },
  };
  return store;
}

function refuseRoot(name: string): void {
  if (name === ROOT) throw new AuthRefusal(403, `Cannot modify role ${name}: is root role.`);
}

function isRefused(error: unknown, name: V2Error["name"]): boolean {
  return error instanceof TreeRefusal && error.error.name === name;
}

function namesIn(event: Event | V2Error): string[] {
  return event instanceof V2Error ? [] : (event.node.nodes ?? []).map(({ key }) => nameOf(key));
}

function userOf(json: string): User | undefined {
  const user = decodeUser(firstJsonValue(json));
  return user === undefined ? undefined : withRootRole(user);
}

function roleOf(json: string): Role | undefined {
  return decodeRole(firstJsonValue(json));
}

/** A record can only be unreadable if another program wrote to `/2`. */
function unreadable(record: string): never {
  throw new RefusedError("auth_record", `the JSON of ${record} below ${ROOT_PATH} cannot be read`);
}
