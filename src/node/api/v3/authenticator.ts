/**
 * Whose call it is: by a token in its metadata, or else by the certificate that TLS has checked. Source: etcd
 * `server/auth/store.go` (AuthInfoFromCtx, AuthInfoFromTLS), `server/auth/simple_token.go`.
 */

import type { Logger } from "../../../lib/logger.ts";
import type { Call } from "../../../wire/grpc/service.ts";
import { RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { AuthTokens } from "../../state/auth/auth-tokens.ts";
import { type Caller, NOBODY } from "../../state/auth/caller.ts";
import { indexOfToken } from "../../state/auth/simple-tokens.ts";
import type { V3NodePort } from "./node-port.ts";

/** Undefined: the client gives none. */
export function tokenOf(call: Call): string | undefined {
  return call.metadata("token") ?? call.metadata("authorization");
}

export interface CallersOptions {
  readonly node: V3NodePort;
  readonly tokens: AuthTokens;
  /** `--client-cert-auth`: who gives no token is who the certificate names. */
  readonly clientCertAuth: boolean;
  readonly logger: Logger;
}

export class Callers {
  readonly #options: CallersOptions;

  constructor(options: CallersOptions) {
    this.#options = options;
  }

  /** NOBODY while auth is off, or where the client proves nothing. @throws RpcError invalidAuthToken, by the promise, too. */
  of(call: Call): Caller | Promise<Caller> {
    const { node, clientCertAuth } = this.#options;
    const { auth } = node.machine;
    if (!auth.isEnabled) return NOBODY;
    const token = tokenOf(call);
    if (token !== undefined) return this.#callerOf(token);
    const name = call.commonName;
    // A gateway's certificate is not its client's.
    if (!clientCertAuth || name === undefined || call.metadata("grpcgateway-accept") !== undefined)
      return NOBODY;
    return auth.callerNamed(name);
  }

  #callerOf(token: string): Caller | Promise<Caller> {
    const { node, tokens } = this.#options;
    if (tokens.jwt !== undefined) return tokens.jwt.callerOf(token);
    const index = indexOfToken(token);
    if (index === undefined) return this.#refuse(token);
    if (node.applied > index || node.machine.auth.knowsToken(token, performance.now()))
      return this.#callerOfSimple(token);
    // Another member may have given it just now, in an entry that has not come here yet.
    return node.linearize().then(() => this.#callerOfSimple(token));
  }

  #callerOfSimple(token: string): Caller {
    try {
      return this.#options.node.machine.auth.callerOfToken(token, performance.now());
    } catch (error) {
      if (error instanceof RpcError) this.#refuse(token);
      throw error;
    }
  }

  #refuse(token: string): never {
    // Not the token itself: it may be good on another member, or soon.
    this.#options.logger.warn("invalid auth token", { length: token.length });
    throw RPC_ERRORS.invalidAuthToken;
  }
}
