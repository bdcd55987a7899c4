/**
 * Sends the S3 library's requests, to a bucket and to STS or SSO, with the library's own handler. This file adds our rules
 * for trust and proxies, and limits on responses, because the library would read a body of any size for any time.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import { Agent as SecureAgent } from "node:https";
import { addAbortSignal, PassThrough, Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContext } from "node:tls";
import { callbackify } from "node:util";
import { HttpRequest, type HttpResponse } from "@smithy/core/protocols";
import { getRetryAfterHint } from "@smithy/core/retry";
import { NodeHttpHandler } from "@smithy/node-http-handler";
import { readBody } from "#lib/bytes/body-buffer.ts";
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { http } from "#lib/node-http.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { chooseProxy, describeRoute } from "#net/client/choose-proxy.ts";
import { toDialTarget } from "#net/client/dial-target.ts";
import { type Route, routeRequest } from "#net/client/route-request.ts";
import { explainNetworkFailure } from "#net/client/unreachable-error.ts";
import { chooseTrust } from "#net/pki/trust.ts";

/** The library passes the options of `send` on to the handler. */
export interface AwsCallOptions {
  readonly abortSignal?: AbortSignal;
  /** If present, a successful response is streamed, and fails beyond this size. */
  readonly downloadBytesMax?: number;
  /** How many steps of `STEP_MS` the server may take for its response. The default is 1. */
  readonly steps?: number;
  /** Called with the size of each response that is not streamed. */
  readonly onResponse?: (bytes: number) => void;
}

/** A longer response fails, unless it is a download. A page of a listing has 1,000 names of at most 1 KiB. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
/**
 * An upload or a download fails unless it transfers this much every `STEP_MS`, so a server cannot keep us waiting with
 * a trickle.
 */
const STEP_BYTES = 1024 * 1024;
const STEP_MS = 60_000;
const CONNECT_TIMEOUT_MS = 10_000;
/**
 * Send the body anyway after this time, because not every server responds to `Expect: 100-continue`. The AWS CLI waits
 * equally long.
 */
const CONTINUE_TIMEOUT_MS = 1000;

/** The library does not hand out the requests that it creates, so we find them through Node's diagnostics channel. */
const requestListener = new AsyncLocalStorage<(request: ClientRequest) => void>();
subscribe("http.client.request.created", (message) =>
  requestListener.getStore()?.((message as { request: ClientRequest }).request),
);

export class AwsHttpHandler {
  readonly #ca: Buffer | undefined;
  readonly #stepMs: number;
  #secureContext: SecureContext | undefined;

  /** @param ca The content of the user's CA bundle. */
  constructor(ca: Buffer | undefined, stepMs = STEP_MS) {
    this.#ca = ca;
    this.#stepMs = stepMs;
  }

