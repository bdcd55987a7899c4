/** One token of either protocol: reads it without registering, and reaches its status and reports. */
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import type { TlsFiles } from "#wire/pki/tls.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { TokenService } from "./http/token-service.ts";
import { requestView, type TokenView } from "./http/token-status.ts";
import { parseProxy, parseTokenUrl } from "./http/token-url.ts";
import type { TokenProtocol } from "./registration/token-protocol.ts";
import { v2Protocol } from "./v2/protocol.ts";
import { readV2 } from "./v2/requests.ts";
import { badEndpoint, EMPTY_RESPONSE, ErrorCode, type Failure, type Listing } from "./v2/response.ts";
import type { DiscoveryV3Config } from "./v3/config.ts";
import { v3Protocol } from "./v3/protocol.ts";
import { httpUrlsOf, readV3 } from "./v3/registry.ts";

/** The values of etcd's `--discovery…` flags. */
export interface TokenSettings {
  readonly discovery: string;
  readonly discoveryProxy: string;
  readonly discoveryV3: DiscoveryV3Config | undefined;
}

export interface Founders {
  readonly size: number;
  /** The first `size` registrations: `NAME=URL[,NAME=URL…]`. */
  readonly values: readonly string[];
}

/** After more failed status requests, the endpoints of a v3 token are assumed to speak only gRPC. */
const STATUS_FAILURES_MAX = 3;

/** Its methods throw EnvironmentError if a retry may help, and RefusedError otherwise. */
export class TokenClient {
  readonly protocol: TokenProtocol;
  readonly #v3: DiscoveryV3Config | undefined;
  readonly #http: HttpClient;
  readonly #urls: readonly URL[];
  readonly #signal: AbortSignal;
  #failures = 0;

  /** @param tls For a discovery URL. A v3 token has its own settings. */
  constructor(
    { discovery, discoveryProxy, discoveryV3: v3 }: TokenSettings,
    tls: TlsFiles,
    signal: AbortSignal,
  ) {
    this.protocol = v3 === undefined ? v2Protocol(discovery, discoveryProxy, undefined, tls) : v3Protocol(v3);
    this.#v3 = v3;
    this.#http = HttpClient.fromFiles(v3 ?? tls, parseProxy(discoveryProxy));
    this.#urls = v3 === undefined ? [parseTokenUrl(discovery)] : httpUrlsOf(v3);
    this.#signal = signal;
  }

  async read(): Promise<Founders & { readonly current: TokenView | undefined }> {
    const listed = await this.#list();
    // A report replaces the founders in the list, so the status must be read second.
    const current = await this.current();
    const founders = current?.founders;
    return { ...(founders === undefined ? listed : { size: founders.length, values: founders }), current };
  }

  async #list(): Promise<Founders> {
    const found = await (this.#v3 === undefined
      ? this.ask(readV2).then(listingIn)
      : readV3(this.#v3).catch((error: unknown) => {
          throw error instanceof RpcError ? unavailable(error.message) : error;
        }));
    const size = Number(found?.size);
    if (found !== undefined && Number.isInteger(size) && size > 0)
      return { size, values: found.members.slice(0, size).map(({ value }) => value) };
    throw new RefusedError(
      "token_unknown",
      `the token ${this.protocol.token} does not exist, has expired or has no valid size; for a new cluster, get a token with \`quorate new\``,
    );
  }

  /** Today's size and members. @returns undefined if the service is not quorate, and so knows only the founders. */
  async current(): Promise<TokenView | undefined> {
    try {
      return await this.ask(requestView);
    } catch (error) {
      const isGrpcOnly =
        this.#v3 !== undefined && error instanceof EnvironmentError && ++this.#failures > STATUS_FAILURES_MAX;
      if (error instanceof RefusedError || isGrpcOnly) return undefined;
      throw error;
    }
  }

  /** Tries each address of the service until one responds. */
  async ask<T>(request: (service: TokenService) => Promise<T>): Promise<T> {
    let failure: Error = new RefusedError("no_status", "no discovery endpoint is an HTTP address");
    for (const url of this.#urls) {
      try {
        return await request({ url, http: this.#http, signal: this.#signal });
      } catch (error) {
        if (!(error instanceof EnvironmentError)) throw error;
        failure = error;
      }
    }
    throw failure;
  }
}

/** @returns undefined for an unknown token. */
function listingIn(response: Listing | Failure): Listing | undefined {
  if (response.type === "listing") return response;
  if (response.type === "foreign") throw badEndpoint(response.reason);
  if (response.type !== "refused")
    throw unavailable(response.type === "quiet" ? EMPTY_RESPONSE : response.reason);
  if (response.errorCode === ErrorCode.keyNotFound) return undefined;
  throw new RefusedError("refused_by_service", response.sentence);
}

function unavailable(reason: string): EnvironmentError {
  return new EnvironmentError("service_unavailable", `the discovery service is unavailable: ${reason}`);
}
