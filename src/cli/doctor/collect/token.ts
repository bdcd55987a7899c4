/** Reads a token from a discovery service without registering. */

import { explainMissingToken } from "#cli/support/explain-missing-token.ts";
import { ServerProbe } from "#cli/support/server-probe.ts";
import { createTokenService, type TokenService } from "#discovery-api/client/http/token-service.ts";
import { extractToken } from "#discovery-api/client/http/token-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { readV2 } from "#discovery-api/client/v2/requests.ts";
import { V2_ERROR, type V2Failure } from "#discovery-api/client/v2/response.ts";
import type { DiscoveryV3Config } from "#discovery-api/client/v3/config.ts";
import { listTokenHttpUrls, readV3 } from "#discovery-api/client/v3/registry.ts";
import { SIGNED_TOKEN } from "#discovery-api/messages/protocol.ts";
import type { Envelope } from "#discovery-api/signed/messages.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { probeConnection } from "#net/client/probe-connection.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { isUnknownAuthority } from "#net/pki/tls-error.ts";
import type { ServiceFacts } from "../assess/service.ts";
import type { SignedFacts } from "../assess/signed-token.ts";
import type { ServiceObstacle, TokenFacts } from "../assess/token.ts";
import { requireExpectedError } from "../finding.ts";
import { findGrpcFailure, withPort } from "./outside.ts";
import { queryDnsToken, queryServiceFacts } from "./service.ts";

/**
 * Reads a token by its URL.
 * @param proxy The value of `--discovery-proxy`.
 * @param environment Supplies the proxy variables. The default is doctor's own environment.
 */
export async function queryToken(
  tokenUrl: string,
  tls: TlsFiles,
  timeoutMs: number,
  proxy = "",
  environment?: Environment,
): Promise<TokenFacts | SignedFacts> {
  let token: TokenService;
  try {
    token = { ...createTokenService(tokenUrl, tls, proxy, environment), timeoutMs };
  } catch (failure) {
    return { type: "invalid", reason: requireExpectedError(failure).message };
  }
  if (/^\/new\/?$/.test(token.url.pathname))
    return { type: "invalid", reason: `${tokenUrl} creates tokens and is not a discovery URL` };
  const name = extractToken(tokenUrl);
  if (SIGNED_TOKEN.test(name))
    return querySignedToken(token, name).catch(async (failure: unknown) => ({
      type: "unreachable",
      reason: requireExpectedError(failure).message,
      obstacle: await findTlsObstacle(token.url, tls, timeoutMs),
    }));
  const response = await readV2(token);
  if (response.type === "listing") {
    const values = response.members.map(({ value }) => value);
    return { type: "found", size: response.size, values, service: await queryServiceFacts(token, tokenUrl) };
  }
  if (response.type === "rejected") return (await queryDnsToken(token)) ?? classifyV2Failure(response);
  if (response.type !== "unavailable") return classifyV2Failure(response);
  const obstacle = response.error && (await findTlsObstacle(token.url, tls, timeoutMs));
  return { type: "unreachable", reason: response.reason, obstacle };
}

function classifyV2Failure(response: Exclude<V2Failure, { readonly type: "unavailable" }>): TokenFacts {
  switch (response.type) {
    case "quiet":
      return { type: "foreign", reason: "empty response" };
    case "foreign":
      // This is how discovery.etcd.io reports an unknown token.
      return /unable to GET token/i.test(response.reason)
        ? { type: "unknown" }
        : { type: "foreign", reason: response.reason };
    case "rejected":
      return response.errorCode === V2_ERROR.keyNotFound
        ? { type: "unknown", explanation: explainMissingToken(response.cause) }
        : { type: "foreign", reason: response.message };
    default:
      return response satisfies never;
  }
}

/** Reads a `--discovery-token` with the node's own v3 discovery client. */
export async function queryTokenV3(config: DiscoveryV3Config, timeoutMs: number): Promise<TokenFacts> {
  try {
    const found = await readV3({ ...config, dialTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs });
    if (found === undefined) return { type: "unknown" };
    const values = found.members.map(({ value }) => value);
    return { type: "found", size: found.size, values, service: await queryV3Service(config, timeoutMs) };
  } catch (failure) {
    if (failure instanceof RpcError) return classifyRpcFailure(failure, config, timeoutMs);
    const reason = requireExpectedError(failure).message;
    return failure instanceof RefusedError ? { type: "refused", reason } : { type: "unreachable", reason };
  }
}

