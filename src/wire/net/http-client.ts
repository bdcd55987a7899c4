/**
 * HTTP as the bootstrap clients need it: a CA and certificate of one's own, a proxy, redirects, limits on time and size, clear
 * errors. By node's own client, which a member has loaded anyway: undici would cost it a fifth of its start.
 */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { EnvironmentError, messageOf } from "../../lib/errors.ts";
import { readBody } from "../../lib/read-body.ts";
import { type Outgoing, type Route, sendRequest } from "./http-request.ts";
import { ZonedUrl } from "./zoned-url.ts";

/** Paths of PEM files; empty for none. */
export interface ClientTls {
  /** Trusted instead of the system's authorities. */
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export interface HttpRequest {
  readonly method: "GET" | "PUT" | "POST";
  readonly form?: URLSearchParams;
  /** From the start until the whole answer is there. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

export interface HttpAnswer {
  readonly status: number;
  /** @returns null when the answer has no such header. */
  readonly headers: Pick<Headers, "get">;
  readonly body: string;
}

/** No complete answer came. `reason` says it without the URL: "connection refused". */
export class UnreachableError extends EnvironmentError {
  readonly reason: string;
  /** True when only the time was up; the connection may be fine. */
  readonly timedOut: boolean;

  constructor(url: URL, reason: string, timedOut: boolean, options?: ErrorOptions) {
    super("unreachable", `cannot reach ${url.origin}: ${reason}`, options);
    this.reason = reason;
    this.timedOut = timedOut;
  }
}

/** A longer answer is cut off: the connection ends with an error. Room for thousands of members. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
const REDIRECTS_MAX = 10;
const REDIRECTS: ReadonlySet<number | undefined> = new Set([301, 302, 303, 307, 308]);

export class HttpClient {
  readonly #route: Route;

  /**
   * @param proxyUrl Of an HTTP proxy that all requests go through; user and password in it are shown to it.
   * @throws EnvironmentError file_unreadable.
   */
  constructor({ caFile, certFile, keyFile }: ClientTls, proxyUrl?: URL) {
    const tls = {
      ...(caFile === "" ? {} : { ca: readPem(caFile) }),
      ...(certFile === "" ? {} : { cert: readPem(certFile) }),
      ...(keyFile === "" ? {} : { key: readPem(keyFile) }),
    };
    this.#route = { tls, proxyUrl };
  }

  /** @throws UnreachableError; whatever `signal` was aborted with. */
  async request(url: URL, { method, form, timeoutMs, signal }: HttpRequest): Promise<HttpAnswer> {
    const timeout = AbortSignal.timeout(timeoutMs);
    const until = signal === undefined ? timeout : AbortSignal.any([timeout, signal]);
    try {
      const response = await this.#follow(url, { method, body: form?.toString(), signal: until });
      const { statusCode = 0, headers } = response;
      return {
        status: statusCode,
        headers: { get: (name) => textOf(headers[name.toLowerCase()]) },
        body: (await readBody(response, RESPONSE_BYTES_MAX)).toString("utf8"),
      };
    } catch (error) {
      signal?.throwIfAborted();
      if (timeout.aborted)
        throw new UnreachableError(url, `no answer within ${timeoutMs / 1000}s`, true, { cause: error });
      const reason = reasonOf(error);
      // Under TLS 1.3 a server refuses a client after the handshake, often without a word.
      const mayWantOne = url.protocol === "https:" && this.#route.tls.cert === undefined && reason === CLOSED;
      throw new UnreachableError(url, reason + (mayWantOne ? MAYBE_CERTIFICATE : ""), false, {
        cause: error,
      });
    }
  }

  /** @returns the first answer that does not send us elsewhere, or the last one of too many that do. */
  async #follow(first: URL, outgoing: Outgoing): Promise<IncomingMessage> {
    const seen = new Set([first.href]);
    let [url, asked] = [first, outgoing];
    for (;;) {
      const response = await sendRequest(url, asked, this.#route);
      const { statusCode, headers } = response;
      const { location } = headers;
      if (!REDIRECTS.has(statusCode) || location === undefined || seen.size > REDIRECTS_MAX) return response;
      response.destroy();
      const next = ZonedUrl.canParse(location, url.href) ? new ZonedUrl(location, url) : null;
      if (next === null || !/^https?:$/.test(next.protocol) || seen.has(next.href)) throw new Error(LOST);
      url = next;
      seen.add(url.href);
      // RFC 9110 §15.4: what was posted is not posted there, unless the answer says so.
      const isPosted = asked.method === "POST" && (statusCode === 301 || statusCode === 302);
      if (isPosted || statusCode === 303) asked = { ...asked, method: "GET", body: undefined };
    }
  }
}

function textOf(header: string | string[] | undefined): string | null {
  return (Array.isArray(header) ? header.join(", ") : header) ?? null;
}

function readPem(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    const reason = messageOf(error);
    throw new EnvironmentError("file_unreadable", `cannot read ${file}: ${reason}`, { cause: error });
  }
}

const CLOSED = "the connection closed before the whole answer was there";
const LOST = "it redirects in a circle, or to what is no http URL";
const MAYBE_CERTIFICATE = "; does it want a client certificate (--cert-file, --key-file)?";

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused; is the service running there?",
  ECONNRESET: "the connection was reset",
  EPIPE: "the connection was closed",
  EHOSTUNREACH: "no route to the host",
  ENETUNREACH: "the network is unreachable",
  ETIMEDOUT: "the connection timed out",
  ENOTFOUND: "no such host",
  EAI_AGAIN: "the name server does not answer",
  DEPTH_ZERO_SELF_SIGNED_CERT: "its certificate is self-signed; give its authority with --ca-file",
  SELF_SIGNED_CERT_IN_CHAIN: "its certificate's authority is unknown here; give it with --ca-file",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "its certificate's authority is unknown here; give it with --ca-file",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "its certificate's authority is unknown here; give it with --ca-file",
  CERT_HAS_EXPIRED: "its certificate has expired",
  ERR_TLS_CERT_ALTNAME_INVALID: "its certificate is for another name",
  ERR_SSL_WRONG_VERSION_NUMBER: "it does not speak TLS there; is it http?",
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: `${CLOSED}${MAYBE_CERTIFICATE}`,
};

function reasonOf(error: unknown): string {
  // A name with several addresses fails once for each.
  const found: unknown = error instanceof AggregateError ? error.errors.at(-1) : error;
  const code = found instanceof Error && "code" in found ? found.code : undefined;
  if (typeof code !== "string") return messageOf(found);
  // Without a system call it is node's own word for an end that came too early.
  if (code === "ECONNRESET" && !(found instanceof Error && "syscall" in found)) return CLOSED;
  return REASONS[code] ?? messageOf(found);
}
