/** `/v2/auth/users`, `/v2/auth/roles`, `/v2/auth/enable`. Source: etcd `server/etcdserver/api/v2http/client_auth.go`. */
import { RefusedError } from "../../../../lib/errors.ts";
import { goString } from "../../../../lib/go-json.ts";
import type { Logger } from "../../../../lib/logger.ts";
import { ApiError } from "../../../replica/api-error.ts";
import { cleanPath } from "../../../state/v2store/path.ts";
import {
  type Answer,
  emptyAnswer,
  type Headers,
  JSON_HEADERS,
  jsonAnswer,
  messageError,
  methodNotAllowed,
  v2ErrorAnswer,
} from "../../http/answer.ts";
import type { Exchange, Handler } from "../../http/exchange.ts";
import { parseParameters } from "../../http/go-query.ts";
import { readJsonBody } from "../../http/json-body.ts";
import type { Json } from "../../http/json-splitter.ts";
import { firstJsonValue } from "../json-value.ts";
import { type AuthStore, TreeRefusal } from "./auth-store.ts";
import type { Gate } from "./gate.ts";
import {
  AuthRefusal,
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  isEmpty,
  type User,
} from "./permissions.ts";

export interface AuthRoutesOptions {
  readonly store: AuthStore;
  readonly gate: Gate;
  readonly clusterId: bigint;
  readonly logger: Logger;
}

export interface AuthRoutes {
  readonly users: Handler;
  readonly roles: Handler;
  readonly enable: Handler;
}

const NAMED_ALLOW = "GET,PUT,DELETE";

