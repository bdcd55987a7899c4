/** Reads the status of a proxy's open token or DNS token, with either discovery protocol's flags. */

import { createTokenService, type TokenService } from "#discovery-api/client/http/token-service.ts";
import { findTokenStatus, listTokenPeers } from "#discovery-api/client/token-peers.ts";
import { listTokenHttpUrls } from "#discovery-api/client/v3/registry.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { systemResolver } from "#lib/resolver.ts";

/** The proxy's start waits at most this long for each request. */
export const TIMEOUT_MS = 5000;

export function openTokenService(config: NodeConfig, url: string, signal: AbortSignal): TokenService {
  const service = createTokenService(url, config.discoveryV3 ?? config.discoveryTls, config.discoveryProxy);
  return { ...service, timeoutMs: TIMEOUT_MS, signal };
}

/** Returns undefined if the service does not answer, or has no status, like discovery.etcd.io. */
export function readTokenStatus(config: NodeConfig, signal: AbortSignal): Promise<TokenStatus | undefined> {
  const { discovery, discoveryV3: v3 } = config;
  const urls = v3 === undefined ? [discovery] : listTokenHttpUrls(v3).map(String);
  const answers = urls.map(async (url) => findTokenStatus(openTokenService(config, url, signal)));
  return Promise.any(answers).catch(() => undefined);
}

/** Also returns undefined while the token is incomplete. */
export async function readTokenPeers(
  config: NodeConfig,
  signal: AbortSignal,
): Promise<TokenPeers | undefined> {
  const status = await readTokenStatus(config, signal);
  return status?.observed && listTokenPeers(status, systemResolver);
}
