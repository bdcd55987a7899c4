/** One open token of either protocol, which can be read without registering. */

import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { createTokenService, type TokenService } from "./http/token-service.ts";
import { MISSING_TOKEN_ADVICE } from "./registration/rules.ts";
import type { TokenProtocol } from "./registration/token-protocol.ts";
import { createV2Protocol } from "./v2/protocol.ts";
import { readV2 } from "./v2/requests.ts";
import {
  createBadEndpointError,
  EMPTY_RESPONSE_REASON,
  V2_ERROR,
  type V2Failure,
  type V2Listing,
} from "./v2/response.ts";
import type { DiscoveryV3Config } from "./v3/config.ts";
import { createV3Protocol, isFinalRejection } from "./v3/protocol.ts";
import { readV3 } from "./v3/registry.ts";

/** The values of etcd's `--discovery…` flags. */
export interface DiscoveryFlags {
  readonly discovery: string;
  readonly discoveryProxy: string;
  readonly discoveryV3: DiscoveryV3Config | undefined;
}

export interface TokenFounders {
  /** The number of voting members that complete the cluster. */
  readonly size: number;
  /** The first `size` registrations: `NAME=URL[,NAME=URL…]`. */
  readonly values: readonly string[];
}

/** Its methods throw EnvironmentError if a retry may help, and RefusedError otherwise. */
export class TokenClient {
  readonly protocol: TokenProtocol;
  readonly #source: TokenService | DiscoveryV3Config;

  /** `tls` only applies to a discovery URL, because a v3 token has its own TLS settings. */
  constructor(
    { discovery, discoveryProxy, discoveryV3: v3 }: DiscoveryFlags,
    tls: TlsFiles,
    signal: AbortSignal,
  ) {
    this.protocol =
      v3 === undefined ? createV2Protocol(discovery, discoveryProxy, undefined, tls) : createV3Protocol(v3);
    this.#source = v3 ?? { ...createTokenService(discovery, tls, discoveryProxy), signal };
  }

  async read(): Promise<TokenFounders> {
    const found = await ("http" in this.#source
      ? readV2(this.#source).then(unwrapListing)
      : readV3(this.#source).catch(unwrapV3Failure));
    const size = Number(found?.size);
    if (found !== undefined && Number.isInteger(size) && size > 0)
      return { size, values: found.members.slice(0, size).map(({ value }) => value) };
    throw new RefusedError(
      "token_unknown",
      `the token ${this.protocol.token} does not exist, has expired or has no valid size`,
      { advice: MISSING_TOKEN_ADVICE },
    );
  }
}

/** Returns the listing, or undefined for an unknown token. It throws for any other failure. */
function unwrapListing(response: V2Listing | V2Failure): V2Listing | undefined {
  if (response.type === "listing") return response;
  if (response.type === "foreign") throw createBadEndpointError(response.reason);
  if (response.type !== "rejected")
    throw createUnavailableError(response.type === "quiet" ? EMPTY_RESPONSE_REASON : response.reason);
  if (response.errorCode === V2_ERROR.keyNotFound) return undefined;
  throw new RefusedError("refused_by_service", response.message);
}

/** Returns undefined for an unknown token, and throws for any other failure. */
function unwrapV3Failure(error: unknown): undefined {
  if (!(error instanceof RpcError)) throw error;
  if (!isFinalRejection(error)) throw createUnavailableError(error.message);
  if (error.code === Code.notFound) return undefined;
  throw new RefusedError("refused_by_service", error.message);
}

function createUnavailableError(reason: string): EnvironmentError {
  return new EnvironmentError("service_unavailable", `the discovery service is unavailable: ${reason}`);
}
