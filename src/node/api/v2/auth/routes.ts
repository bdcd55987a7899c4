/** `/v2/auth/users`, `/v2/auth/roles`, `/v2/auth/enable`. Source: etcd `server/etcdserver/api/v2http/client_auth.go`. */

import type { Logger } from "pino";
import { cleanPath } from "#etcd-core/state/v2store/path.ts";
import { RefusedError } from "#lib/errors.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { parseParameters } from "#node/api/http/go-query.ts";
import type { Json } from "#node/api/http/json-splitter.ts";
import { type ApiRequest, readJsonBody } from "#node/api/http/request.ts";
import {
  type ApiResponse,
  emptyResponse,
  type HeaderList,
  JSON_HEADERS,
  jsonResponse,
  messageError,
  methodNotAllowed,
  v2ErrorResponse,
} from "#node/api/http/response.ts";
import { ApiError } from "#node/replica/api-error.ts";
import { parseFirstJsonValue } from "../json-value.ts";
import { AuthStoreError, type V2AuthStore } from "./auth-store.ts";
import type { Authorizer } from "./authorizer.ts";
import {
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  hasNoPatterns,
  V2AuthError,
  type V2User,
} from "./permissions.ts";

const NAMED_ALLOW = "GET,PUT,DELETE";

export class AuthRoutes {
  readonly #store: V2AuthStore;
  readonly #authorizer: Authorizer;
  readonly #clusterHeaders: HeaderList;
  readonly #logger: Logger;

  constructor(store: V2AuthStore, authorizer: Authorizer, clusterId: bigint, logger: Logger) {
    this.#store = store;
    this.#authorizer = authorizer;
    this.#clusterHeaders = ["X-Etcd-Cluster-Id", clusterId.toString(16)];
    this.#logger = logger;
  }

