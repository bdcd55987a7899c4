/** Sends requests to a CA with our client, which has the system's CAs, proxies, and limits on time and size. */
import { EnvironmentError } from "#lib/errors.ts";
import { chooseProxy } from "#net/client/choose-proxy.ts";
import type { HttpResponse } from "#net/client/http-client.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { UnreachableError } from "#net/client/unreachable-error.ts";
import { chooseTrust } from "#net/pki/trust.ts";

const REQUEST_MS = 30_000;
/** A longer Retry-After is shortened. Let's Encrypt's longest limit spans a week. */
export const RETRY_AFTER_MS_MAX = 7 * 24 * 3_600_000;
const client = new HttpClient({ tls: chooseTrust, proxyFor: chooseProxy });

/** `pauseMs` is the Retry-After, or 0. */
type CaResponse = HttpResponse & { readonly pauseMs: number };

/** Sends a GET, or a POST if there is a body. */
export async function askCa(address: string, signal: AbortSignal, body?: string): Promise<CaResponse> {
  const url = new URL(address);
  if (url.protocol !== "https:") throw createCaError(`the CA named ${url.href}, which is not an https URL`);
  const headers = { "Content-Type": "application/jose+json", "User-Agent": "quorate" };
  const method = body === undefined ? "GET" : "POST";
  const response = await client
    .request(url, { method, headers, body, timeoutMs: REQUEST_MS, redirect: "manual", signal })
    .catch((error: unknown) => {
      if (!(error instanceof UnreachableError)) throw error;
      // Replace the HTTP client's advice, which names flags of other commands.
      throw createCaError(
        error.problem,
        "check --acme-directory and HTTPS_PROXY; for a private CA, set SSL_CERT_FILE to its root certificate",
      );
    });
  const { "retry-after": after = "", date = "" } = response.headers;
  // A date is compared with the CA's clock, because ours may be wrong.
  const caNow = Date.parse(date) || Date.now();
  const pauseMs = /^\d+$/.test(after) ? 1000 * Number(after) : Date.parse(after) - caNow;
  return { ...response, pauseMs: pauseMs > 0 ? Math.min(pauseMs, RETRY_AFTER_MS_MAX) : 0 };
}

export const createCaError = (problem: string, advice?: string): EnvironmentError =>
  new EnvironmentError("certificate_not_issued", problem, { advice });
