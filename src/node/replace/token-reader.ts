/** Reads a token of either protocol without registering. */

import { type TokenService, urlOfV3Token } from "#client/http/token-service.ts";
import { readToken, type TokenView } from "#client/http/token-status.ts";
import type { TokenProtocol } from "#client/registration/token-protocol.ts";
import { parseProxy, parseTokenUrl, sendTokenRequest, v2Protocol } from "#client/v2/protocol.ts";
import type { TokenResponse } from "#client/v2/response.ts";
import type { DiscoveryV3Config } from "#client/v3/config.ts";
import { v3Protocol } from "#client/v3/protocol.ts";
import { openDiscoveryRpc, readRegistry } from "#client/v3/rpc.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { HttpClient, type TlsFiles } from "#wire/client/http-client.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { NodeConfig } from "../config/node-config.ts";

export interface Founders {
  readonly size: number;
  /** The first `size` registrations: `NAME=URL[,NAME=URL…]`. */
  readonly values: readonly string[];
}

/** etcd's v2 error code for a missing key. */
const KEY_NOT_FOUND = 100;
/** After more failed status requests, the endpoints of a v3 token are assumed to speak only gRPC. */
const STATUS_FAILURES_MAX = 3;

/** Its methods throw EnvironmentError if a retry may help, and RefusedError otherwise. */
export class TokenReader {
  readonly protocol: TokenProtocol;
  readonly #v3: DiscoveryV3Config | undefined;
  readonly #http: HttpClient;
  readonly #urls: readonly URL[];
  readonly #signal: AbortSignal;
  #failures = 0;

  /** @param tls For a discovery URL. A v3 token has its own settings. */
  constructor(
    { discovery, discoveryProxy, discoveryV3: v3 }: NodeConfig,
    tls: TlsFiles,
    signal: AbortSignal,
  ) {
    this.protocol = v3 === undefined ? v2Protocol(discovery, discoveryProxy, undefined, tls) : v3Protocol(v3);
    this.#v3 = v3;
    this.#http = HttpClient.fromFiles(
      v3 ?? tls,
      discoveryProxy === "" ? undefined : parseProxy(discoveryProxy),
    );
    this.#urls = v3 === undefined ? [parseTokenUrl(discovery)] : v3Urls(v3);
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
      ? this.ask(({ url }) => this.#readV2(url))
      : readV3(this.#v3));
    const size = Number(found?.size);
    if (found !== undefined && Number.isInteger(size) && size > 0)
      return { size, values: found.values.slice(0, size) };
    throw new RefusedError(
      "token_unknown",
      `the token ${this.protocol.token} does not exist, has expired or has no valid size; for a new cluster, get a token with \`quorate new\``,
    );
  }

  /** Today's size and members. @returns undefined if the service is not quorate, and so knows only the founders. */
  async current(): Promise<TokenView | undefined> {
    try {
      return await this.ask(readToken);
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

  async #readV2(url: URL): Promise<Listing | undefined> {
    const size = nodeOf(await sendTokenRequest(this.#http, url, { type: "size" }, this.#signal));
    const list = size && nodeOf(await sendTokenRequest(this.#http, url, { type: "list" }, this.#signal));
    if (size === undefined || list === undefined) return undefined;
    const members = list.children.toSorted((a, b) => a.createdIndex - b.createdIndex);
    return { size: size.node.value, values: members.map(({ value }) => value) };
  }
}

interface Listing {
  readonly size: string;
  readonly values: readonly string[];
}

function nodeOf(response: TokenResponse): (TokenResponse & { readonly type: "node" }) | undefined {
  if (response.type === "node") return response;
  if (response.type === "foreign")
    throw new RefusedError("bad_endpoint", `discovery: bad discovery endpoint: ${response.reason}`);
  if (response.type !== "refused")
    throw unavailable(response.type === "quiet" ? "it sent an empty response" : response.reason);
  if (response.errorCode === KEY_NOT_FOUND) return undefined;
  throw new RefusedError("refused_by_service", response.sentence);
}

async function readV3(config: DiscoveryV3Config): Promise<Listing | undefined> {
  const rpc = await openDiscoveryRpc(config);
  try {
    const found = await readRegistry(rpc, config.token);
    return found && { size: found.size, values: found.members.map(({ value }) => value) };
  } catch (error) {
    throw error instanceof RpcError ? unavailable(error.message) : error;
  } finally {
    rpc.close();
  }
}

function v3Urls({ endpoints, useTls, token }: DiscoveryV3Config): readonly URL[] {
  return endpoints
    .map((endpoint) => (endpoint.includes("://") ? endpoint : `${useTls ? "https" : "http"}://${endpoint}`))
    .filter((url) => url.startsWith("http") && URL.canParse(url))
    .map((url) => urlOfV3Token(url, token));
}

function unavailable(reason: string): EnvironmentError {
  return new EnvironmentError("service_unavailable", `the discovery service is unavailable: ${reason}`);
}
