/** A client of the discovery service's admin API. */

import { askToken } from "#client/http/token-service.ts";
import { type TokenView, viewOf } from "#client/http/token-status.ts";
import { decodePath } from "#discovery/http/key-path.ts";
import { isMintedToken } from "#discovery/rules/domain-name.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import type { TokenDetails, TokenList, TokenSummary } from "#wire/discovery/admin-api.ts";
import { PAGE_TOKENS_MAX } from "#wire/discovery/admin-api.ts";
import { type ServiceClient, type ServiceValues, serviceClient, serviceRefusal } from "./service-client.ts";

type Method = "GET" | "PATCH" | "DELETE";
type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export class AdminClient {
  readonly #server: string;
  readonly #request: ServiceClient;

  constructor(values: ServiceValues) {
    if (values.accessKeyFile === "")
      throw new UsageError("missing --key-file; it needs a key from the service's --admin-key file");
    this.#server = values.server;
    this.#request = serviceClient(values);
  }

  /** Follows the cursor until it has `count` tokens or the registry ends. */
  async list(filters: Query, count: number): Promise<TokenSummary[]> {
    const tokens: TokenSummary[] = [];
    let cursor: string | undefined;
    do {
      const limit = Math.min(PAGE_TOKENS_MAX, count - tokens.length);
      const page = await this.#call<TokenList>("GET", "", { ...filters, limit, cursor }, "tokens");
      tokens.push(...page.tokens);
      cursor = page.next;
    } while (cursor !== undefined && tokens.length < count);
    return tokens;
  }

  /** @param name A token, its hash or its discovery URL. The key goes only to `--server`, never to that URL's host. */
  async token(method: Method, name: string | undefined, query: Query = {}): Promise<TokenDetails> {
    return this.#call<TokenDetails>(
      method,
      `/${encodeURIComponent(await this.#resolve(name))}`,
      query,
      "members",
    );
  }

  async #resolve(name: string | undefined): Promise<string> {
    const token = /^[0-9a-f]{12}$/.test(name ?? "") ? await this.#findByHash(name) : tokenIn(name ?? "");
    if (token === "")
      throw new UsageError("missing token; give its hash, its discovery URL or the token itself");
    return token;
  }

  /** Uses the token's own path, which also accepts its owner key. */
  async resize(name: string, size: number): Promise<TokenView> {
    const token = await this.#resolve(name);
    const path = token.split("/").map(encodeURIComponent).join("/");
    const url = new ZonedUrl(`${this.#server}/${isMintedToken(token) ? "" : "v2/keys/"}${path}`);
    const http = { request: (target: URL) => this.#request("POST", new ZonedUrl(target.href, target)) };
    return viewOf(await askToken({ url, http }, `resize=${size}`, { method: "POST" }), url);
  }

  async #findByHash(hash: string | undefined): Promise<string> {
    const [found] = await this.list({ hash }, 1);
    if (found !== undefined) return found.token;
    throw new RefusedError(
      "token_unknown",
      `no token has the hash ${hash}; if it expired or was deleted, the service's log says when`,
    );
  }

  /** @param list A field by which the response is recognised. */
  async #call<T>(method: Method, path: string, query: Query, list: keyof T & string): Promise<T> {
    const url = new ZonedUrl(`${this.#server}/admin/tokens${path}`);
    for (const [name, value] of Object.entries(query))
      if (value !== undefined) url.searchParams.set(name, String(value));
    const response = await this.#request(method, url);
    const { status, headers, body } = response;
    const result = parseJsonObject(body);
    if (status === 200 && Array.isArray(result?.[list])) return result as T;
    if (status >= 500 || (status >= 400 && headers["content-type"]?.startsWith("text/plain")))
      throw serviceRefusal(response);
    throw new RefusedError(
      "not_a_service",
      `${this.#server} has no admin API (status ${status}); check --server and the service's version`,
    );
  }
}

function tokenIn(name: string): string {
  if (!/^https?:\/\//.test(name) || !ZonedUrl.canParse(name)) return name;
  const path = new ZonedUrl(name).pathname.replace(/\/+$/, "");
  return decodePath(path.replace(/^.*?\/v2\/keys\/|^.*\//, "")) ?? name;
}
