/** `/v2/auth/users`, `/v2/auth/roles`, `/v2/auth/enable`. Source: etcd `server/etcdserver/api/v2http/client_auth.go`. */
import { RefusedError } from "#lib/errors.ts";
import { goString } from "#lib/go/json.ts";
import type { Logger } from "#lib/log/logger.ts";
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
import { cleanPath } from "#node/state/v2store/path.ts";
import { firstJsonValue } from "../json-value.ts";
import { StoreRefusal, type V2AuthStore } from "./auth-store.ts";
import type { Authorizer } from "./authorizer.ts";
import {
  AuthRefusal,
  decodeRole,
  decodeUser,
  encodeRole,
  encodeUser,
  isEmpty,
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
  records(kind: "users" | "roles", request: ApiRequest): ApiResponse | Promise<ApiResponse> {
    const [name = "", ...deeper] = cleanPath(request.path).slice(`/v2/auth/${kind}/`.length).split("/");
    if (deeper.length > 0) return messageError(400, "Invalid path");
    if (name === "") {
      if (request.method !== "GET") return methodNotAllowed("GET");
      return this.#asRoot(request, () =>
        kind === "users" ? this.#allUsers(request) : this.#allRoles(request),
      );
    }
    if (!NAMED_ALLOW.split(",").includes(request.method)) return methodNotAllowed(NAMED_ALLOW);
    return this.#asRoot(request, () =>
      kind === "users" ? this.#oneUser(request, name) : this.#oneRole(request, name),
    );
  }

  enable(request: ApiRequest): ApiResponse | Promise<ApiResponse> {
    if (request.method === "GET") return this.#ok(`{"enabled":${this.#store.enabled}}`);
    if (request.method !== "PUT" && request.method !== "DELETE") return methodNotAllowed(NAMED_ALLOW);
    return this.#asRoot(request, async () => {
      // Read the flag although it is not needed: etcd reads it here, and `/v2/stats/store` counts every read.
      void this.#store.enabled;
      await (request.method === "PUT" ? this.#store.enable() : this.#store.disable());
      return this.#done();
    });
  }

  #ok(body: string, status = 200): ApiResponse {
    return jsonResponse(status, `${body}\n`, this.#clusterHeaders);
  }

  #done(): ApiResponse {
    return emptyResponse(200, [...this.#clusterHeaders, ...JSON_HEADERS]);
  }

  /** Runs an action that requires the root role, and converts its errors to responses. */
  async #asRoot(request: ApiRequest, run: () => ApiResponse | Promise<ApiResponse>): Promise<ApiResponse> {
    try {
      if (!(await this.#authorizer.isRoot(request))) return messageError(401, "Insufficient credentials");
      return await run();
    } catch (error) {
      return this.#failure(error);
    }
  }

  #failure(error: unknown): ApiResponse {
    if (error instanceof AuthRefusal) return messageError(error.status, error.message, this.#clusterHeaders);
    if (error instanceof StoreRefusal) return v2ErrorResponse(error.error, this.#clusterHeaders);
    if (!(error instanceof ApiError) && !(error instanceof RefusedError)) throw error;
    this.#logger.warn("unexpected v2 response error", { "internal-server-error": error.message });
    return messageError(500, "Internal Server Error", this.#clusterHeaders);
  }

  #refuse(message: string): ApiResponse {
    return messageError(400, message, this.#clusterHeaders);
  }

  async #bodyOf(request: ApiRequest): Promise<Json | undefined> {
    const body = await readJsonBody(request);
    return body === undefined ? undefined : firstJsonValue(body.toString());
  }

  /** These routes take no parameters, but etcd still rejects a malformed query. */
  #checkQuery(request: ApiRequest): void {
    const { error } = parseParameters(request.query);
    if (error !== undefined) throw new RefusedError("bad_query", error);
  }

  #allRoles(request: ApiRequest): ApiResponse {
    const roles = this.#store.roleNames().map((name) => {
      const role = this.#store.role(name) ?? missingRecord("Role", name);
      return encodeRole(role);
    });
    this.#checkQuery(request);
    return this.#ok(`{"roles":[${roles.join(",")}]}`);
  }

  #allUsers(request: ApiRequest): ApiResponse {
    this.#checkQuery(request);
    const users = this.#store.userNames().map((name) => {
      const user = this.#store.user(name) ?? missingRecord("User", name);
      return this.#withRoles(user, "skip");
    });
    return this.#ok(`{"users":${users.length === 0 ? "null" : `[${users.join(",")}]`}}`);
  }

  /**
   * Encodes a user together with the full definition of each role.
   * @param missing How to treat a role that does not exist.
   */
  #withRoles({ user, roles }: V2User, missing: "skip" | "reject"): string {
    const found: string[] = [];
    for (const name of roles ?? []) {
      const role = this.#store.role(name);
      if (role !== undefined) found.push(encodeRole(role));
      else if (missing === "reject") missingRecord("Role", name);
    }
    return `{"user":${goString(user)}${found.length === 0 ? "" : `,"roles":[${found.join(",")}]`}}`;
  }

  async #oneUser(request: ApiRequest, name: string): Promise<ApiResponse> {
    if (request.method === "GET") {
      const user = this.#store.user(name) ?? missingRecord("User", name);
      this.#checkQuery(request);
      return this.#ok(this.#withRoles(user, "reject"));
    }
    if (request.method === "DELETE") {
      await this.#store.deleteUser(name);
      return this.#done();
    }
    const requested = decodeUser(await this.#bodyOf(request));
    if (requested === undefined) return this.#refuse("Invalid JSON in request body.");
    if (requested.user !== name) return this.#refuse("User JSON name does not match the name in the URL");
    const withoutPassword = (user: V2User): string => encodeUser({ ...user, password: "" });
    const hasRoles = (requested.roles?.length ?? 0) > 0;
    if ((requested.grant?.length ?? 0) > 0 || (requested.revoke?.length ?? 0) > 0) {
      if (hasRoles) return this.#refuse("User JSON contains both roles and grant/revoke");
      return this.#ok(withoutPassword(await this.#store.updateUser(requested)));
    }
    if (hasRoles) return this.#ok(withoutPassword(await this.#store.createUser(requested)));
    const { user, created } = await this.#store.createOrUpdateUser(requested);
    return this.#ok(withoutPassword(user), created ? 201 : 200);
  }

  async #oneRole(request: ApiRequest, name: string): Promise<ApiResponse> {
    if (request.method === "GET") {
      const role = this.#store.role(name) ?? missingRecord("Role", name);
      return this.#ok(encodeRole(role));
    }
    if (request.method === "DELETE") {
      await this.#store.deleteRole(name);
      return this.#done();
    }
    const requested = decodeRole(await this.#bodyOf(request));
    if (requested === undefined) return this.#refuse("Invalid JSON in request body.");
    if (requested.role !== name) return this.#refuse("Role JSON name does not match the name in the URL");
    if (isEmpty(requested.grant) && isEmpty(requested.revoke)) {
      await this.#store.createRole(requested);
      return this.#ok(encodeRole(requested), 201);
    }
    if (!isEmpty(requested.permissions))
      return this.#refuse("Role JSON contains both permissions and grant/revoke");
    return this.#ok(encodeRole(await this.#store.updateRole(requested)));
  }
}

function missingRecord(kind: "User" | "Role", name: string): never {
  throw new AuthRefusal(404, `${kind} ${name} does not exist.`);
}
