/**
 * `etcdserverpb.Auth`. Requests go through the log, so that all members agree. Passwords are hashed and compared
 * beforehand, off the main thread. Source: etcd `server/etcdserver/api/v3rpc/auth.go`,
 * `server/etcdserver/v3_server.go`.
 */

import { rawOfText } from "#lib/bytes/raw-text.ts";
import { type Lane } from "#lib/limits/scheduler.ts";
import type { AuthTokens } from "#node/state/auth/auth-tokens.ts";
import { newTokenPrefix } from "#node/state/auth/token-prefix.ts";
import { canBeProposed, passwordFields } from "#node/state/old-members.ts";
import type { Call } from "#wire/grpc/service.ts";
import { isAtLeast } from "#wire/proto/etcd-version.ts";
import { newPermission, PermissionType } from "#wire/proto/gen/auth.ts";
import type {
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthStatusResponse,
  AuthUserAddRequest,
  AuthUserAddResponse,
  AuthUserChangePasswordRequest,
  AuthUserChangePasswordResponse,
} from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { Passwords } from "../passwords.ts";
import type { V3Context } from "./context.ts";

/** The limit and the error message of Go's bcrypt. */
const PASSWORD_BYTES_MAX = 72;
const PASSWORD_TOO_LONG = new RpcError(Code.unknown, "bcrypt: password length exceeds 72 bytes");

const ALL_KEYS = newPermission({ permType: PermissionType.readwrite, rangeEnd: Uint8Array.of(0) });

export interface AuthOptions extends V3Context {
  readonly passwords: Passwords;
  readonly tokens: AuthTokens;
}

/** Response headers contain at most the revision. The method table fills in the rest. */
export class Auth {
  readonly #options: AuthOptions;

  constructor(options: AuthOptions) {
    this.#options = options;
  }

  async authenticate({ name, password }: AuthenticateRequest, { lane }: Call): Promise<AuthenticateResponse> {
    const { node, timers, tokens } = this.#options;
    await node.linearize();
    for (;;) {
      const revision = await this.#checkPassword(name, password, lane);
      if (tokens.simple === undefined && tokens.jwt === undefined) throw RPC_ERRORS.authFailed;
      const request = { name, password: "", simpleToken: newTokenPrefix() };
      const response = await timers.request("authenticate", () => node.propose("authenticate", request));
      // Check again if the password or the permissions may have changed since the check.
      if (node.machine.auth.revision !== revision) continue;
      return tokens.jwt === undefined
        ? response
        : { ...response, token: await tokens.jwt.sign(name, revision) };
    }
  }

  async status(call: Call): Promise<AuthStatusResponse> {
    const { node, proposer, rootOnly } = this.#options;
    const isPublic = isAtLeast(node.serverVersion, "3.7");
    if (!isPublic && canBeProposed("authStatus", node.clusterVersion))
      return proposer.propose("authStatus", {}, call);
    // An AuthStatus entry in the log crashes every etcd 3.4 member.
    await node.linearize();
    await (isPublic ? rootOnly.checkToken(call) : rootOnly.check(call));
    const { isEnabled, revision } = node.machine.auth;
    return { header: undefined, enabled: isEnabled, authRevision: revision };
  }

  /** Since etcd 3.6, the root role shows the access that it gives, instead of the permissions granted to it. */
  async getRole(request: AuthRoleGetRequest, call: Call): Promise<AuthRoleGetResponse> {
    const { node, proposer } = this.#options;
    const response = await proposer.propose("authRoleGet", request, call);
    return request.role === "root" && isAtLeast(node.serverVersion, "3.6")
      ? { ...response, perm: [ALL_KEYS] }
      : response;
  }

  async addUser(request: AuthUserAddRequest, call: Call): Promise<AuthUserAddResponse> {
    const noPassword = request.options?.noPassword ?? false;
    const fields = noPassword ? {} : await this.#passwordFields(request.password);
    return this.#options.proposer.propose("authUserAdd", { ...request, ...fields }, call);
  }

  async changePassword(
    request: AuthUserChangePasswordRequest,
    call: Call,
  ): Promise<AuthUserChangePasswordResponse> {
    const fields = request.password === "" ? {} : await this.#passwordFields(request.password);
    return this.#options.proposer.propose("authUserChangePassword", { ...request, ...fields }, call);
  }

  /**
   * @returns The auth revision at the time of the check. @throws RpcError authNotEnabled, authFailed, noPasswordUser
   */
  async #checkPassword(name: string, password: string, lane: Lane): Promise<number> {
    const { node, passwords, logger } = this.#options;
    try {
      const { hash, revision } = node.machine.auth.passwordHash(name);
      if (!(await passwords.matches(password, hash, lane))) throw RPC_ERRORS.authFailed;
      return revision;
    } catch (error) {
      if (error instanceof RpcError && error !== RPC_ERRORS.authNotEnabled)
        logger.warn("invalid authentication was requested", { user: name, error });
      throw error;
    }
  }

  async #passwordFields(
    password: string,
  ): Promise<{ readonly password: string; readonly hashedPassword: string }> {
    const { node, passwords } = this.#options;
    if (rawOfText(password).length > PASSWORD_BYTES_MAX) throw PASSWORD_TOO_LONG;
    const hash = await passwords.hash(password);
    return passwordFields(password, Buffer.from(hash).toString("base64"), node.clusterVersion);
  }
}
