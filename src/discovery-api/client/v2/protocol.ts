/** The v2 discovery client: performs the requests and pauses that `V2Registration` decides on. */

import { unreachable } from "#lib/assert.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { ConnectionPool } from "#net/client/http-request.ts";
import { NO_TLS, type TlsFiles } from "#net/pki/tls.ts";
import { createTokenService, type TokenService } from "../http/token-service.ts";
import { parseProxy } from "../http/token-url.ts";
import type { InitialCluster } from "../registration/initial-cluster.ts";
import type { RegistrationProgress } from "../registration/rules.ts";
import { pause, type TokenProtocol } from "../registration/token-protocol.ts";
import { type RegistrationRequest, V2Registration } from "./registration.ts";
import { sendV2 } from "./requests.ts";

export interface RegistrationWatcher {
  /** Called for the first member list, and whenever the members or the size change. */
  readonly progress: (progress: RegistrationProgress) => void;
  /** A request failed and will be retried after `ms`. */
  readonly retry: (reason: string, ms: number) => void;
  /** Called before each attempt to register. */
  readonly registering?: () => void;
}

export interface RegistrationResult {
  readonly cluster: InitialCluster;
  /** Whether the member had registered before this call, and so may already have run. */
  readonly before: boolean;
}

/** Creates the protocol for a discovery URL. @param proxy `--discovery-proxy`, or empty. */
export function createV2Protocol(
  tokenUrl: string,
  proxy: string,
  role?: "observer",
  tls: TlsFiles = NO_TLS,
): TokenProtocol {
  const logFields = { "discovery-url": tokenUrl };
  return {
    token: tokenUrl,
    logFields,
    hint: `start the other members with --discovery=${quoteForShell(tokenUrl)}, or open ${tokenUrl} to see which have registered`,
    async register(member, { mark, logger, signal }, progress) {
      const proxyUrl = parseProxy(proxy);
      if (proxyUrl !== undefined)
        logger.info({ "proxy-url": redactPassword(proxyUrl) }, "running proxy with discovery");
      const retry = (error: string, ms: number): void => {
        logger.warn({ ...logFields, error }, MSG.discoveryUnreachable);
        logger.info(
          { url: tokenUrl, reason: "cluster status check", backoff: `${(ms / 1000).toFixed(1)}s` },
          MSG.discoveryRetry,
        );
      };
      const earlier = mark.exists() ? {} : ({ earlierRegistration: "rejected" } as const);
      const request = { ...member, tokenUrl, tls, proxy, ...(role ? { role } : earlier) };
      return (await registerV2(request, { progress, retry, registering: () => mark.put() }, signal)).cluster;
    },
  };
}

function redactPassword(url: URL): string {
  const copy = new URL(url);
  if (copy.password !== "") copy.password = "xxxxx";
  return copy.href;
}

/**
 * Registers and waits, without a time limit, until the cluster is complete.
 * @throws RefusedError such as cluster_full, duplicate_id or token_unknown, or the abort reason of `signal`.
 */
export async function registerV2(
  request: RegistrationRequest & { readonly tls: TlsFiles; readonly proxy?: string },
  watcher: RegistrationWatcher,
  signal: AbortSignal,
): Promise<RegistrationResult> {
  const { url, http } = createTokenService(request.tokenUrl, request.tls, request.proxy);
  // A registration takes about a dozen reads, each of which would otherwise need its own TLS handshake.
  const pool = new ConnectionPool();
  const pooled: TokenService["http"] = { request: (to, each) => http.request(to, { ...each, pool }) };
  try {
    return await runRegistration({ url, http: pooled, signal }, request, watcher);
  } finally {
    pool.close();
  }
}

async function runRegistration(
  service: TokenService & { readonly signal: AbortSignal },
  request: RegistrationRequest,
  watcher: RegistrationWatcher,
): Promise<RegistrationResult> {
  const registration = new V2Registration(request);
  let step = registration.start();
  let reported = "";
  for (;;) {
    const { progress } = registration;
    const now = JSON.stringify(progress ?? "");
    if (progress !== undefined && now !== reported) watcher.progress(progress);
    reported = now;
    switch (step.type) {
      case "request":
        // The mark of a conflicting attempt would let a later start take over the other member's registration.
        if (step.request.type === "register" && !step.request.isConflicting) watcher.registering?.();
        step = registration.onResponse(await sendV2(service, step.request), Math.random());
        break;
      case "pause":
        if (step.reason !== undefined) watcher.retry(step.reason, step.ms);
        await pause(step.ms, service.signal);
        step = registration.resume();
        break;
      case "complete":
        return { cluster: step.cluster, before: step.before };
      case "failed":
        throw step.error;
      default:
        return unreachable(step);
    }
  }
}
