/** The v2 discovery client: performs the requests and pauses that `V2Registration` decides on. */

import { unreachable } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { HttpClient, type TlsFiles, UnreachableError } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { founderHeader } from "../registration/founder-key.ts";
import type { InitialCluster } from "../registration/initial-cluster.ts";
import { type RegistrationProgress } from "../registration/rules.ts";
import { pause, type TokenProtocol } from "../registration/token-protocol.ts";
import { type RegistrationRequest, type TokenRequest, V2Registration } from "./registration.ts";
import { parseTokenResponse, type TokenResponse } from "./response.ts";

export interface RegistrationWatcher {
  /** Called for the first member list, and whenever the members or the size change. */
  readonly progress: (progress: RegistrationProgress) => void;
  /** A request failed and will be retried after `ms`. */
  readonly retry: (reason: string, ms: number) => void;
  /** Called before each attempt to register. */
  readonly registering?: () => void;
}

export interface Registered {
  readonly cluster: InitialCluster;
  /** The member had registered before this call, and maybe ran already. */
  readonly before: boolean;
}

/** etcd's limit for requests other than long polls. */
const REQUEST_TIMEOUT_MS = 5000;
/** A long poll is restarted after this time, because a NAT or proxy may have dropped the connection silently. */
const POLL_TIMEOUT_MS = 120_000;

/** Like etcd, a node trusts the system's authorities and presents no certificate. */
export const NO_TLS: TlsFiles = { caFile: "", certFile: "", keyFile: "" };

/** @param proxy `--discovery-proxy`, or empty. */
export function v2Protocol(
  tokenUrl: string,
  proxy: string,
  role?: "observer",
  tls: TlsFiles = NO_TLS,
): TokenProtocol {
  const logFields = { "discovery-url": tokenUrl };
  return {
    token: tokenUrl,
    logFields,
    hint: `start the other members with --discovery=${tokenUrl}, or open ${tokenUrl} to see which have registered`,
    async register(member, { mark, logger, signal }, progress) {
      const proxyUrl = proxy === "" ? undefined : parseProxy(proxy);
      if (proxyUrl !== undefined)
        logger.info("running proxy with discovery", { "proxy-url": redacted(proxyUrl) });
      const retry = (error: string, ms: number): void => {
        logger.warn("failed to connect to discovery service", { ...logFields, error });
        logger.info("retry connecting to discovery service", {
          url: tokenUrl,
          reason: "cluster status check",
          backoff: `${(ms / 1000).toFixed(1)}s`,
        });
      };
      const earlier = mark.exists() ? {} : ({ earlierRegistration: "refused" } as const);
      const request = { ...member, tokenUrl, tls, proxyUrl, ...(role ? { role } : earlier) };
      return (await registerV2(request, { progress, retry, registering: () => mark.put() }, signal)).cluster;
    },
  };
}

function redacted(url: URL): string {
  const copy = new URL(url);
  if (copy.password !== "") copy.password = "xxxxx";
  return copy.href;
}

/**
 * Registers and waits, without a time limit, until the cluster is complete.
 * @throws RefusedError such as cluster_full, duplicate_id or token_unknown, or the abort reason of `signal`.
 */
export async function registerV2(
  request: RegistrationRequest & { readonly tls: TlsFiles; readonly proxyUrl?: URL | undefined },
  watcher: RegistrationWatcher,
  signal: AbortSignal,
): Promise<Registered> {
  const base = parseTokenUrl(request.tokenUrl);
  const client = HttpClient.fromFiles(request.tls, request.proxyUrl);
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
        if (step.request.type === "register") watcher.registering?.();
        step = registration.answered(
          await sendTokenRequest(client, base, step.request, signal),
          Math.random(),
        );
        break;
      case "pause":
        if (step.reason !== undefined) watcher.retry(step.reason, step.ms);
        await pause(step.ms, signal);
        step = registration.resumed();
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

export async function sendTokenRequest(
  client: HttpClient,
  base: URL,
  request: TokenRequest,
  signal: AbortSignal,
): Promise<TokenResponse> {
  const url = urlOf(base, request);
  const watching = request.type === "watchSelf" || request.type === "watchPeers";
  const started = performance.now();
  const lasted = (): number => performance.now() - started;
  try {
    const { status, headers, body } = await client.request(url, {
      method: request.type === "register" ? "PUT" : "GET",
      ...(request.type === "register"
        ? {
            headers: { "Content-Type": "application/x-www-form-urlencoded", ...founderHeader() },
            body: new URLSearchParams({ value: request.value }).toString(),
          }
        : {}),
      timeoutMs: watching ? POLL_TIMEOUT_MS : REQUEST_TIMEOUT_MS,
      signal,
    });
    return parseTokenResponse(status, headers["x-etcd-index"], body, lasted());
  } catch (error) {
    if (!(error instanceof UnreachableError)) throw error;
    if (watching && error.timedOut) return { type: "quiet", afterMs: lasted() };
    return { type: "unavailable", reason: error.message };
  }
}

/** Normalizes a discovery URL as etcd does: drops credentials and fragment, and keeps the query. */
export function parseTokenUrl(text: string): URL {
  const refuse = (what: string): never => {
    throw new RefusedError(
      "token_url",
      `${JSON.stringify(text)} is not a discovery URL: ${what}; get one with \`quorate new\``,
    );
  };
  const url = ZonedUrl.canParse(text) ? new ZonedUrl(text) : refuse("it is not a URL");
  if (url.protocol !== "http:" && url.protocol !== "https:") refuse("its scheme is not http or https");
  if (/^\/*$/.test(url.pathname)) refuse("it has no token after the host");
  if (url.pathname === "/new") refuse("it creates a new token on each request");
  url.pathname = url.pathname.replaceAll(/\/{2,}/g, "/");
  url.username = "";
  url.password = "";
  url.hash = "";
  return url;
}

/** Sends the same parameters as etcd's client. */
function urlOf(base: URL, request: TokenRequest): URL {
  const url = new ZonedUrl(base.href, base);
  const appendPath = (path: string): void => {
    url.pathname = `${url.pathname.replace(/\/+$/, "")}/${path}`;
  };
  const set = (parameters: Readonly<Record<string, string | number>>): void => {
    for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, String(value));
  };
  switch (request.type) {
    case "size":
      appendPath("_config/size");
      set({ quorum: "false", recursive: "false", sorted: "false" });
      return url;
    case "list":
      set({ quorum: "false", recursive: "false", sorted: "false" });
      return url;
    case "register":
      appendPath(request.id);
      set({ prevExist: "false" });
      return url;
    case "watchSelf":
      appendPath(request.id);
      set({ recursive: "false", wait: "true", waitIndex: request.waitIndex });
      return url;
    case "watchPeers":
      set({ recursive: "true", wait: "true", waitIndex: request.waitIndex });
      return url;
    default:
      return unreachable(request);
  }
}

/** The default scheme is http, as in etcd. @throws RefusedError discovery_proxy */
export function parseProxy(text: string): URL {
  const url = text.includes("://") ? text : `http://${text}`;
  if (/^https?:\/\/./i.test(url) && URL.canParse(url)) return new URL(url);
  throw new RefusedError(
    "discovery_proxy",
    `invalid proxy address ${JSON.stringify(text)}: expected http://HOST:PORT (--discovery-proxy)`,
  );
}
