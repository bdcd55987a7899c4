/** Reads a token from a discovery service without registering. */

import { parseProxy, parseTokenUrl } from "#client/v2/protocol.ts";
import { parseTokenResponse, type TokenResponse } from "#client/v2/response.ts";
import type { DiscoveryV3Config } from "#client/v3/config.ts";
import { openDiscoveryRpc, readRegistry } from "#client/v3/rpc.ts";
import { tokenOfV3Name } from "#discovery/rules/v3-name.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { HttpClient, type TlsFiles, UnreachableError } from "#wire/client/http-client.ts";
import { probeConnection } from "#wire/client/probe-connection.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { UNKNOWN_AUTHORITY } from "../judge/certificate.ts";
import type { ServiceFacts } from "../judge/service.ts";
import type { Obstacle, TokenFacts } from "../judge/token.ts";
import { expectedFailure } from "../node-messages.ts";
import { openTlsFiles } from "../open-tls-files.ts";
import { askService } from "./service.ts";

/** etcd `etcdserver/api/v2error/error.go`. */
const KEY_NOT_FOUND = 100;

/** @param proxy The value of `--discovery-proxy`. */
export async function askToken(
  tokenUrl: string,
  tls: TlsFiles,
  timeoutMs: number,
  proxy = "",
): Promise<TokenFacts> {
  let base: URL;
  let client: HttpClient;
  try {
    base = parseTokenUrl(tokenUrl);
    client = HttpClient.fromFiles(tls, proxy === "" ? undefined : parseProxy(proxy));
  } catch (failure) {
    return { type: "invalid", reason: expectedFailure(failure).message };
  }
  if (/^\/new\/?$/.test(base.pathname))
    return { type: "invalid", reason: `${tokenUrl} creates tokens and is not a discovery URL` };
  const get = async (subpath: string): Promise<TokenResponse> => {
    const url = new ZonedUrl(base.href, base);
    url.pathname = `${url.pathname.replace(/\/+$/, "")}${subpath}`;
    const { status, headers, body } = await client.request(url, { method: "GET", timeoutMs });
    return parseTokenResponse(status, headers["x-etcd-index"], body, 0);
  };
  try {
    const size = await get("/_config/size");
    if (size.type !== "node") return failureOf(size);
    const list = await get("");
    if (list.type !== "node") return failureOf(list);
    const values = list.children
      .toSorted((a, b) => a.createdIndex - b.createdIndex)
      .map(({ value }) => value);
    return {
      type: "found",
      size: size.node.value,
      values,
      service: await askService(base, tokenUrl, client, timeoutMs),
    };
  } catch (failure) {
    if (!(failure instanceof UnreachableError)) throw failure;
    return { type: "unreachable", reason: failure.message, obstacle: await obstacleAt(base, tls, timeoutMs) };
  }
}

function failureOf(answer: Exclude<TokenResponse, { readonly type: "node" }>): TokenFacts {
  switch (answer.type) {
    case "unavailable":
      return { type: "unreachable", reason: answer.reason, obstacle: undefined };
    case "quiet":
      return { type: "foreign", reason: "empty response" };
    case "foreign":
      // This is how discovery.etcd.io reports an unknown token.
      return /unable to GET token/i.test(answer.reason)
        ? { type: "unknown" }
        : { type: "foreign", reason: answer.reason };
    case "refused":
      return answer.errorCode === KEY_NOT_FOUND
        ? { type: "unknown" }
        : { type: "foreign", reason: answer.sentence };
    default:
      return answer satisfies never;
  }
}

/** Reads a `--discovery-token` with the node's own v3 discovery client. */
export async function askTokenV3(config: DiscoveryV3Config, timeoutMs: number): Promise<TokenFacts> {
  try {
    const rpc = await openDiscoveryRpc({ ...config, dialTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs });
    try {
      const found = await readRegistry(rpc, config.token);
      if (found === undefined) return { type: "unknown" };
      return {
        type: "found",
        size: found.size,
        values: found.members.map(({ value }) => value),
        service: await askServiceOfV3(config, timeoutMs),
      };
    } finally {
      rpc.close();
    }
  } catch (failure) {
    const facts = failure instanceof RpcError ? failureOfRpc(failure) : undefined;
    if (facts?.type === "unreachable") {
      const [endpoint = ""] = config.endpoints;
      const url = ZonedUrl.canParse(endpoint) ? new ZonedUrl(endpoint) : undefined;
      if (url === undefined) return facts;
      const obstacle = await obstacleAt(url, config, timeoutMs);
      const isProxied =
        Boolean(process.env["HTTPS_PROXY"] || process.env["https_proxy"]) &&
        (await askServiceOfV3(config, timeoutMs))?.state === "ok";
      return { ...facts, obstacle: obstacle ?? (isProxied ? "proxy" : undefined) };
    }
    if (facts !== undefined) return facts;
    if (failure instanceof EnvironmentError)
      return { type: "unreachable", reason: failure.message, obstacle: undefined };
    if (failure instanceof RefusedError) return { type: "refused", reason: failure.message };
    throw failure;
  }
}

/** The service answers HTTP on the port of its v3 protocol. */
async function askServiceOfV3(
  config: DiscoveryV3Config,
  timeoutMs: number,
): Promise<ServiceFacts | undefined> {
  const [endpoint = ""] = config.endpoints;
  const token: string = tokenOfV3Name(config.token);
  const base = endpoint.includes("://") ? endpoint : `${config.useTls ? "https" : "http"}://${endpoint}`;
  if (!/^https?:/.test(base) || !ZonedUrl.canParse(base)) return undefined;
  const url = new ZonedUrl(token === config.token ? `/${token}` : `/v2/keys/${token}`, new ZonedUrl(base));
  return askService(url, config.token, HttpClient.fromFiles(config), timeoutMs);
}

function failureOfRpc({ code, message: reason }: RpcError): TokenFacts {
  switch (code) {
    case Code.notFound:
      return { type: "unknown" };
    case Code.unavailable:
    case Code.deadlineExceeded:
      return { type: "unreachable", reason, obstacle: undefined };
    case Code.unimplemented:
      return { type: "foreign", reason };
    default:
      return { type: "refused", reason };
  }
}

/** Looks for a TLS problem that explains why a listening service does not respond. */
async function obstacleAt(url: URL, tls: TlsFiles, timeoutMs: number): Promise<Obstacle | undefined> {
  const { protocol, hostname, port } = url;
  const origin = `${protocol}//${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
  const found = await probeConnection(
    url instanceof ZonedUrl ? url.addZone(origin) : origin,
    openTlsFiles(tls),
    timeoutMs,
  );
  if (found.type === "tls" || found.type === "noTls" || found.type === "wantsCertificate") return found.type;
  const refusal = found.type === "connected" ? found.shown?.refusal : undefined;
  return refusal !== undefined && UNKNOWN_AUTHORITY.test(refusal) ? "authority" : undefined;
}
