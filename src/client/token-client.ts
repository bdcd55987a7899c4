/** One open token of either protocol, which can be read without registering. */
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { TlsFiles } from "#wire/pki/tls.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import { type TokenService, tokenService } from "./http/token-service.ts";
import type { TokenProtocol } from "./registration/token-protocol.ts";
import { v2Protocol } from "./v2/protocol.ts";
import { readV2 } from "./v2/requests.ts";
import { badEndpoint, EMPTY_RESPONSE, type Failure, type Listing, V2_ERROR } from "./v2/response.ts";
import type { DiscoveryV3Config } from "./v3/config.ts";
import { v3Protocol } from "./v3/protocol.ts";
import { readV3 } from "./v3/registry.ts";

/** The values of etcd's `--discovery…` flags. */
export interface DiscoveryFlags {
  readonly discovery: string;
  readonly discoveryProxy: string;
  readonly discoveryV3: DiscoveryV3Config | undefined;
}

export interface Founders {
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
    this.protocol = v3 === undefined ? v2Protocol(discovery, discoveryProxy, undefined, tls) : v3Protocol(v3);
    this.#source = v3 ?? { ...tokenService(discovery, tls, discoveryProxy), signal };
  }

  async read(): Promise<Founders> {
    const found = await ("http" in this.#source
      ? readV2(this.#source).then(listingIn)
      : readV3(this.#source).catch((error: unknown) => {
          throw error instanceof RpcError ? unavailable(error.message) : error;
        }));
    const size = Number(found?.size);
    if (found !== undefined && Number.isInteger(size) && size > 0)
      return { size, values: found.members.slice(0, size).map(({ value }) => value) };
    throw new RefusedError(
      "token_unknown",
      `the token ${this.protocol.token} does not exist, has expired or has no valid size`,
      { advice: "for a new cluster, get a token with `quorate new`" },
    );
  }
}

/** Returns the listing, or undefined for an unknown token. It throws for any other failure. */
function listingIn(response: Listing | Failure): Listing | undefined {
  if (response.type === "listing") return response;
  if (response.type === "foreign") throw badEndpoint(response.reason);
  if (response.type !== "rejected")
    throw unavailable(response.type === "quiet" ? EMPTY_RESPONSE : response.reason);
  if (response.errorCode === V2_ERROR.keyNotFound) return undefined;
  throw new RefusedError("refused_by_service", response.message);
}

function unavailable(reason: string): EnvironmentError {
  return new EnvironmentError("service_unavailable", `the discovery service is unavailable: ${reason}`);
}
