/** Reads a token from a discovery service without registering. */

import { type TokenService, tokenService } from "#client/http/token-service.ts";
import { tokenIn } from "#client/http/token-url.ts";
import { readV2 } from "#client/v2/requests.ts";
import { type Failure, V2_ERROR } from "#client/v2/response.ts";
import type { DiscoveryV3Config } from "#client/v3/config.ts";
import { httpUrlsOf, readV3 } from "#client/v3/registry.ts";
import { RefusedError } from "#lib/errors.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import { probeConnection } from "#wire/client/probe-connection.ts";
import type { Environment } from "#wire/client/proxy-for.ts";
import { openTlsFiles } from "#wire/pki/open-tls-files.ts";
import type { TlsFiles } from "#wire/pki/tls.ts";
import { isUnknownAuthority } from "#wire/pki/tls-error.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import type { ServiceFacts } from "../judge/service.ts";
import type { SignedFacts } from "../judge/signed-token.ts";
import type { Obstacle, TokenFacts } from "../judge/token.ts";
import { expectedFailure } from "../node-messages.ts";
import { withPort } from "./outside.ts";
import { askService } from "./service.ts";
import { askSignedToken } from "./signed-token.ts";

/**
 * Reads an open or signed token by its URL.
 * @param proxy The value of `--discovery-proxy`.
 * @param environment Supplies the proxy variables. The default is doctor's own environment.
 */
export async function askToken(
  tokenUrl: string,
  tls: TlsFiles,
  timeoutMs: number,
  proxy = "",
  environment?: Environment,
): Promise<TokenFacts | SignedFacts> {
  let token: TokenService;
  try {
    token = { ...tokenService(tokenUrl, tls, proxy, environment), timeoutMs };
  } catch (failure) {
    return { type: "invalid", reason: expectedFailure(failure).message };
  }
  if (/^\/new\/?$/.test(token.url.pathname))
    return { type: "invalid", reason: `${tokenUrl} creates tokens and is not a discovery URL` };
  const name = tokenIn(tokenUrl);
  if (SIGNED_TOKEN.test(name))
    return askSignedToken(token, name).catch(async (failure: unknown) => ({
      type: "unreachable",
      reason: expectedFailure(failure).message,
      obstacle: await obstacleAt(token.url, tls, timeoutMs),
    }));
  const answer = await readV2(token);
  if (answer.type === "listing") {
    const values = answer.members.map(({ value }) => value);
    return { type: "found", size: answer.size, values, service: await askService(token, tokenUrl) };
  }
  if (answer.type !== "unavailable") return failureOf(answer);
  const obstacle = answer.error && (await obstacleAt(token.url, tls, timeoutMs));
  return { type: "unreachable", reason: answer.reason, obstacle };
}

function failureOf(answer: Exclude<Failure, { readonly type: "unavailable" }>): TokenFacts {
  switch (answer.type) {
    case "quiet":
      return { type: "foreign", reason: "empty response" };
    case "foreign":
      // This is how discovery.etcd.io reports an unknown token.
      return /unable to GET token/i.test(answer.reason)
        ? { type: "unknown" }
        : { type: "foreign", reason: answer.reason };
    case "rejected":
      return answer.errorCode === V2_ERROR.keyNotFound
        ? { type: "unknown" }
        : { type: "foreign", reason: answer.message };
    default:
      return answer satisfies never;
  }
}

/** Reads a `--discovery-token` with the node's own v3 discovery client. */
export async function askTokenV3(config: DiscoveryV3Config, timeoutMs: number): Promise<TokenFacts> {
  try {
    const found = await readV3({ ...config, dialTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs });
    if (found === undefined) return { type: "unknown" };
    const values = found.members.map(({ value }) => value);
    return { type: "found", size: found.size, values, service: await askServiceOfV3(config, timeoutMs) };
  } catch (failure) {
    if (failure instanceof RpcError) return failureOfRpc(failure, config, timeoutMs);
    const reason = expectedFailure(failure).message;
    return failure instanceof RefusedError ? { type: "refused", reason } : { type: "unreachable", reason };
  }
}

async function askServiceOfV3(
  config: DiscoveryV3Config,
  timeoutMs: number,
): Promise<ServiceFacts | undefined> {
  const [url] = httpUrlsOf(config);
  // Bypass any proxy, to find out whether the proxy is the only problem.
  const http = HttpClient.fromFiles(config, { environment: {} });
  return url && (await askService({ url, http, timeoutMs }, config.token));
}

async function failureOfRpc(
  { code, message: reason }: RpcError,
  config: DiscoveryV3Config,
  timeoutMs: number,
): Promise<TokenFacts> {
  if (code === Code.notFound) return { type: "unknown" };
  if (code === Code.unimplemented) return { type: "foreign", reason };
  if (code !== Code.unavailable && code !== Code.deadlineExceeded) return { type: "refused", reason };
  const [url] = httpUrlsOf(config);
  const obstacle = url && (await obstacleAt(url, config, timeoutMs));
  const isProxied =
    Boolean(process.env["HTTPS_PROXY"] || process.env["https_proxy"]) &&
    (await askServiceOfV3(config, timeoutMs))?.state === "ok";
  return { type: "unreachable", reason, obstacle: obstacle ?? (isProxied ? "proxy" : undefined) };
}

/** Looks for a TLS problem that explains why a listening service does not respond. */
async function obstacleAt(url: URL, tls: TlsFiles, timeoutMs: number): Promise<Obstacle | undefined> {
  const found = await probeConnection(withPort(url), openTlsFiles(tls), timeoutMs);
  if (found.type === "tls" || found.type === "noTls" || found.type === "wantsCertificate") return found.type;
  return found.type === "connected" && isUnknownAuthority(found.shown?.refusal) ? "authority" : undefined;
}
