/** Asks one token's peer URLs for their members and versions, as far as its permit allows. */
import { isIP } from "node:net";
import type { SecureContext } from "node:tls";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { type AddressResolver, resolveWithSystem } from "#lib/resolver.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { type MemberRequestOptions, PeerUnreachableError } from "#net/client/http-client.ts";
import type { Permit } from "../access/follow-policy.ts";

/** The limit for each of connecting, the TLS handshake and the whole response. */
const TIMEOUT_MS = 2000;
/** Enough for `MEMBERS_MAX` members with ordinary URLs. A longer answer counts as none. */
const ANSWER_BYTES_MAX = 64 * 1024;
/** The alerts with which Go and OpenSSL turn away a client without a certificate. */
const DEMANDS_CERTIFICATE = /^remote error: tls: (?:certificate required|bad certificate|handshake failure)$/;
/** These say nothing about the peer. */
const OWN_FAILURES = new Set(["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"]);
const VERSION = /^\d[\w.+-]{0,31}$/;

/** Shared, because building a context costs more than a handshake. */
let secureContext: SecureContext | undefined;

export class PeerAsker {
  readonly answers: PeerAnswer[] = [];
  /** The addresses that have demanded a certificate. */
  readonly locked: string[] = [];
  readonly versions = new Map<string, string>();
  readonly #permit: Permit;
  readonly #options: MemberRequestOptions;
  readonly #countRequests: (change: 1 | -1) => void;
  readonly #asked = new Set<string>();

  /** @param countRequests Called when a request begins, and when it ends. */
  constructor(permit: Permit, signal: AbortSignal, countRequests: (change: 1 | -1) => void) {
    this.#permit = permit;
    this.#countRequests = countRequests;
    this.#options = { timeoutMs: TIMEOUT_MS, signal, resolver: restrictResolver(permit), tls: getTlsOptions };
  }

  /**
   * Asks the addresses that are allowed and have not been asked yet.
   * @throws EnvironmentError if this machine cannot open a connection at all.
   */
  async askForMembers(addresses: readonly string[]): Promise<void> {
    const urls = [...new Set(addresses)].filter(
      (url) => !this.#asked.has(url) && isAllowed(this.#permit, url),
    );
    for (const url of urls) this.#asked.add(url);
    this.answers.push(...(await Promise.all(urls.map((url) => this.#ask(url)))));
  }

  /** @param addresses Some of those that have answered. */
  async askForVersions(addresses: readonly string[]): Promise<void> {
    const asked = addresses
      .filter((url) => this.#asked.has(url))
      .map(async (url) => {
        const version = await this.#count(getVersion(url, this.#options)).catch(() => undefined);
        if (version !== undefined && VERSION.test(version.server)) this.versions.set(url, version.server);
      });
    await Promise.all(asked);
  }

  async #ask(url: string): Promise<PeerAnswer> {
    try {
      return { url, cluster: await this.#count(getMembers(url, this.#options, ANSWER_BYTES_MAX)) };
    } catch (error) {
      if (!(error instanceof EnvironmentError) || OWN_FAILURES.has(getErrorCode(error.cause))) throw error;
      if (error instanceof PeerUnreachableError && DEMANDS_CERTIFICATE.test(error.reason))
        this.locked.push(url);
      return { url, failure: error.message };
    }
  }

  #count<T>(request: Promise<T>): Promise<T> {
    this.#countRequests(1);
    return request.finally(() => this.#countRequests(-1));
  }
}

/** A host name passes for now, because a socket only resolves it when it connects. */
export function isAllowed(permit: Permit, url: string): boolean {
  const host = parseDialTarget(url)?.host;
  if (host === undefined) return false;
  return isIP(host) === 0 ? permit.allowsName(host) : permit.allowsAddress(host);
}

/** The socket connects to exactly the addresses that were checked, so a name cannot change in between. */
function restrictResolver(permit: Permit): AddressResolver {
  return {
    async addresses(host) {
      const allowed = (await resolveWithSystem(host)).filter((address) => permit.allowsAddress(address));
      if (allowed.length === 0) throw new Error(`${host} has no address that the service may ask`);
      return allowed;
    },
  };
}

/** The certificate is not verified, because the service sends no secret, and clients verify the members themselves. */
function getTlsOptions(): { secureContext: SecureContext; rejectUnauthorized: boolean } {
  secureContext ??= loadNodeTls().createSecureContext({ ca: [] });
  return { secureContext, rejectUnauthorized: false };
}
