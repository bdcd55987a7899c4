/** One ACME order with the HTTP-01 challenge (RFC 8555 §7.4, §8.3). */

// oxlint-disable-next-line import/no-unassigned-import -- acme-client's X.509 library needs this polyfill first
import "reflect-metadata";
import { setTimeout as sleep } from "node:timers/promises";
import acme from "acme-client";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { type AccountBinding, HMAC_KEY_SOURCES } from "../config/account-binding.ts";
import { askCa, createCaError } from "./ask-ca.ts";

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
  /** The URL of an earlier attempt's order for `key`. A new order is only placed if the CA has given up on it. */
  readonly url: string | undefined;
  /** Called with the URL of a new order, before anything else is done with it. */
  readonly onOrder: (url: string) => void;
  /** Called with a response that port 80 must serve, before the CA is asked to fetch it. */
  readonly onChallenge: (token: string, response: string) => void;
  /** Called with the URL of the CA's terms before the account accepts them. */
  readonly onTerms: (url: string) => void;
  /** Called for a Retry-After header, with its time in ms since the epoch. */
  readonly onRetryAfter: (timeMs: number) => void;
  /** Called before each step with what the order waits for, so that a timeout can say how far it got. */
  readonly onWait: (what: string) => void;
  readonly signal: AbortSignal;
}

/** The library hides these facts about the CA's last response. `isRejection` means that a retry would not help. */
const last = { isRejection: false, pauseMs: 0 };

const BAD_NONCE = "urn:ietf:params:acme:error:badNonce";
const BINDING_REQUIRED = "urn:ietf:params:acme:error:externalAccountRequired";
/** The pause between two polls starts short, because a CA usually needs only a moment. */
const POLL_BACKOFF = { minMs: 250, maxMs: 8000 };

/**
 * Orders a certificate and returns its chain in PEM, without validating it.
 * @throws Error whose message may quote the CA.
 */
export async function orderCertificate(request: CertificateOrder): Promise<string> {
  const { host, url, onWait } = request;
  useOwnTransport(request);
  onWait("the account");
  const client = await openAccount(request);
  if (url !== undefined) {
    onWait("the earlier order");
    try {
      const order = await client.getOrder({ url } as acme.Order);
      if (order.status !== "invalid") return await finish(client, order, request);
    } catch (error) {
      if (!last.isRejection) throw error;
    }
  }
  onWait("a new order and its challenges");
  const order = await client.createOrder({ identifiers: [{ type: "dns", value: host }] });
  request.onOrder(order.url);
  return finish(client, order, request);
}

/** Takes an order from any state to its certificate. */
async function finish(client: acme.Client, order: acme.Order, request: CertificateOrder): Promise<string> {
  const { host, onWait, signal } = request;
  // The library's own polling cannot be aborted, and would delay a shutdown.
  const pollWhileStatus = async (status: string): Promise<void> => {
    for (let poll = 1; order.status === status; poll++) {
      await sleep(Math.max(computeBackoffMs(poll, POLL_BACKOFF), last.pauseMs), undefined, { signal });
      order = await client.getOrder(order);
    }
  };

  const authorizations = order.status === "pending" ? await client.getAuthorizations(order) : [];
  for (const { status, challenges } of authorizations) {
    if (status === "valid") continue;
    const challenge = challenges.find(({ type }) => type === "http-01");
    if (challenge === undefined) throw createCaError("the CA does not offer the HTTP-01 challenge");
    request.onChallenge(challenge.token, await client.getChallengeKeyAuthorization(challenge));
    if (challenge.status === "pending") await client.completeChallenge(challenge);
  }
  onWait(`the validation of ${host} on port 80 (the order is ${order.status})`);
  await pollWhileStatus("pending");
  if (order.status === "invalid") {
    const challenges = (await client.getAuthorizations(order)).flatMap((each) => each.challenges);
    const problem = challenges.find(({ error }) => error !== undefined)?.error;
    throw createCaError(
      `the CA could not validate ${host}: ${describeProblem(problem)}`,
      "check that the name's A and AAAA records point to this machine, and that port 80 is open to the internet",
    );
  }

  const [, signingRequest] = await acme.crypto.createCsr({ altNames: [host] }, request.key);
  onWait(`the certificate (${host} has been validated)`);
  if (order.status === "ready") order = await client.finalizeOrder(order, signingRequest);
  await pollWhileStatus("processing");
  if (order.status !== "valid")
    throw createCaError(`the CA did not issue a certificate: ${describeProblem(order.error)}`);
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
  const existing = await client.createAccount({ onlyReturnExisting: true }).catch((error: unknown) => {
    if (!last.isRejection) throw error;
  });
  // The library would now update the account, and some CAs reject an update without a contact.
  if (existing !== undefined && contact === undefined) return client;
  try {
    await client.createAccount({
      termsOfServiceAgreed: true,
      ...(contact !== undefined && { contact: [`mailto:${contact}`] }),
    });
  } catch (error) {
    if (binding === undefined || error instanceof EnvironmentError) throw error;
    throw createCaError(
      `the CA rejected the account with the key ID ${JSON.stringify(binding.kid)}: ${getErrorMessage(error)}`,
      "check --acme-eab-kid and its HMAC key, or get a new pair from the CA, because some are valid only once",
    );
  }
  return client;
}

/**
 * Sends the library's requests with `askCa`. The library then also leaves retries to us. The setting is global, so a
 * process runs one order at a time.
 */
function useOwnTransport({ signal, binding, onRetryAfter }: CertificateOrder): void {
  acme.axios.defaults.adapter = async (config) => {
    last.isRejection = false;
    // GET also returns a nonce (RFC 8555 §7.2), so it replaces HEAD.
    const sent = config.method === "post" ? (config.data as string) : undefined;
    const { status, headers, body, pauseMs } = await askCa(config.url ?? "", signal, sent);
    const isTemporary = status >= 500 || status === 408 || status === 429 || body.includes(BAD_NONCE);
    last.isRejection = sent !== undefined && status >= 400 && !isTemporary && pauseMs === 0;
    last.pauseMs = pauseMs;
    if (pauseMs > 0) onRetryAfter(Date.now() + pauseMs);
    // Check this here, because the library's errors do not include the problem's type.
    if (status >= 400 && binding === undefined && body.includes(BINDING_REQUIRED))
      throw createCaError(
        "the CA requires external account binding",
        `get a key ID and an HMAC key from the CA, then restart with the ID in --acme-eab-kid and the key in ${HMAC_KEY_SOURCES}`,
      );
    return { status, statusText: "", headers: { ...headers }, data: body, config };
  };
}

const describeProblem = (problem: object | undefined): string =>
  problem !== undefined && "detail" in problem ? String(problem.detail) : "it gave no reason";
