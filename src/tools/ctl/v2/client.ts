/**
 * A client for the v2 API. It tries the endpoints in turn until one responds, unless a request must not be repeated.
 * Source: etcd `client/client.go@v3.4.23`.
 */

import { quoted } from "#lib/go/quote.ts";
import { type HttpClient, UnreachableError } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import type { Credentials } from "../credentials.ts";
import { ClusterError, DeadlineError, NetworkError } from "./failures.ts";
import { networkErrorOf } from "./network-error.ts";

export interface V2ClientOptions {
  readonly endpoints: readonly string[];
  readonly http: HttpClient;
  readonly user: Credentials | undefined;
  /** The time limit for each endpoint's response headers. 0 means no limit. */
  readonly timeoutMs: number;
  /** Receives each request as a curl command line. */
  readonly onRequest: (commandLine: string) => void;
}

export interface V2Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly path: string;
  readonly query?: QueryParameters;
  readonly body?:
    | { readonly type: "form"; readonly fields: QueryParameters }
    | { readonly type: "json"; readonly value: object };
}

/** Undefined values are omitted. */
export type QueryParameters = Readonly<Record<string, string | Uint8Array | number | boolean | undefined>>;

export interface RequestLimits {
  readonly signal: AbortSignal;
  /** Disables the header timeout, for long polls. */
  readonly isWait?: boolean;
  /** Disables failover to other endpoints. */
  readonly isOnce?: boolean;
}

export interface V2Response {
  readonly status: number;
  /** The store's current index, from `X-Etcd-Index`. */
  readonly index: number;
  readonly body: string;
}

export class V2Client {
  readonly #options: V2ClientOptions;
  #endpoints: readonly string[];
  /** The index of the endpoint to try first. */
  #pinned = 0;

  constructor(options: V2ClientOptions) {
    this.#options = options;
    this.#endpoints = options.endpoints;
  }

  get endpoints(): readonly string[] {
    return this.#endpoints;
  }

  set endpoints(urls: readonly string[]) {
    this.#endpoints = urls;
    this.#pinned = 0;
  }

  /** @throws ClusterError, DeadlineError, or with `isOnce` NetworkError. */
  async send(request: V2Request, limits: RequestLimits): Promise<V2Response> {
    const errors: Error[] = [];
    const { length } = this.#endpoints;
    for (let tries = 0; tries < length; tries++) {
      const at = this.#pinned;
      const endpoint = this.#endpoints[at] ?? "";
      const response = await this.#tryEndpoint(endpoint, request, limits);
      if (!(response instanceof Error)) return response;
      this.#pinned = (at + 1) % length;
      if (limits.isOnce === true) throw response;
      errors.push(response);
    }
    throw new ClusterError(errors);
  }

  /** @returns an Error if the next endpoint should be tried. @throws DeadlineError */
  async #tryEndpoint(
    endpoint: string,
    request: V2Request,
    limits: RequestLimits,
  ): Promise<V2Response | Error> {
    try {
      const response = await this.sendTo(endpoint, request, limits);
      if (response.status < 500) return response;
      return new Error(
        response.status === 500 || response.status === 503
          ? `client: etcd member ${endpoint} has no leader`
          : `client: etcd member ${endpoint} returns server error [${STATUS_TEXTS[response.status] ?? ""}]`,
      );
    } catch (error) {
      if (error instanceof NetworkError) return error;
      throw error;
    }
  }

  /** Sends to one endpoint and accepts any status. @throws NetworkError, DeadlineError */
  async sendTo(
    endpoint: string,
    request: V2Request,
    { signal, isWait = false }: RequestLimits,
  ): Promise<V2Response> {
    const { http, timeoutMs, user, onRequest } = this.#options;
    const url = urlOf(endpoint, request);
    const body = bodyOf(request);
    onRequest(`curl -X ${request.method} ${url}${body === undefined ? "" : ` -d ${quoted(body.text)}`}`);
    try {
      const response = await http.request(new ZonedUrl(url), {
        method: request.method,
        signal,
        timeoutMs: isWait || timeoutMs <= 0 ? undefined : timeoutMs,
        allowsSlowBody: true,
        responseBytesMax: Infinity,
        headers: {
          ...(body && { "content-type": body.type }),
          ...(user && {
            authorization: `Basic ${Buffer.from(`${user.name}:${user.password}`).toString("base64")}`,
          }),
        },
        body: body?.text,
      });
      return {
        status: response.status,
        index: Number(response.headers["x-etcd-index"] ?? 0),
        body: response.body,
      };
    } catch (error) {
      if (signal.aborted) throw new DeadlineError();
      if (!(error instanceof UnreachableError)) throw networkErrorOf(error);
      if (error.timedOut)
        throw new NetworkError(`client: endpoint ${endpoint} exceeded header timeout`, false);
      throw networkErrorOf(error.cause);
    }
  }
}

/** The server errors that a proxy responds with. */
const STATUS_TEXTS: Readonly<Record<number, string>> = {
  501: "Not Implemented",
  502: "Bad Gateway",
  504: "Gateway Timeout",
};

function urlOf(endpoint: string, { path, query = {} }: V2Request): string {
  const base = endpoint.replace(/\/+$/, "");
  const escaped = encodeURI(path).replaceAll(/[?#!'()*]/g, escapeCharacter);
  const search = encodeForm(query);
  return `${base}${escaped}${search === "" ? "" : `?${search}`}`;
}

function bodyOf({ body }: V2Request): { readonly type: string; readonly text: string } | undefined {
  if (body === undefined) return undefined;
  return body.type === "json"
    ? { type: "application/json", text: JSON.stringify(body.value) }
    : { type: "application/x-www-form-urlencoded", text: encodeForm(body.fields) };
}

const escapeCharacter = (character: string): string =>
  `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;

/** Sorts the fields by name, as Go does, and preserves bytes that are not UTF-8. */
function encodeForm(fields: QueryParameters): string {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => `${name}=${escapeForm(value instanceof Uint8Array ? value : String(value))}`)
    .join("&");
}

function escapeForm(value: string | Uint8Array): string {
  return Buffer.from(value as string)
    .toString("latin1")
    .replaceAll(/[^\w.~-]/g, (character) => (character === " " ? "+" : escapeCharacter(character)));
}
