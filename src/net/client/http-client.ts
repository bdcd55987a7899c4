/**
 * The buffering layer of the HTTP/1.1 client for members: whole responses, limited in time and size. Requests to servers
 * outside the cluster are in outside-client.ts.
 */

import type { ClientRequest, OutgoingHttpHeaders } from "node:http";
import { readBody } from "#lib/bytes/body-buffer.ts";
import { toPlainBytes } from "#lib/bytes/bytes.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { describeNetworkFailure } from "./describe-network-failure.ts";
import type { DialOptions } from "./dial.ts";
import { parseDialTarget } from "./dial-target.ts";
import { type ConnectionPool, finishRequest, isStaleConnection, startRequest } from "./http-request.ts";

export interface RequestContent {
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: Uint8Array | string | undefined;
}

export interface MemberRequest extends RequestContent {
  readonly path: string;
  /** The limit for the response's body. The default is 4 MiB. */
  readonly responseBytesMax?: number;
}

export interface MemberRequestOptions extends DialOptions {
  /** The limit for each step: connecting, the TLS handshake, and the request with its whole response. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  readonly pool?: ConnectionPool;
}

export interface HttpResponse {
  readonly status: number;
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly bytes: Uint8Array;
  /** `bytes` decoded as UTF-8. */
  readonly body: string;
}

/** A request to a member has failed. `reason` is the message without the URL. */
export class PeerUnreachableError extends EnvironmentError {
  readonly reason: string;

  constructor(url: string, reason: string, options?: ErrorOptions) {
    super("peer_unreachable", `cannot request ${url}: ${reason}`, options);
    this.reason = reason;
  }
}

/** A longer response fails. This is enough for a list of thousands of members. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
const CANCELED = "the request was canceled";

/**
 * Sends one request directly to a member, and reads the whole response. Redirects are not followed.
 * @param url A peer or client URL.
 * @throws EnvironmentError peer_unreachable
 */
export async function requestMember(
  url: string,
  request: MemberRequest,
  options: MemberRequestOptions,
): Promise<HttpResponse> {
  const { method, path } = request;
  const { tls, resolver, dialTimeoutMs, allowance, pool, signal } = options;
  const timeoutMs = allowance?.extend(options.timeoutMs) ?? options.timeoutMs;
  const createUnreachableError = (reason: string, cause?: unknown): EnvironmentError =>
    new PeerUnreachableError(url + path, reason, { cause });
  const target = parseDialTarget(url);
  if (target === undefined) throw createUnreachableError("expected a peer URL such as http://10.0.1.10:2380");
  if (signal?.aborted === true) throw createUnreachableError(CANCELED);
  const outgoing = startRequest({
    target,
    path,
    method,
    headers: buildHeaders(request),
    tls,
    resolver,
    dialTimeoutMs,
    allowance,
    onProgress: () => timer.refresh(),
    pool,
  });
  let timeout: Error | undefined;
  const timer = new IoTimeout(timeoutMs, () => {
    timeout = new Error(`no answer within ${timeoutMs / 1000} s`);
    outgoing.destroy(timeout);
  });
  const cancel = (): void => void outgoing.destroy(new Error(CANCELED));
  signal?.addEventListener("abort", cancel);
  try {
    return await readResponse(outgoing, request.body, request.responseBytesMax);
  } catch (error) {
    outgoing.destroy();
    // The member may have closed the pooled connection while it was idle. In that case, a GET is sent again.
    const isStale = method === "GET" && isStaleConnection(outgoing, error);
    if (!isStale || timeout !== undefined)
      throw createUnreachableError(describeNetworkFailure(timeout ?? error), error);
  } finally {
    timer.clear();
    signal?.removeEventListener("abort", cancel);
  }
  return requestMember(url, request, options);
}

/** Node omits Content-Length from a GET, but etcd's hash request is a GET with a body. */
export function buildHeaders({ headers = {}, body }: RequestContent): OutgoingHttpHeaders {
  return body === undefined ? headers : { ...headers, "Content-Length": Buffer.byteLength(body) };
}

/** Sends the body, and reads the whole response. */
export async function readResponse(
  outgoing: ClientRequest,
  body: RequestContent["body"],
  bytesMax = RESPONSE_BYTES_MAX,
): Promise<HttpResponse> {
  const response = await finishRequest(outgoing, body);
  const bytes = await readBody(response, bytesMax);
  return {
    status: response.statusCode ?? 0,
    // Only Set-Cookie is an array, and no caller reads it.
    headers: response.headers as HttpResponse["headers"],
    bytes: toPlainBytes(bytes),
    body: bytes.toString(),
  };
}
