/** Creates tokens at a discovery service, and manages them through its admin API. */

import { RefusedError, UsageError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { PAGE_TOKENS_MAX, type TokenDetails, type TokenSummary } from "#wire/discovery/admin-api.ts";
import { NO_TLS, type TlsFiles } from "#wire/pki/tls.ts";
import { isTokenDetails, isTokenList } from "./http/admin-shapes.ts";
import { excerpt } from "./http/excerpt.ts";
import { type Query, refusalOf, type ServiceRequest, send, type TokenService } from "./http/token-service.ts";
import { requestView, type TokenView } from "./http/token-status.ts";
import { tokenIn, urlOfToken } from "./http/token-url.ts";
import type { CreatedToken, NewToken } from "./new-token.ts";

export interface ServiceOptions extends Pick<TokenService, "key" | "timeoutMs"> {
  readonly tls?: TlsFiles;
}

/**
 * A token's `name` is the token, its hash or its discovery URL. The key goes only to the server, never to that URL's
 * host. The methods throw EnvironmentError if a retry may help, and RefusedError otherwise.
 */
export class DiscoveryClient {
  readonly #server: string;
  readonly #service: TokenService & { readonly url: ZonedUrl };

  /** @param server The base URL of the service. @throws EnvironmentError file_unreadable */
  constructor(server: string, { tls = NO_TLS, ...options }: ServiceOptions = {}) {
    this.#server = server;
    this.#service = { ...options, url: new ZonedUrl(server), http: HttpClient.fromFiles(tls) };
  }

  async create({ size, members: member, label, domain, clientPort }: NewToken): Promise<CreatedToken> {
    const { url } = this.#service;
    const query = { size, member, label, domain, "client-port": clientPort };
    const response = await send(this.#service, { method: "POST", path: "new", query });
    const { status, headers } = response;
    const body = response.body.trim();
    if (status === 200 && /^https?:\/\/[^\s\p{C}]+$/u.test(body) && ZonedUrl.canParse(body))
      return {
        url: url.addZone(body),
        ownerKey: headers["x-quorate-owner-key"],
        warning: headers["x-quorate-warning"],
      };
    if (status >= 400 && status !== 404) throw refusalOf(response);
    throw new RefusedError(
      "not_a_service",
      `${url.origin} is not a discovery service, or the path in --server is wrong: ` +
        `${url.pathname.replace(/\/+$/, "")}/new answered ${status}${excerpt(body)}`,
    );
  }

  /** Follows the cursor until it has `count` tokens or the registry ends. */
  async list(filters: Query, count: number): Promise<TokenSummary[]> {
    const tokens: TokenSummary[] = [];
    let cursor: string | undefined;
    do {
      const query = { ...filters, limit: Math.min(PAGE_TOKENS_MAX, count - tokens.length), cursor };
      const page = await this.#admin({ method: "GET", path: "admin/tokens", query }, isTokenList);
      if (page.next !== undefined && page.next === cursor)
        throw new RefusedError(
          "not_a_service",
          `${this.#server} repeated the cursor of its list; check --server`,
        );
      tokens.push(...page.tokens);
      cursor = page.next;
    } while (cursor !== undefined && tokens.length < count);
    return tokens;
  }

  show(name: string): Promise<TokenDetails> {
    return this.#token(name, { method: "GET" });
  }

  /** @param by A duration such as `7d`. */
  extend(name: string, by: string): Promise<TokenDetails> {
    return this.#token(name, { method: "PATCH", query: { extend: by } });
  }

  delete(name: string): Promise<TokenDetails> {
    return this.#token(name, { method: "DELETE" });
  }

  /** Uses the token's own path, which also accepts its owner key. */
  async resize(name: string, size: number): Promise<TokenView> {
    const url = urlOfToken(this.#server, await this.#resolve(name));
    return requestView({ ...this.#service, url }, { method: "POST", query: { resize: size } });
  }

  async #token(name: string, request: ServiceRequest): Promise<TokenDetails> {
    const path = `admin/tokens/${encodeURIComponent(await this.#resolve(name))}`;
    return this.#admin({ ...request, path }, isTokenDetails);
  }

  async #resolve(name: string): Promise<string> {
    const token = tokenIn(name);
    if (token === "")
      throw new UsageError("missing token; give its hash, its discovery URL or the token itself");
    if (!/^[0-9a-f]{12}$/.test(name)) return token;
    const [found] = await this.list({ hash: name }, 1);
    if (found !== undefined) return found.token;
    throw new RefusedError(
      "token_unknown",
      `no token has the hash ${name}; if it expired or was deleted, the service's log says when`,
    );
  }

  async #admin<T>(request: ServiceRequest, isValid: (json: unknown) => json is T): Promise<T> {
    const response = await send(this.#service, request);
    const { status, headers, body } = response;
    const result = parseJsonObject(body);
    if (status === 200 && isValid(result)) return result;
    if (status >= 500 || (status >= 400 && headers["content-type"]?.startsWith("text/plain")))
      throw refusalOf(response);
    throw new RefusedError(
      "not_a_service",
      `${this.#server} has no admin API (status ${status}); check --server and the service's version`,
    );
  }
}