export function createAuthRoutes({ store, gate, clusterId, logger }: AuthRoutesOptions): AuthRoutes {
  const clusterHeaders: Headers = ["X-Etcd-Cluster-Id", clusterId.toString(16)];
  const ok = (body: string, status = 200): Answer => jsonAnswer(status, `${body}\n`, clusterHeaders);
  const done = (): Answer => emptyAnswer(200, [...clusterHeaders, ...JSON_HEADERS]);

  /** Runs an action that requires the root role, and converts its errors to responses. */
  const asRoot = async (exchange: Exchange, run: () => Answer | Promise<Answer>): Promise<Answer> => {
    try {
      if (!(await gate.isRoot(exchange))) return messageError(401, "Insufficient credentials");
      return await run();
    } catch (error) {
      return failure(error);
    }
  };

  const failure = (error: unknown): Answer => {
    if (error instanceof AuthRefusal) return messageError(error.status, error.message, clusterHeaders);
    if (error instanceof TreeRefusal) return v2ErrorAnswer(error.error, clusterHeaders);
    if (!(error instanceof ApiError) && !(error instanceof RefusedError)) throw error;
    logger.warn("unexpected v2 response error", { "internal-server-error": error.message });
    return messageError(500, "Internal Server Error", clusterHeaders);
  };

  const refuse = (message: string): Answer => messageError(400, message, clusterHeaders);

  const bodyOf = async (exchange: Exchange): Promise<Json | undefined> => {
    const body = await readJsonBody(exchange);
    return body === undefined ? undefined : firstJsonValue(body.toString());
  };

  /** No parameter is used, but etcd rejects a malformed query. */
  const checkQuery = (exchange: Exchange): void => {
    const { error } = parseParameters(exchange.query);
    if (error !== undefined) throw new RefusedError("bad_query", error);
  };

  const allRoles = (exchange: Exchange): Answer => {
    const roles = store.roleNames().map((name) => {
      const role = store.role(name);
      if (role === undefined) throw new AuthRefusal(404, `Role ${name} does not exist.`);
      return encodeRole(role);
    });
    checkQuery(exchange);
    return ok(`{"roles":[${roles.join(",")}]}`);
  };

  const allUsers = (exchange: Exchange): Answer => {
    checkQuery(exchange);
    const users = store.userNames().map((name) => {
      const user = store.user(name);
      if (user === undefined) throw new AuthRefusal(404, `User ${name} does not exist.`);
      return withRoles(user, "skip");
    });
    return ok(`{"users":${users.length === 0 ? "null" : `[${users.join(",")}]`}}`);
  };

  /** @param missing How to treat a role that does not exist. */
  const withRoles = ({ user, roles }: User, missing: "skip" | "refuse"): string => {
    const found: string[] = [];
    for (const name of roles ?? []) {
      const role = store.role(name);
      if (role !== undefined) found.push(encodeRole(role));
      else if (missing === "refuse") throw new AuthRefusal(404, `Role ${name} does not exist.`);
    }
    return `{"user":${goString(user)}${found.length === 0 ? "" : `,"roles":[${found.join(",")}]`}}`;
  };

  const oneUser = async (exchange: Exchange, name: string): Promise<Answer> => {
    if (exchange.method === "GET") {
      const user = store.user(name);
      if (user === undefined) throw new AuthRefusal(404, `User ${name} does not exist.`);
      checkQuery(exchange);
      return ok(withRoles(user, "refuse"));
    }
    if (exchange.method === "DELETE") {
      await store.deleteUser(name);
      return done();
    }
    const requested = decodeUser(await bodyOf(exchange));
    if (requested === undefined) return refuse("Invalid JSON in request body.");
    if (requested.user !== name) return refuse("User JSON name does not match the name in the URL");
    const withoutPassword = (user: User): string => encodeUser({ ...user, password: "" });
    const hasRoles = (requested.roles?.length ?? 0) > 0;
    if ((requested.grant?.length ?? 0) > 0 || (requested.revoke?.length ?? 0) > 0) {
      if (hasRoles) return refuse("User JSON contains both roles and grant/revoke");
      return ok(withoutPassword(await store.updateUser(requested)));
    }
    if (hasRoles) return ok(withoutPassword(await store.createUser(requested)));
    const { user, created } = await store.createOrUpdateUser(requested);
    return ok(withoutPassword(user), created ? 201 : 200);
  };

  const oneRole = async (exchange: Exchange, name: string): Promise<Answer> => {
    if (exchange.method === "GET") {
      const role = store.role(name);
      if (role === undefined) throw new AuthRefusal(404, `Role ${name} does not exist.`);
      return ok(encodeRole(role));
    }
    if (exchange.method === "DELETE") {
      await store.deleteRole(name);
      return done();
    }
    const requested = decodeRole(await bodyOf(exchange));
    if (requested === undefined) return refuse("Invalid JSON in request body.");
    if (requested.role !== name) return refuse("Role JSON name does not match the name in the URL");
    if (isEmpty(requested.grant) && isEmpty(requested.revoke)) {
      await store.createRole(requested);
      return ok(encodeRole(requested), 201);
    }
    if (!isEmpty(requested.permissions))
      return refuse("Role JSON contains both permissions and grant/revoke");
    return ok(encodeRole(await store.updateRole(requested)));
  };

  const collection =
    (
      prefix: string,
      all: (exchange: Exchange) => Answer,
      one: (exchange: Exchange, name: string) => Promise<Answer>,
    ): Handler =>
    (exchange) => {
      const [name = "", ...deeper] = cleanPath(exchange.path)
        .slice(prefix.length + 1)
        .split("/");
      if (deeper.length > 0) return messageError(400, "Invalid path");
      if (name === "") {
        if (exchange.method !== "GET") return methodNotAllowed("GET");
        return asRoot(exchange, () => all(exchange));
      }
      if (!NAMED_ALLOW.split(",").includes(exchange.method)) return methodNotAllowed(NAMED_ALLOW);
      return asRoot(exchange, () => one(exchange, name));
    };

  const enable: Handler = (exchange) => {
    if (exchange.method === "GET") return ok(`{"enabled":${store.enabled}}`);
    if (exchange.method !== "PUT" && exchange.method !== "DELETE") return methodNotAllowed(NAMED_ALLOW);
    return asRoot(exchange, async () => {
      // etcd also reads the flag here, and `/v2/stats/store` counts every read.
      void store.enabled;
      await (exchange.method === "PUT" ? store.enable() : store.disable());
      return done();
    });
  };

  return {
    users: collection("/v2/auth/users", allUsers, oneUser),
    roles: collection("/v2/auth/roles", allRoles, oneRole),
    enable,
  };
}
