/**
 * Sends the S3 library's requests, to a bucket and to STS or SSO, with our rules for trust and proxies. The library's own
 * handler reads every response without a limit.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import type { ClientRequest, IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import type { SecureContext } from "node:tls";
import { buildQueryString, type HttpRequest, HttpResponse } from "@smithy/core/protocols";
import { readBody } from "#lib/bytes/body-buffer.ts";
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { http } from "#lib/node-http.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { chooseProxy, describeRoute } from "#wire/client/choose-proxy.ts";
import { toDialTarget } from "#wire/client/dial-target.ts";
import { explainNetworkFailure } from "#wire/client/http-client.ts";
import { finishRequest, waitForResponse } from "#wire/client/http-request.ts";
import { routeRequest } from "#wire/client/route-request.ts";
import { chooseTrust } from "#wire/pki/trust.ts";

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
  handle(request: HttpRequest, options: object = {}): Promise<{ response: HttpResponse }> {
    return withoutGuard(() => this.#send(request, options));
  }

  async #send(request: HttpRequest, options: AwsCallOptions): Promise<{ response: HttpResponse }> {
    const { abortSignal, downloadBytesMax, steps = 1, onResponse } = options;
    const { protocol, hostname, port, method, headers } = request;
    const url = new URL(`${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`);
    const target = toDialTarget(url);
    const proxy = chooseProxy(target);
    const query = buildQueryString(request.query);
    // We never give the library a stream to send.
    const body = request.body as Uint8Array | string | undefined;

    const limitMs = this.#stepMs * (steps + Math.floor((body?.length ?? 0) / STEP_BYTES));
    const timeout = new AbortController();
    const timer = new IoTimeout(limitMs, () =>
      timeout.abort(createTimeoutError(`no complete response within ${limitMs / 1000} s`)),
    );
    let outgoing: ClientRequest | undefined;
    try {
      outgoing = await routeRequest(url.origin, {
        target,
        proxy,
        method,
        path: query === "" ? request.path : `${request.path}?${query}`,
        headers,
        tls: () => ({ secureContext: this.#getSecureContext() }),
        dialTimeoutMs: CONNECT_TIMEOUT_MS,
        signal: AbortSignal.any(abortSignal ? [timeout.signal, abortSignal] : [timeout.signal]),
      });
      outgoing.setTimeout(this.#stepMs, () =>
        timeout.abort(createTimeoutError(`no progress for ${this.#stepMs / 1000} s`)),
      );
      const incoming = await sendBody(outgoing, body);
      const { statusCode = 0, statusMessage } = incoming;
      if (statusCode === 407) throw new Error(`the proxy rejected the request: 407 ${statusMessage}`);
      const head = { statusCode, headers: incoming.headers as Record<string, string> };
      if (downloadBytesMax !== undefined && statusCode < 300) {
        outgoing.setTimeout(0);
        const stream = Readable.from(limitDownload(incoming, downloadBytesMax, this.#stepMs));
        return { response: new HttpResponse({ ...head, body: stream }) };
      }
      const bytes = await readBody(incoming, RESPONSE_BYTES_MAX);
      outgoing.destroy();
      onResponse?.(bytes.length);
      return { response: new HttpResponse({ ...head, body: Readable.from([bytes]) }) };
    } catch (error) {
      outgoing?.destroy();
      abortSignal?.throwIfAborted();
      const cause: unknown = timeout.signal.reason ?? error;
      const problem = `the request to ${url.origin}${describeRoute(proxy)} failed: ${explainNetworkFailure(cause).problem}`;
      throw new EnvironmentError("unreachable", problem, { advice: this.#advise(cause), cause });
    } finally {
      timer.clear();
    }
  }

  /** The library calls these two methods to configure its own handler. Ours has no such settings. */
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

/**
 * Sends the body and awaits the response. A large body waits for "100 Continue", because a server that rejects it
 * midway may close the connection before we have read the reason.
 */
function sendBody(request: ClientRequest, body: Uint8Array | string | undefined): Promise<IncomingMessage> {
  if (!request.hasHeader("expect")) return finishRequest(request, body);
  const send = (): void => {
    if (!request.writableEnded) request.end(body);
  };
  const timer = setTimeout(send, CONTINUE_TIMEOUT_MS);
  request.once("continue", send);
  return waitForResponse(request).finally(() => clearTimeout(timer));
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

/** Creates an error whose cause has the code ETIMEDOUT, which makes the library retry. */
function createTimeoutError(message: string): Error {
  return new Error(message, { cause: Object.assign(new Error(message), { code: "ETIMEDOUT" }) });
}

/** A longer response fails. Credentials take about 2 KiB. */
const METADATA_BYTES_MAX = 64 * 1024;
/** The library's own timeout of one second does not stop a response that keeps trickling in. */
const RESPONSE_TIMEOUT_MS = 5000;

const guarded = new AsyncLocalStorage<((error: Error) => void) | undefined>();

// With NODE_USE_ENV_PROXY, the default agent would send these requests to the proxy, which would see the machine's
// credentials or answer with its own. No other code of ours uses that agent.
http.globalAgent = new http.Agent();

subscribe("http.client.request.created", (message) => {
  const onExceeded = guarded.getStore();
  if (onExceeded !== undefined) limitResponse((message as { request: ClientRequest }).request, onExceeded);
});

/**
 * Runs `work`, and rejects as soon as a request for a machine's or a container's credentials or region exceeds a limit.
 * The S3 library would swallow that error, and only say that it found nothing. It sends these requests with `node:http`
 * and accepts no handler for them, so we find them through Node's diagnostics channel.
 */
export function guardMetadataRequests<T>(work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => void guarded.run(reject, work).then(resolve, reject));
}

/** Exempts requests that have their own limits, such as those to STS. */
function withoutGuard<T>(work: () => T): T {
  return guarded.run(undefined, work);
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