  /** Serves the list of users or roles, or a single one. */
  handleRecords(kind: "users" | "roles", request: ApiRequest): ApiResponse | Promise<ApiResponse> {
    const [name = "", ...deeper] = cleanPath(request.path).slice(`/v2/auth/${kind}/`.length).split("/");
    if (deeper.length > 0) return messageError(400, "Invalid path");
    if (name === "") {
      if (request.method !== "GET") return methodNotAllowed("GET");
      return this.#runAsRoot(request, () =>
        kind === "users" ? this.#listUsers(request) : this.#listRoles(request),
      );
    }
    if (!NAMED_ALLOW.split(",").includes(request.method)) return methodNotAllowed(NAMED_ALLOW);
    return this.#runAsRoot(request, () =>
      kind === "users" ? this.#handleUser(request, name) : this.#handleRole(request, name),
    );
  }

  handleEnable(request: ApiRequest): ApiResponse | Promise<ApiResponse> {
    if (request.method === "GET") return this.#jsonResponse(`{"enabled":${this.#store.enabled}}`);
    if (request.method !== "PUT" && request.method !== "DELETE") return methodNotAllowed(NAMED_ALLOW);
    return this.#runAsRoot(request, async () => {
      // Read the flag although it is not needed: etcd reads it here, and `/v2/stats/store` counts every read.
      void this.#store.enabled;
      await (request.method === "PUT" ? this.#store.enable() : this.#store.disable());
      return this.#emptyResponse();
    });
  }

  #jsonResponse(body: string, status = 200): ApiResponse {
    return jsonResponse(status, `${body}\n`, this.#clusterHeaders);
  }

  #emptyResponse(): ApiResponse {
    return emptyResponse(200, [...this.#clusterHeaders, ...JSON_HEADERS]);
  }

  /** Runs an action that requires the root role, and converts its errors to responses. */
  async #runAsRoot(request: ApiRequest, run: () => ApiResponse | Promise<ApiResponse>): Promise<ApiResponse> {
    try {
      if (!(await this.#authorizer.isRoot(request))) return messageError(401, "Insufficient credentials");
      return await run();
    } catch (error) {
      return this.#toErrorResponse(error);
    }
  }

  #toErrorResponse(error: unknown): ApiResponse {
    if (error instanceof V2AuthError) return messageError(error.status, error.message, this.#clusterHeaders);
    if (error instanceof AuthStoreError) return v2ErrorResponse(error.error, this.#clusterHeaders);
    if (!(error instanceof ApiError) && !(error instanceof RefusedError)) throw error;
    this.#logger.warn({ "internal-server-error": error.message }, "unexpected v2 response error");
    return messageError(500, "Internal Server Error", this.#clusterHeaders);
  }

  #badRequest(message: string): ApiResponse {
    return messageError(400, message, this.#clusterHeaders);
  }

  async #readBody(request: ApiRequest): Promise<Json | undefined> {
    const body = await readJsonBody(request);
    return body === undefined ? undefined : parseFirstJsonValue(body.toString());
  }

  /** These routes take no parameters, but etcd still rejects a malformed query. */
  #checkQuery(request: ApiRequest): void {
    const { error } = parseParameters(request.query);
    if (error !== undefined) throw new RefusedError("bad_query", error);
  }

  #listRoles(request: ApiRequest): ApiResponse {
    const roles = this.#store.listRoleNames().map((name) => {
      const role = this.#store.findRole(name) ?? throwNotFound("Role", name);
      return encodeRole(role);
    });
    this.#checkQuery(request);
    return this.#jsonResponse(`{"roles":[${roles.join(",")}]}`);
  }

  #listUsers(request: ApiRequest): ApiResponse {
    this.#checkQuery(request);
    const users = this.#store.listUserNames().map((name) => {
      const user = this.#store.findUser(name) ?? throwNotFound("User", name);
      return this.#encodeWithRoles(user, "skip");
    });
    return this.#jsonResponse(`{"users":${users.length === 0 ? "null" : `[${users.join(",")}]`}}`);
  }

  /**
   * Encodes a user together with the full definition of each role.
   * @param missing How to treat a role that does not exist.
   */
  #encodeWithRoles({ user, roles }: V2User, missing: "skip" | "reject"): string {
    const found: string[] = [];
    for (const name of roles ?? []) {
      const role = this.#store.findRole(name);
      if (role !== undefined) found.push(encodeRole(role));
      else if (missing === "reject") throwNotFound("Role", name);
    }
    return `{"user":${toGoJsonString(user)}${found.length === 0 ? "" : `,"roles":[${found.join(",")}]`}}`;
  }

  async #handleUser(request: ApiRequest, name: string): Promise<ApiResponse> {
    if (request.method === "GET") {
      const user = this.#store.findUser(name) ?? throwNotFound("User", name);
      this.#checkQuery(request);
      return this.#jsonResponse(this.#encodeWithRoles(user, "reject"));
    }
    if (request.method === "DELETE") {
      await this.#store.deleteUser(name);
      return this.#emptyResponse();
    }
    const requested = decodeUser(await this.#readBody(request));
    if (requested === undefined) return this.#badRequest("Invalid JSON in request body.");
    if (requested.user !== name) return this.#badRequest("User JSON name does not match the name in the URL");
    const withoutPassword = (user: V2User): string => encodeUser({ ...user, password: "" });
    const hasRoles = (requested.roles?.length ?? 0) > 0;
    if ((requested.grant?.length ?? 0) > 0 || (requested.revoke?.length ?? 0) > 0) {
      if (hasRoles) return this.#badRequest("User JSON contains both roles and grant/revoke");
      return this.#jsonResponse(withoutPassword(await this.#store.updateUser(requested)));
    }
    if (hasRoles) return this.#jsonResponse(withoutPassword(await this.#store.createUser(requested)));
    const { user, created } = await this.#store.createOrUpdateUser(requested);
    return this.#jsonResponse(withoutPassword(user), created ? 201 : 200);
  }

  async #handleRole(request: ApiRequest, name: string): Promise<ApiResponse> {
    if (request.method === "GET") {
      const role = this.#store.findRole(name) ?? throwNotFound("Role", name);
      return this.#jsonResponse(encodeRole(role));
    }
    if (request.method === "DELETE") {
      await this.#store.deleteRole(name);
      return this.#emptyResponse();
    }
    const requested = decodeRole(await this.#readBody(request));
    if (requested === undefined) return this.#badRequest("Invalid JSON in request body.");
    if (requested.role !== name) return this.#badRequest("Role JSON name does not match the name in the URL");
    if (hasNoPatterns(requested.grant) && hasNoPatterns(requested.revoke)) {
      await this.#store.createRole(requested);
      return this.#jsonResponse(encodeRole(requested), 201);
    }
    if (!hasNoPatterns(requested.permissions))
      return this.#badRequest("Role JSON contains both permissions and grant/revoke");
    return this.#jsonResponse(encodeRole(await this.#store.updateRole(requested)));
  }
}

function throwNotFound(kind: "User" | "Role", name: string): never {
  throw new V2AuthError(404, `${kind} ${name} does not exist.`);
}
