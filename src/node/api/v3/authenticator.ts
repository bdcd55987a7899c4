/**
 * Identifies the caller by the token in the metadata, or else by the verified client certificate. It also authorizes the
 * operations that do not pass through the log. Source: etcd `server/auth/store.go` (AuthInfoFromCtx, AuthInfoFromTLS),
 * `server/auth/simple_token.go`.
 */

import type { Logger } from "pino";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import type { AuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import { type AuthCaller, NOBODY } from "#etcd-core/state/auth/caller.ts";
import { parseTokenIndex } from "#etcd-core/state/auth/simple-tokens.ts";
import type { V3Node } from "./v3-node.ts";

const BEARER = "Bearer ";

/** Returns the auth token that the client sent, unchecked. */
export function getAuthToken(call: Pick<ServerCall, "metadata">): string | undefined {
  return call.metadata("token") ?? call.metadata("authorization");
}

export interface AuthenticatorOptions {
  readonly node: V3Node;
  readonly tokens: AuthTokens;
  /** `--client-cert-auth`: a client without a token is identified by its certificate. */
  readonly clientCertAuth: boolean;
  readonly logger: Logger;
}

export class Authenticator {
  readonly #options: AuthenticatorOptions;

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
  }

  /**
   * Identifies the caller. Returns NOBODY if auth is disabled or the client has no credentials.
   * @throws RpcError invalidAuthToken, synchronously or as a rejected promise.
   */
  identifyCaller(call: Pick<ServerCall, "metadata" | "commonName">): AuthCaller | Promise<AuthCaller> {
    const { node, clientCertAuth } = this.#options;
    const { auth } = node.machine;
    if (!auth.isEnabled) return NOBODY;
    const token = getAuthToken(call);
    if (token !== undefined) return this.#identifyByToken(token);
    const name = call.commonName;
    // A gateway's certificate does not identify the gateway's client.
    if (!clientCertAuth || name === undefined || call.metadata("grpcgateway-accept") !== undefined)
      return NOBODY;
    return auth.createCaller(name);
  }

  /**
   * Checks that the caller has the root role, unless auth is disabled.
   * @throws RpcError userEmpty, userNotFound, permissionDenied, invalidAuthToken
   */
  async requireRoot(call: ServerCall): Promise<void> {
    const { node } = this.#options;
    if (!node.machine.auth.isEnabled) return;
    const caller = await this.identifyCaller(call);
    node.machine.auth.checkAdmin(caller);
  }

  /**
   * Checks that the caller is authenticated, unless auth is disabled.
   * @throws RpcError userEmpty, invalidAuthToken
   */
  async requireUser(call: ServerCall): Promise<AuthCaller> {
    const caller = await this.identifyCaller(call);
    this.#options.node.machine.auth.checkUser(caller);
    return caller;
  }

  /** Since etcd 3.6, only authenticated users may see the status, members and alarms. */
  async requireUserSince36(call: ServerCall): Promise<void> {
    if (isVersionAtLeast(this.#options.node.serverVersion, "3.6")) await this.requireUser(call);
  }

  #identifyByToken(given: string): AuthCaller | Promise<AuthCaller> {
    const { node, tokens } = this.#options;
    const token =
      given.startsWith(BEARER) && isVersionAtLeast(node.serverVersion, "3.6")
        ? given.slice(BEARER.length)
        : given;
    if (tokens.jwt !== undefined) return tokens.jwt.resolveToken(token);
    const index = parseTokenIndex(token);
    if (index === undefined) return this.#rejectToken(token);
    if (node.applied > index || node.machine.auth.hasToken(token, performance.now()))
      return this.#identifyBySimpleToken(token);
    // Another member may have just issued the token, in an entry that this member has not applied yet.
    return node.linearize().then(() => this.#identifyBySimpleToken(token));
  }

  #identifyBySimpleToken(token: string): AuthCaller {
    try {
      return this.#options.node.machine.auth.resolveToken(token, performance.now());
    } catch (error) {
      if (error instanceof RpcError) this.#rejectToken(token);
      throw error;
    }
  }

  #rejectToken(token: string): never {
    // The token is not logged, because it may be valid on another member or become valid soon.
    this.#options.logger.warn({ length: token.length }, "invalid auth token");
    throw RPC_ERRORS.invalidAuthToken;
  }
}
