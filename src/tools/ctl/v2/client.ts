/**
 * The v2 API of a cluster: a request goes to one endpoint after the other until one answers, but for those that could be
 * done twice. Source: etcd `client/client.go@v3.4.23`.
 */

import { quoted } from "../../../lib/go-quote.ts";
import { type HttpClient, UnreachableError } from "../../../wire/net/http-client.ts";
import { ZonedUrl } from "../../../wire/net/zoned-url.ts";
import { ClusterError, DeadlineError, NetworkError } from "./failures.ts";
import { networkErrorOf } from "./network-error.ts";

export interface ClientOptions {
  /** URLs. */
  readonly endpoints: readonly string[];
  readonly http: HttpClient;
  readonly user: { readonly name: string; readonly password: string } | undefined;
  /** Of one endpoint, until its answer begins; 0: as long as it takes. */
  readonly timeoutMs: number;
  /** Told of each request, as a command line of curl. */
  readonly onRequest: (commandLine: string) => void;
}

export interface Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly path: string;
  readonly query?: Query;
  readonly body?:
    | { readonly type: "form"; readonly fields: Query }
    | { readonly type: "json"; readonly value: object };
}

/** Those that are undefined are left out. */
export type Query = Readonly<Record<string, string | Uint8Array | number | boolean | undefined>>;

export interface Limits {
  /** When nobody waits for the answer any more. */
  readonly signal: AbortSignal;
  /** The answer may take as long as it wants to begin. */
  readonly isWait?: boolean;
  /** One endpoint is asked, and no other. */
  readonly isOnce?: boolean;
}

export interface Answer {
  readonly status: number;
  /** Of the v2 tree: `X-Etcd-Index`. */
  readonly index: number;
  readonly body: string;
}

export class Client {
  readonly #options: ClientOptions;
  #endpoints: readonly string[];
  /** The endpoint that is asked first: it has answered. */
  #pinned = 0;

  constructor(options: ClientOptions) {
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

  /** @throws ClusterError, DeadlineError; where only one is asked, NetworkError. */
  async ask(request: Request, limits: Limits): Promise<Answer> {
    const errors: Error[] = [];
    const { length } = this.#endpoints;
    for (let tries = 0; tries < length; tries++) {
      const at = this.#pinned;
      const endpoint = this.#endpoints[at] ?? "";
      const answer = await this.#askOne(endpoint, request, limits);
      if (!(answer instanceof Error)) return answer;
      this.#pinned = (at + 1) % length;
      if (limits.isOnce === true) throw answer;
      errors.push(answer);
    }
    throw new ClusterError(errors);
  }

  /** @returns why another endpoint is to be asked, if so. @throws DeadlineError */
  async #askOne(endpoint: string, request: Request, limits: Limits): Promise<Answer | Error> {
    try {
      const answer = await this.askAt(endpoint, request, limits);
      if (answer.status < 500) return answer;
      return new Error(
        answer.status === 500 || answer.status === 503
          ? `client: etcd member ${endpoint} has no leader`
          : `client: etcd member ${endpoint} returns server error [${STATUS_TEXTS[answer.status] ?? ""}]`,
      );
    } catch (error) {
      if (error instanceof NetworkError) return error;
      throw error;
    }
  }

  /** One endpoint, whatever it answers. @throws NetworkError, DeadlineError */
  async askAt(endpoint: string, request: Request, { signal, isWait = false }: Limits): Promise<Answer> {
    const { http, timeoutMs, user, onRequest } = this.#options;
    const url = urlOf(endpoint, request);
    const body = bodyOf(request);
    onRequest(`curl -X ${request.method} ${url}${body === undefined ? "" : ` -d ${quoted(body.text)}`}`);
    try {
      const answer = await http.request(new ZonedUrl(url), {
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
        status: answer.status,
        index: Number(answer.headers["x-etcd-index"] ?? 0),
        body: answer.body,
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

/** Of those that a proxy answers with. */
const STATUS_TEXTS: Readonly<Record<number, string>> = {
  501: "Not Implemented",
  502: "Bad Gateway",
  504: "Gateway Timeout",
};

function urlOf(endpoint: string, { path, query = {} }: Request): string {
  const base = endpoint.replace(/\/+$/, "");
  const escaped = encodeURI(path).replaceAll(/[?#!'()*]/g, escapeCharacter);
  const search = encodeForm(query);
  return `${base}${escaped}${search === "" ? "" : `?${search}`}`;
}

function bodyOf({ body }: Request): { readonly type: string; readonly text: string } | undefined {
  if (body === undefined) return undefined;
  return body.type === "json"
    ? { type: "application/json", text: JSON.stringify(body.value) }
    : { type: "application/x-www-form-urlencoded", text: encodeForm(body.fields) };
}

const escapeCharacter = (character: string): string =>
  `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;

/** In the order of the names, as Go writes it; bytes that are no UTF-8 stay as they are. */
export function encodeForm(fields: Query): string {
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
