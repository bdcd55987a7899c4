/** One ACME order with the HTTP-01 challenge (RFC 8555 §7.4, §8.3). */

// oxlint-disable-next-line import/no-unassigned-import -- acme-client's X.509 library needs this polyfill first
import "reflect-metadata";
import { setTimeout as sleep } from "node:timers/promises";
import acme from "acme-client";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { chooseProxy } from "#net/client/choose-proxy.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { UnreachableError } from "#net/client/unreachable-error.ts";
import { chooseTrust } from "#net/pki/trust.ts";
import { type AccountBinding, HMAC_KEY_SOURCES } from "../config/account-binding.ts";

export interface CertificateOrder {
  /** The URL of the CA's ACME directory (RFC 8555 §7.1.1). */
  readonly directory: string;
  readonly host: string;
  /** An email address, without `mailto:`. */
  readonly contact: string | undefined;
  readonly binding?: AccountBinding | undefined;
  /** Private keys in PEM. */
  readonly accountKey: string;
  readonly key: string;
  /** The order adds the responses that port 80 must serve to this map, by challenge token. */
  readonly challenges: Map<string, string>;
  /** Called with the URL of the CA's terms before the account accepts them. */
  readonly onTerms: (url: string) => void;
  /** Called for a Retry-After header in an error response, with its time in ms since the epoch. */
  readonly onRetryAfter: (timeMs: number) => void;
  /** Called before each step with what the order waits for, so that a timeout can say how far it got. */
  readonly onWait: (what: string) => void;
  readonly signal: AbortSignal;
}

const BINDING_REQUIRED = "urn:ietf:params:acme:error:externalAccountRequired";
const REQUEST_MS = 30_000;
/** The pause between two polls starts short, because a CA usually needs only a moment. */
const POLL_BACKOFF = { minMs: 250, maxMs: 8000 };

/**
 * Orders a certificate and returns its chain in PEM, without validating it.
 * @throws Error whose message may quote the CA.
 */
export async function orderCertificate(request: CertificateOrder): Promise<string> {
  const { host, onWait, signal } = request;
  useOwnTransport(request);
  onWait("the account");
  const client = await openAccount(request);
  onWait("a new order and its challenges");
  let order = await client.createOrder({ identifiers: [{ type: "dns", value: host }] });
  // The library's own polling cannot be aborted, and would delay a shutdown.
  const pollWhileStatus = async (status: string): Promise<void> => {
    for (let poll = 1; order.status === status; poll++) {
      await sleep(computeBackoffMs(poll, POLL_BACKOFF), undefined, { signal });
      order = await client.getOrder(order);
    }
  };

  for (const { status, challenges } of await client.getAuthorizations(order)) {
    if (status === "valid") continue;
    const challenge = challenges.find(({ type }) => type === "http-01");
    if (challenge === undefined) throw createOrderError("the CA does not offer the HTTP-01 challenge");
    request.challenges.set(challenge.token, await client.getChallengeKeyAuthorization(challenge));
    if (challenge.status === "pending") await client.completeChallenge(challenge);
  }
  onWait(`the validation of ${host} on port 80 (the order is ${order.status})`);
  await pollWhileStatus("pending");
  if (order.status !== "ready") {
    const challenges = (await client.getAuthorizations(order)).flatMap((each) => each.challenges);
    const problem = challenges.find(({ error }) => error !== undefined)?.error;
    throw createOrderError(
      `the CA could not validate ${host}: ${describeProblem(problem)}`,
      "check that the name's A and AAAA records point to this machine, and that port 80 is open to the internet",
    );
  }

  const [, signingRequest] = await acme.crypto.createCsr({ altNames: [host] }, request.key);
  onWait(`the certificate (${host} has been validated)`);
  order = await client.finalizeOrder(order, signingRequest);
  await pollWhileStatus("processing");
  if (order.status !== "valid")
    throw createOrderError(`the CA did not issue a certificate: ${describeProblem(order.error)}`);
  return client.getCertificate(order);
}

/** Finds or creates the account of `accountKey`. */
async function openAccount({
  directory,
  accountKey,
  contact,
  binding,
  onTerms,
}: CertificateOrder): Promise<acme.Client> {
  const client = new acme.Client({
    directoryUrl: directory,
    accountKey,
    ...(binding && { externalAccountBinding: { kid: binding.kid, hmacKey: binding.readHmacKey() } }),
  });
  const terms = await client.getTermsOfServiceUrl();
  if (typeof terms === "string") onTerms(terms);
  // Some CAs accept a binding only once. If this lookup finds the account, the library does not send the binding again.
  if (binding !== undefined) await client.createAccount({ onlyReturnExisting: true }).catch(() => undefined);
  try {
    await client.createAccount({
      termsOfServiceAgreed: true,
      ...(contact !== undefined && { contact: [`mailto:${contact}`] }),
    });
  } catch (error) {
    if (binding === undefined || error instanceof EnvironmentError) throw error;
    throw createOrderError(
      `the CA rejected the account with the key ID ${JSON.stringify(binding.kid)}: ${getErrorMessage(error)}`,
      "check --acme-eab-kid and its HMAC key, or get a new pair from the CA, because some are valid only once",
    );
  }
  return client;
}

/**
 * Sends the library's requests with our client, which has the system's CAs, proxies, and limits on time and size. The
 * library then also leaves retries to us. The setting is global, so a process runs one order at a time.
 */
function useOwnTransport({ signal, binding, onRetryAfter }: CertificateOrder): void {
  const client = new HttpClient({ tls: chooseTrust, proxyFor: chooseProxy });
  acme.axios.defaults.adapter = async (config) => {
    const url = new URL(config.url ?? "");
    if (url.protocol !== "https:")
      throw createOrderError(`the CA named ${url.href}, which is not an https URL`);
    const { status, headers, body } = await client
      .request(url, {
        // GET also returns a nonce (RFC 8555 §7.2), so it replaces HEAD.
        method: config.method === "post" ? "POST" : "GET",
        headers: {
          "Content-Type": "application/jose+json",
          "User-Agent": String(config.headers["User-Agent"]),
        },
        body: config.data as string | undefined,
        timeoutMs: REQUEST_MS,
        redirect: "manual",
        signal,
      })
      .catch((error: unknown) => {
        if (!(error instanceof UnreachableError)) throw error;
        // Replace the HTTP client's advice, which names flags of other commands.
        throw createOrderError(
          error.problem,
          "check --acme-directory and HTTPS_PROXY; for a private CA, set SSL_CERT_FILE to its root certificate",
        );
      });
    const after = headers["retry-after"];
    if (status >= 400 && after !== undefined)
      onRetryAfter(/^\d+$/.test(after) ? Date.now() + 1000 * Number(after) : Date.parse(after));
    // Check this here, because the library's errors do not include the problem's type.
    if (status >= 400 && binding === undefined && body.includes(BINDING_REQUIRED))
      throw createOrderError(
        "the CA requires external account binding",
        `get a key ID and an HMAC key from the CA, then restart with the ID in --acme-eab-kid and the key in ${HMAC_KEY_SOURCES}`,
      );
    return { status, statusText: "", headers: { ...headers }, data: body, config };
  };
}

const describeProblem = (problem: object | undefined): string =>
  problem !== undefined && "detail" in problem ? String(problem.detail) : "it gave no reason";

const createOrderError = (problem: string, advice?: string): EnvironmentError =>
  new EnvironmentError("certificate_not_issued", problem, { advice });
