/**
 * Limits the requests for a machine's or a container's credentials and region. The S3 library sends them with `node:http`
 * and accepts no handler for them, so we find them through Node's diagnostics channel.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { http } from "#lib/node-http.ts";

/** A longer response fails. Credentials take about 2 KiB. */
const RESPONSE_BYTES_MAX = 64 * 1024;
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
 * Runs `work`, and rejects as soon as one of its requests exceeds a limit. The library would swallow that error, and
 * only say that it found nothing.
 */
export function guardMetadataRequests<T>(work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => void guarded.run(reject, work).then(resolve, reject));
}

/** Exempts requests that have their own limits, such as those to STS. */
export function withoutGuard<T>(work: () => T): T {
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
      if (bytes > RESPONSE_BYTES_MAX) fail(`is longer than ${RESPONSE_BYTES_MAX} bytes`);
    };
    socket.on("data", count);
    request.once("close", () => socket.off("data", count));
  });
}
