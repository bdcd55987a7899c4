/** Sends requests to the client port or the peer port of this machine's member, and never to another machine. */

import { isSecure } from "#etcd-api/peers/member.ts";
import { type EnvironmentError, getErrorCode, isExpectedError, type RefusedError } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { isWildcardHost } from "#lib/local-host.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import type { MemberRequestOptions } from "#net/client/http-client.ts";
import { ConnectionPool } from "#net/client/http-request.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { KeyPairFiles } from "#net/pki/key-pair.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { readInterfaces } from "./settings/find-address.ts";

/** A connection is kept for this long, because a TLS handshake costs more than the request. */
const IDLE_MS = 30_000;
/** At most this many of the machine's addresses are tried. */
const ADDRESSES_MAX = 8;

const NOT_LISTENING: ReadonlySet<string> = new Set(["ECONNREFUSED", "ENOENT"]);

export type PortFailure =
  | { readonly type: "closed" | "timeout" }
  /** `certFile` is set if a TLS connection has failed, and empty if no certificate was presented. */
  | {
      readonly type: "failed";
      readonly error: EnvironmentError | RefusedError;
      readonly certFile: string | undefined;
    };

export type PortResult<T> = { readonly type: "answer"; readonly value: T } | PortFailure;

interface Route {
  readonly url: string;
  /** Undefined without TLS. */
  readonly keyPair: KeyPairFiles | undefined;
  tls?: ClientTls;
}

export class OwnPort {
  readonly #pool = new ConnectionPool(1, IDLE_MS);
  /** The route that last worked comes first. */
  #routes: readonly Route[];

  /**
   * Prepares one route for each local URL and client certificate.
   * @param keyPairs The client certificates to try, in order. Those without a file are skipped.
   */
  constructor(
    listenUrls: readonly ListenUrl[],
    advertised: readonly string[],
    keyPairs: readonly KeyPairFiles[],
  ) {
    const given = new Map(
      keyPairs.filter(({ certFile }) => certFile !== "").map((pair) => [pair.certFile, pair]),
    );
    const pairs = given.size > 0 ? [...given.values()] : [{ certFile: "", keyFile: "" }];
    const urls = listenUrls.flatMap((url) => toLocalUrls(url, advertised));
    this.#routes = [
      ...urls.filter((url) => !isSecure(url)).map((url) => ({ url, keyPair: undefined })),
      ...urls.filter(isSecure).flatMap((url) => pairs.map((keyPair) => ({ url, keyPair }))),
    ];
  }

  /**
   * Tries one route after the other. The server's certificate is not verified, because it may not name a local address.
   * So `send` must not send a password, and must throw an EnvironmentError unless the response has the member's IDs.
   * @param timeoutMs The timeout for all routes together.
   */
  async request<T>(
    send: (url: string, options: MemberRequestOptions) => Promise<T>,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<PortResult<T>> {
    const deadline = performance.now() + timeoutMs;
    let failure: PortFailure | undefined;
    for (const route of this.#routes) {
      const { url, keyPair } = route;
      try {
        if (keyPair !== undefined) route.tls ??= openTlsFiles({ ...keyPair, caFile: "" }, true);
        // Add a margin, because a timer can fire a millisecond early, and the timeout would then be reported as a
        // failed request.
        const leftMs = Math.max(0, deadline - performance.now()) + 10;
        const value = await send(url, {
          tls: route.tls?.options,
          pool: this.#pool,
          timeoutMs: leftMs,
          signal,
        });
        this.#routes = [route, ...this.#routes.filter((each) => each !== route)];
        return { type: "answer", value };
      } catch (error) {
        if (!isExpectedError(error)) throw error;
        if (signal.aborted || performance.now() >= deadline) return failure ?? { type: "timeout" };
        if (error.code === "peer_unreachable" && NOT_LISTENING.has(getErrorCode(error.cause))) continue;
        const hasAnswered = error.code === "peer_answer" || error.code === "wrong_address";
        const certFile = hasAnswered ? undefined : keyPair?.certFile;
        failure ??= { type: "failed", error, certFile };
      }
    }
    return failure ?? { type: "closed" };
  }
}

/**
 * Turns a listen URL into URLs that we can dial. For a wildcard with TLS, loopback alone is not enough, because etcd
 * compares a peer's source address with its certificate.
 */
function toLocalUrls(
  { scheme, host, port, text }: ListenUrl,
  advertised: readonly string[],
): readonly string[] {
  if (scheme.startsWith("unix") || (host !== "" && !isWildcardHost(host))) return [text];
  const local = scheme === "https" ? listExternalAddresses() : [];
  const preferred = local.filter((address) =>
    advertised.some((url) => parseDialTarget(url)?.host === address),
  );
  const hosts = [...new Set([...preferred, "127.0.0.1", ...local])].slice(0, ADDRESSES_MAX);
  return hosts.map((each) => `${scheme}://${joinHostPort(each, port)}`);
}

function listExternalAddresses(): readonly string[] {
  const all = Object.values(readInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.filter(({ internal, scopeid }) => !internal && !scopeid).map(({ address }) => address);
}