  /** Sends a request on a new connection. @throws EnvironmentError, whose cause tells the library whether to retry. */
  async handle(request: HttpRequest, options: object = {}): Promise<{ response: HttpResponse }> {
    const { abortSignal, downloadBytesMax, steps = 1, onResponse }: AwsCallOptions = options;
    const { protocol, hostname, port } = request;
    const url = new URL(`${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`);
    const proxy = chooseProxy(toDialTarget(url));
    // We never give the library a stream to send.
    const uploadBytes = (request.body as Uint8Array | string | undefined)?.length ?? 0;
    const limitMs = this.#stepMs * (steps + Math.floor(uploadBytes / STEP_BYTES));
    // The library's `requestTimeout` ends with the response's headers, and does not cancel a connection attempt.
    const deadline = AbortSignal.timeout(limitMs);
    const route = routeRequest(url, {
      proxy,
      tls: () => ({ secureContext: this.#getSecureContext() }),
      dialTimeoutMs: CONNECT_TIMEOUT_MS,
      signal: AbortSignal.any(abortSignal ? [deadline, abortSignal] : [deadline]),
    });
    const routed = HttpRequest.clone(request);
    routed.path = route.pathPrefix + request.path;
    Object.assign(routed.headers, route.headers);
    const handler = new NodeHttpHandler({
      ...createAgents(route),
      requestTimeout: limitMs,
      throwOnRequestTimeout: true,
      socketTimeout: this.#stepMs,
    });
    try {
      const { response } = await requestListener.run(holdBackBody(routed), () =>
        handler.handle(routed, abortSignal && { abortSignal }),
      );
      const body = response.body as IncomingMessage;
      if (response.statusCode === 407)
        throw new Error(`the proxy rejected the request: 407 ${response.reason}`);
      if (downloadBytesMax !== undefined && response.statusCode < 300) {
        response.body = Readable.from(limitDownload(body.setTimeout(0), downloadBytesMax, this.#stepMs));
        return { response };
      }
      const bytes = await readBody(addAbortSignal(deadline, body), RESPONSE_BYTES_MAX);
      handler.destroy();
      onResponse?.(bytes.length);
      // The library shortens a Retry-After to 5 s, and ignores it after its last attempt, so wait here, for a step at most.
      const pauseMs = response.statusCode < 400 ? 0 : Number(getRetryAfterHint(response)) - Date.now();
      if (pauseMs > 0) await sleep(Math.min(pauseMs, this.#stepMs), undefined, { signal: abortSignal });
      response.body = Readable.from([bytes]);
      return { response };
    } catch (error) {
      handler.destroy();
      abortSignal?.throwIfAborted();
      // The deadline's reason is a TimeoutError, which makes the library retry.
      const cause = deadline.aborted
        ? new Error(`no complete response within ${limitMs / 1000} s`, { cause: deadline.reason })
        : error;
      const problem = `the request to ${url.origin}${describeRoute(proxy)} failed: ${explainNetworkFailure(cause).problem}`;
      throw new EnvironmentError("unreachable", problem, { advice: this.#advise(cause), cause });
    }
  }

  /** The library requires these two methods, with which its extensions could change a handler's settings. */
  updateHttpClientConfig(): void {}

  httpHandlerConfigs(): Record<string, never> {
    return {};
  }

  #getSecureContext(): SecureContext {
    this.#secureContext ??= loadNodeTls().createSecureContext(chooseTrust(this.#ca));
    return this.#secureContext;
  }

  #advise(cause: unknown): string | undefined {
    const code = getErrorCode(cause);
    if (code === "ERR_SSL_WRONG_VERSION_NUMBER") return "try http:// in the endpoint";
    if (!/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test(code)) return undefined;
    return this.#ca === undefined
      ? "add its CA to the system's, or set AWS_CA_BUNDLE to the CA's file"
      : "add its CA to the file in AWS_CA_BUNDLE, ca_bundle or REQUESTS_CA_BUNDLE, which replaces the system's CAs";
  }
}

/** Returns agents that connect along the route. The handler picks one by the request's protocol. */
function createAgents(route: Route): { httpAgent: Agent; httpsAgent: SecureAgent } {
  const connect = callbackify(route.connect);
  const createConnection: Agent["createConnection"] = (_options, done) => {
    if (done !== undefined) connect(done);
    return undefined;
  };
  return {
    httpAgent: Object.assign(new http.Agent(), { createConnection }),
    httpsAgent: Object.assign(new SecureAgent(), { createConnection }),
  };
}

/**
 * Makes a large body wait for "100 Continue", because a server that rejects it midway may reset the connection before we
 * have read the reason. The library only waits if it uses its own agents, which know neither proxies nor our CAs.
 * @returns the listener that releases the body.
 */
function holdBackBody(request: HttpRequest): (outgoing: ClientRequest) => void {
  if (request.headers["Expect"] === undefined) return () => undefined;
  const content = request.body as Uint8Array;
  const body = new PassThrough();
  request.body = body;
  const release = (): void => void (body.writableEnded || body.end(content));
  return (outgoing) => {
    if (outgoing.method === "CONNECT") return;
    const timer = setTimeout(release, CONTINUE_TIMEOUT_MS);
    outgoing.once("continue", release).once("close", () => clearTimeout(timer));
  };
}

async function* limitDownload(
  response: IncomingMessage,
  bytesMax: number,
  stepMs: number,
): AsyncGenerator<Buffer> {
  const timer = new IoTimeout(stepMs, () =>
    response.destroy(new Error(`less than ${STEP_BYTES} bytes arrived in ${stepMs / 1000} s`)),
  );
  let bytes = 0;
  let stepEnd = STEP_BYTES;
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new Error(`it is longer than ${bytesMax} bytes`);
      if (bytes >= stepEnd) {
        stepEnd = bytes + STEP_BYTES;
        timer.refresh();
      }
      yield chunk;
    }
  } catch (cause) {
    throw new EnvironmentError(
      "unreachable",
      `the download failed: ${explainNetworkFailure(cause).problem}`,
      {
        cause,
      },
    );
  } finally {
    timer.clear();
  }
}

/** A longer response fails. Credentials take about 2 KiB. */
const METADATA_BYTES_MAX = 64 * 1024;
/** The library's own timeout of one second does not stop a response that keeps trickling in. */
const RESPONSE_TIMEOUT_MS = 5000;

// With NODE_USE_ENV_PROXY, the default agent would send these requests to the proxy, which would see the machine's
// credentials or answer with its own. No other code of ours uses that agent.
http.globalAgent = new http.Agent();

/**
 * Runs `work`, and rejects as soon as a request for a machine's or a container's credentials or region exceeds a limit.
 * The S3 library would swallow that error, and only say that it found nothing. It sends these requests with `node:http`
 * and accepts no handler for them. Requests to STS have a handler, which sets its own listener and limits.
 */
export function guardMetadataRequests<T>(work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    requestListener.run((request) => limitResponse(request, reject), work).then(resolve, reject);
  });
}

function limitResponse(request: ClientRequest, onExceeded: (error: Error) => void): void {
  const fail = (what: string): void => {
    const error = new Error(`the response of the metadata service at ${request.host} ${what}`);
    request.destroy(error);
    onExceeded(error);
  };
  const timer = setTimeout(() => fail(`took more than ${RESPONSE_TIMEOUT_MS / 1000} s`), RESPONSE_TIMEOUT_MS);
  request.once("close", () => clearTimeout(timer));
  request.once("socket", (socket) => {
    let bytes = 0;
    const count = (chunk: Buffer): void => {
      bytes += chunk.length;
      if (bytes > METADATA_BYTES_MAX) fail(`is longer than ${METADATA_BYTES_MAX} bytes`);
    };
    socket.on("data", count);
    request.once("close", () => socket.off("data", count));
  });
}