async function queryV3Service(
  config: DiscoveryV3Config,
  timeoutMs: number,
): Promise<ServiceFacts | undefined> {
  const service = toHttpService(config, timeoutMs);
  return service && (await queryServiceFacts(service, config.token));
}

function toHttpService(config: DiscoveryV3Config, timeoutMs: number): TokenService | undefined {
  const [url] = listTokenHttpUrls(config);
  // Bypass any proxy, to find out whether the proxy is the only problem.
  const http = HttpClient.fromFiles(config, { environment: {} });
  return url && { url, http, timeoutMs };
}

async function classifyRpcFailure(
  { code, message: reason }: RpcError,
  config: DiscoveryV3Config,
  timeoutMs: number,
): Promise<TokenFacts> {
  const [, mistake, advice] = /^((?:expected a token|\/new creates tokens)[^;]*); (.*)/.exec(reason) ?? [];
  if (mistake !== undefined) return { type: "invalid", reason: mistake, advice };
  if (code === Code.notFound) return { type: "unknown", explanation: explainMissingToken(reason) };
  const service = code === Code.failedPrecondition ? toHttpService(config, timeoutMs) : undefined;
  const dnsToken = service && (await queryDnsToken(service));
  if (dnsToken !== undefined) return dnsToken;
  const [url] = listTokenHttpUrls(config);
  const isUnreachable = code === Code.unavailable || code === Code.deadlineExceeded;
  const obstacle = isUnreachable ? url && (await findTlsObstacle(url, config, timeoutMs)) : undefined;
  // A proxy that does not pass gRPC can cause almost any code, depending on its HTTP version and status.
  const probe = new ServerProbe(openTlsFiles(config), timeoutMs);
  const grpcFailure =
    obstacle === undefined ? url && (await findGrpcFailure(withPort(url), probe)) : undefined;
  if (grpcFailure !== undefined) return { type: "noGrpc", reason: grpcFailure };
  if (!isUnreachable) return { type: code === Code.unimplemented ? "foreign" : "refused", reason };
  const isProxied =
    Boolean(process.env["HTTPS_PROXY"] || process.env["https_proxy"]) &&
    (await queryV3Service(config, timeoutMs))?.state === "ok";
  return { type: "unreachable", reason, obstacle: obstacle ?? (isProxied ? "proxy" : undefined) };
}

/** Looks for a TLS problem that explains why a listening service does not respond. */
async function findTlsObstacle(
  url: URL,
  tls: TlsFiles,
  timeoutMs: number,
): Promise<ServiceObstacle | undefined> {
  const found = await probeConnection(withPort(url), openTlsFiles(tls), timeoutMs);
  if (found.type === "tls" || found.type === "noTls" || found.type === "wantsCertificate") return found.type;
  return found.type === "connected" && isUnknownAuthority(found.shown?.refusal) ? "authority" : undefined;
}

/**
 * Reads a signed token, verifies its messages, which needs no secret, and checks this machine's clock.
 * @throws EnvironmentError if the service is unreachable or failing.
 */
export async function querySignedToken(service: TokenService, token: string): Promise<SignedFacts> {
  const reader = new SignedToken(service, {
    token,
    sign: () => must<Envelope>(undefined, () => "doctor signs nothing"),
  });
  const state = await reader.read().catch((failure: unknown) => {
    if (failure instanceof RefusedError) return failure;
    throw failure;
  });
  let wrongClock: SignedFacts["wrongClock"];
  try {
    reader.checkClock();
  } catch (failure) {
    wrongClock = requireExpectedError(failure);
  }
  // Do not follow redirects, which would let the service send this machine to any address in the machine's own network.
  const http: TokenService["http"] = {
    request: (url, request) => service.http.request(url, { ...request, redirect: "manual" }),
  };
  const facts =
    state instanceof RefusedError ? undefined : await queryServiceFacts({ ...service, http }, token);
  return { type: "signed", state, wrongClock, service: facts, now: Date.now() };
}
