/**
 * `/v2/keys`. This is the hot path of the v2 API, so plain reads and writes skip all optional work. Source: etcd
 * `server/etcdserver/api/v2http/client.go` keysHandler.
 */

import type { Logger } from "pino";
import { type Event, isCreated, type OpenListing } from "#etcd-core/state/v2store/event.ts";
import { cleanPath } from "#etcd-core/state/v2store/path.ts";
import {
  getEventValueLength,
  PIECE_CHARACTERS,
  renderEvent,
  renderPieces,
} from "#etcd-core/state/v2store/render.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { ApiError } from "#node/replica/api-error.ts";
import { joinParameters, type Parameters, parseMediaType, parseParameters } from "../http/go-query.ts";
import type { ApiRequest } from "../http/request.ts";
import {
  type ApiResponse,
  type HeaderList,
  type LongResponse,
  methodNotAllowed,
  type StreamResponse,
  v2ErrorResponse,
} from "../http/response.ts";
import type { ApiMetrics } from "./api-metrics.ts";
import type { Authorizer } from "./auth/authorizer.ts";
import { type KeyMethod, type KeyRequest, parseKeyRequest } from "./key-request.ts";
import { watchKey } from "./key-watch.ts";
import type { V2Node } from "./v2-node.ts";
import { nowNanoseconds, ttlStartNanoseconds } from "./wall-clock.ts";

export const KEYS_PREFIX = "/v2/keys";
/** The directory of the v2 store that holds the clients' keys. */
export const CLIENT_KEYS_ROOT = "/1";
/** Go's limit on a form (`net/http` maxFormSize). */
const FORM_BYTES_MAX = 10 * 1024 * 1024;
const FORM_TYPE = "application/x-www-form-urlencoded";
const METHODS: ReadonlySet<string> = new Set(["HEAD", "GET", "PUT", "POST", "DELETE"]);
const ALLOW = [...METHODS].join(",");

export interface KeysOptions {
  readonly node: V2Node;
  readonly authorizer: Authorizer;
  readonly metrics: ApiMetrics;
  readonly logger: Logger;
}

/** Receives the outcome of a request. Callbacks are faster here than a promise for every step. */
export interface KeysReply {
  readonly send: (response: ApiResponse | LongResponse | StreamResponse) => void;
  /** Called with a BodyLostError or an unexpected exception. */
  readonly fail: (error: unknown) => void;
  /** Runs work when the client has room for a response of this size. */
  readonly whenRoom: (bytes: number, work: () => void) => void;
}

export class KeysHandler {
  readonly #node: V2Node;
  readonly #authorizer: Authorizer;
  readonly #metrics: ApiMetrics;
  readonly #clusterHeaders: HeaderList;
  readonly #warnExpected: ReturnType<typeof createThrottledLog>;
  readonly #warnUnexpected: ReturnType<typeof createThrottledLog>;

  constructor({ node, authorizer, metrics, logger }: KeysOptions) {
    this.#node = node;
    this.#authorizer = authorizer;
    this.#metrics = metrics;
    this.#clusterHeaders = ["X-Etcd-Cluster-Id", node.clusterId.toString(16)];
    this.#warnExpected = createThrottledLog((fields, msg) => logger.warn(fields, msg));
    this.#warnUnexpected = createThrottledLog((fields, msg) => logger.warn(fields, msg));
  }

