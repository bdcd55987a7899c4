/** Asks one token's members at their peer and client ports, as far as its permit allows. */
import { isIP } from "node:net";
import type { SecureContext } from "node:tls";
import type { CallOptions } from "#etcd-api/client/call-once.ts";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { PeerUnreachableError } from "#net/client/http-client.ts";
import type { Permit } from "../access/follow-policy.ts";
import type { ClientAnswer } from "../rules/follow/look.ts";
import { askClientPort, checkVersion } from "./client-port.ts";
import { isRefusal } from "./connect-failure.ts";
import { NameCache } from "./name-cache.ts";

/** The limit for each of connecting, the TLS handshake and the whole response. */
const TIMEOUT_MS = 2000;
/** Enough for `MEMBERS_MAX` members with ordinary URLs. A longer answer counts as none. */
const ANSWER_BYTES_MAX = 64 * 1024;
/** The alerts with which Go and OpenSSL turn away a client without a certificate. */
const DEMANDS_CERTIFICATE = /^remote error: tls: (?:certificate required|bad certificate|handshake failure)$/;

/** Shared, because building a context costs more than a handshake. */
let secureContext: SecureContext | undefined;
/** Shared, because the system's resolver is. */
let names: NameCache | undefined;

export class PeerAsker {
  readonly answers: PeerAnswer[] = [];
  /** The peer addresses that have demanded a certificate. */
  readonly locked: string[] = [];
  /** The peer addresses that have refused the connection. */
  readonly refused: string[] = [];
  /** The peer addresses that are forbidden, or whose name has no known and allowed address. Only the latter are in `answers`. */
  readonly unasked: string[] = [];
  readonly versions = new Map<string, string>();
  readonly #permit: Permit;
  readonly #signal: AbortSignal;
  readonly #countRequests: (change: 1 | -1) => void;
  readonly #asked = new Set<string>();

  /** @param countRequests Called when a request begins, and when it ends. */
  constructor(permit: Permit, signal: AbortSignal, countRequests: (change: 1 | -1) => void) {
    this.#permit = permit;
    this.#signal = signal;
    this.#countRequests = countRequests;
  }

  /**
   * Asks the addresses that are allowed and have not been asked yet.
   * @throws EnvironmentError if this machine cannot open a connection at all.
   */
  async askForMembers(addresses: readonly string[]): Promise<void> {
    const urls: string[] = [];
    for (const url of new Set(addresses).difference(this.#asked)) {
      this.#asked.add(url);
      (isAllowed(this.#permit, url) ? urls : this.unasked).push(url);
    }
    this.answers.push(...(await Promise.all(urls.map((url) => this.#ask(url)))));
  }

  /** @param addresses Some of those that have answered. */
  async askForVersions(addresses: readonly string[]): Promise<void> {
    const asked = addresses
      .filter((url) => this.#asked.has(url))
      .map(async (url) => {
        const answer = await this.#request(url, (options) => getVersion(url, options)).catch(() => undefined);
        const version = checkVersion(answer?.server ?? "");
        if (version !== undefined) this.versions.set(url, version);
      });
    await Promise.all(asked);
  }

  /**
   * Calls Status, or the health check if Status wants a user.
   * @param wantsUser Skips Status, because etcd counts each refusal as a failed request.
   * @throws EnvironmentError if this machine cannot open a connection at all.
   */
  async askClientPort(url: string, wantsUser: boolean): Promise<ClientAnswer> {
    const target = parseDialTarget(url);
    if (target === undefined) return { type: "unclear" };
    const answer = await this.#request(url, (options) => askClientPort(target, wantsUser, options));
    return answer ?? { type: "unclear" };
  }

  /** Returns a name's addresses in their shortest form, allowed or not. Undefined if the name is forbidden or has none yet. */
  lookUp(name: string): Promise<readonly string[] | undefined> {
    const lower = name.toLowerCase();
    if (!this.#permit.allowsName(lower)) return Promise.resolve(undefined);
    names ??= new NameCache();
    return names.lookUp(lower);
  }

  async #ask(url: string): Promise<PeerAnswer> {
    try {
      const cluster = await this.#request(url, (options) => getMembers(url, options, ANSWER_BYTES_MAX));
      if (cluster !== undefined) return { url, cluster };
      this.unasked.push(url);
      return { url, failure: `${url} has no address that the service may ask` };
    } catch (error) {
      if (!(error instanceof EnvironmentError)) throw error;
      if (isRefusal(error.cause)) this.refused.push(url);
      if (error instanceof PeerUnreachableError && DEMANDS_CERTIFICATE.test(error.reason))
        this.locked.push(url);
      return { url, failure: error.message };
    }
  }

  /**
   * The way to every connection. The socket gets exactly the addresses that were checked, so a name cannot change in between.
   * Returns undefined if the URL has no allowed address.
   */
  async #request<T>(url: string, send: (options: CallOptions) => Promise<T>): Promise<T | undefined> {
    const host = parseDialTarget(url)?.host;
    if (!host) return undefined;
    this.#countRequests(1);
    try {
      const found = isIP(host) === 0 ? await this.lookUp(host) : [host];
      const allowed = found?.filter((address) => this.#permit.allowsAddress(address)) ?? [];
      if (allowed.length === 0) return undefined;
      const resolver = { addresses: () => Promise.resolve(allowed) };
      return await send({ timeoutMs: TIMEOUT_MS, signal: this.#signal, resolver, tls: getTlsOptions });
    } finally {
      this.#countRequests(-1);
    }
  }
}

/** A host name passes for now, because its addresses are only checked before each request. */
export function isAllowed(permit: Permit, url: string): boolean {
  const host = parseDialTarget(url)?.host;
  if (host === undefined) return false;
  return isIP(host) === 0 ? permit.allowsName(host) : permit.allowsAddress(host);
}

/** The certificate is not verified, because the service sends no secret, and clients verify the members themselves. */
function getTlsOptions(): { secureContext: SecureContext; rejectUnauthorized: boolean } {
  // OpenSSL's default, a post-quantum key exchange, more than doubles the cost of a handshake.
  secureContext ??= loadNodeTls().createSecureContext({ ca: [], ecdhCurve: "X25519:P-256:P-384:P-521" });
  return { secureContext, rejectUnauthorized: false };
}