  /** Serves a request, and calls either `send` or `fail` once. */
  handle(request: ApiRequest, reply: KeysReply): void {
    const { send, fail } = reply;
    const { method } = request;
    if (!isKeyMethod(method)) {
      send(methodNotAllowed(ALLOW));
      return;
    }
    if (method !== "PUT" && method !== "POST") {
      this.#parseAndAuthorize(request, method, undefined, reply);
      return;
    }
    const { type, error } = parseContentType(request.header("content-type"));
    if (type !== FORM_TYPE) {
      this.#parseAndAuthorize(request, method, { values: new Map(), error }, reply);
      return;
    }
    const take = (body: Buffer | undefined): void => {
      if (body === undefined) {
        send(v2ErrorResponse(TOO_LARGE, [...this.#clusterHeaders, "Connection", "close"]));
      } else {
        const form = parseParameters(body.toString());
        this.#parseAndAuthorize(request, method, error === undefined ? form : { ...form, error }, reply);
      }
    };
    request.readBody(FORM_BYTES_MAX, withCatch(take, fail), fail);
  }

  #parseAndAuthorize(
    request: ApiRequest,
    method: KeyMethod,
    form: Parameters | undefined,
    reply: KeysReply,
  ): void {
    const { send, fail, whenRoom } = reply;
    const query = parseParameters(request.query);
    const key = request.path.slice(KEYS_PREFIX.length);
    const parsed = parseKeyRequest(
      method,
      cleanPath(CLIENT_KEYS_ROOT + key),
      form === undefined ? query : joinParameters(form, query),
      ttlStartNanoseconds,
    );
    if (parsed instanceof V2Error) {
      send(this.#toErrorResponse(parsed));
      return;
    }
    const label = parsed.request.method === "QGET" ? "QGET" : method;
    const allowed = this.#authorizer.mayAccessKey(request, key, parsed.request.recursive);
    const decide = (isAllowed: boolean): void => {
      if (isAllowed)
        whenRoom(
          this.#estimate(parsed),
          withCatch<void>(() => this.#perform(parsed, label, reply), fail),
        );
      else send(this.#toErrorResponse(UNAUTHORIZED));
    };
    if (typeof allowed === "boolean") decide(allowed);
    else allowed.then(decide, (error: unknown) => send(this.#toInternalError(error))).catch(fail);
  }

  /**
   * Estimates the memory for the key's current value or listing. A watch needs none yet: its events are counted when
   * they arrive.
   */
  #estimate({ request: { method, path, recursive, wait } }: KeyRequest): number {
    if (wait) return 0;
    const isRead = method === "GET" || method === "QGET";
    const { characters, nodes } = this.#node.store.measure(path, isRead && recursive);
    return characters + (isRead ? nodes * LISTED_NODE_BYTES : 0);
  }

  #perform(parsed: KeyRequest, label: string, { send, fail }: KeysReply): void {
    const { request } = parsed;
    if (request.method !== "GET") {
      const startedAt = performance.now();
      this.#metrics.countReceived(label);
      // The store keeps the value, which as a substring would keep the whole form. `copyStrings` is slow for megabytes,
      // and `structuredClone` only copies a string that is inside an object.
      const { val } = structuredClone({ val: request.val });
      this.#node
        .propose({ ...request, val })
        .then(
          (result) => send(this.#finish(parsed, label, startedAt, result)),
          (error: unknown) => {
            this.#metrics.countFailure(label, 500);
            send(this.#toInternalError(error));
          },
        )
        .catch(fail);
      return;
    }
    if (request.wait) {
      const response = watchKey(this.#node, request, this.#buildEventHeaders);
      send(response instanceof V2Error ? this.#toCountedErrorResponse(label, response) : response);
      return;
    }
    this.#metrics.countReceived(label);
    const startedAt = performance.now();
    const result = this.#node.store.open(request.path, request.recursive, request.sorted, nowNanoseconds());
    send(this.#finish(parsed, label, startedAt, result));
  }

  #finish(
    { noValueOnSuccess }: KeyRequest,
    label: string,
    startedAt: number,
    result: Event | V2Error,
  ): ApiResponse | LongResponse {
    if (result instanceof V2Error) return this.#toCountedErrorResponse(label, result);
    this.#metrics.recordDuration(label, (performance.now() - startedAt) / 1000);
    const headers = this.#buildEventHeaders(result.etcdIndex);
    const status = isCreated(result) ? 201 : 200;
    const isShort = noValueOnSuccess && WITHOUT_VALUE.has(result.action);
    const { listing } = result;
    if (listing !== undefined)
      return {
        status,
        headers,
        pieces: listThenRender(listing, result),
        heldBytes: () => listing.count * LISTED_NODE_BYTES,
      };
    const mayBeLong = (result.node.nodes?.length ?? 0) > 0 || getEventValueLength(result) >= PIECE_CHARACTERS;
    if (mayBeLong && !isShort) return buildPiecewiseResponse(result, status, headers);
    return {
      status,
      headers,
      body: isShort ? `{"action":"${result.action}"}\n` : `${renderEvent(result)}\n`,
    };
  }

  #toCountedErrorResponse(label: string, error: V2Error): ApiResponse {
    const response = this.#toErrorResponse(error);
    this.#metrics.countFailure(label, response.status);
    return response;
  }

  /** Converts an ApiError to a response. Any other error is a bug and is rethrown. */
  #toInternalError(error: unknown): ApiResponse {
    if (!(error instanceof ApiError)) throw error;
    const isExpected = error.reason === "timeout" && error.message.includes("possibly due to");
    const fields = { "internal-server-error": error.message };
    if (isExpected) this.#warnExpected(fields, "v2 response error");
    else this.#warnUnexpected(fields, "unexpected v2 response error");
    return this.#toErrorResponse(new V2Error("raftInternal", error.message, 0));
  }

  readonly #buildEventHeaders = (index: number): HeaderList => [
    "Content-Type",
    "application/json",
    ...this.#clusterHeaders,
    "X-Etcd-Index",
    String(index),
    "X-Raft-Index",
    String(this.#node.committed),
    "X-Raft-Term",
    String(this.#node.term),
  ];

  #toErrorResponse(error: V2Error): ApiResponse {
    return v2ErrorResponse(error, this.#clusterHeaders);
  }
}

/** Wraps a callback that runs in a later turn, where no caller would catch its exception. */
function withCatch<T>(callback: (value: T) => void, fail: KeysReply["fail"]): (value: T) => void {
  return (value) => {
    try {
      callback(value);
    } catch (error) {
      fail(error);
    }
  };
}

/** Renders a listing or a long value as fast as the client reads it. A short listing is sent at once. */
function buildPiecewiseResponse(
  found: Event,
  status: number,
  headers: HeaderList,
): ApiResponse | LongResponse {
  const pieces = renderPieces(found);
  const first = pieces.next().value ?? "";
  if (first.length < PIECE_CHARACTERS) return { status, headers, body: `${first}\n` };
  const bytes = countNodes(found) * LISTED_NODE_BYTES + getEventValueLength(found);
  return { status, headers, pieces: joinPieces(first, pieces), heldBytes: () => bytes };
}

/**
 * The estimated bytes that a listing holds for each node. Keys and values do not count, because they are shared with
 * the store.
 */
const LISTED_NODE_BYTES = 128;

function countNodes({ node }: Event): number {
  const directories = [node];
  let count = 0;
  for (const { nodes = [] } of directories) {
    count += nodes.length;
    for (const child of nodes) if (child.nodes !== undefined) directories.push(child);
  }
  return count;
}

function* listThenRender(listing: OpenListing, found: Event): Generator<string, void, void> {
  while (listing.rest.next().done !== true) yield "";
  yield* joinPieces("", renderPieces(found));
}

function* joinPieces(first: string, pieces: Iterable<string>): Generator<string, void, void> {
  yield first;
  yield* pieces;
  yield "\n";
}

const UNAUTHORIZED = new V2Error("unauthorized", "Insufficient credentials", 0);
const TOO_LARGE = new V2Error("invalidForm", "http: POST too large", 0);
const WITHOUT_VALUE: ReadonlySet<string> = new Set(["set", "create", "update", "compareAndSwap"]);

function isKeyMethod(method: string): method is KeyMethod {
  return METHODS.has(method);
}

const FORM: ReturnType<typeof parseMediaType> = { type: FORM_TYPE, error: undefined };

/** Go treats a body without a content type as binary data. */
function parseContentType(header: string): ReturnType<typeof parseMediaType> {
  if (header === FORM_TYPE) return FORM;
  return parseMediaType(header === "" ? "application/octet-stream" : header);
}
