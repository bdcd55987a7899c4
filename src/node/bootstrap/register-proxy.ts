/** Tells quorate's discovery service about a proxy, so that the token's page can list it. etcd's proxy does not do this. */

import { formatMemberValue } from "#discovery-api/client/registration/initial-cluster.ts";
import { sendV2 } from "#discovery-api/client/v2/requests.ts";
import { getRegistryFolder } from "#discovery-api/client/v3/registry.ts";
import { openDiscoveryRpc } from "#discovery-api/client/v3/rpc.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { DEFAULT_PEER_URL } from "#etcd-core/config/node-flags.ts";
import { openTokenService, readTokenStatus, TIMEOUT_MS } from "./read-token-status.ts";

/**
 * Makes one attempt to register with a full token. It ignores failures, because a proxy works without being listed,
 * and the service records why it rejects a registration.
 */
export async function registerProxy(config: NodeConfig, signal: AbortSignal): Promise<void> {
  // An ID is a hash of the peer URLs, so all proxies with the default URL would share one.
  if (config.advertisePeerUrls.join() === DEFAULT_PEER_URL) return;
  await register(config, signal).catch(() => undefined);
}

async function register(config: NodeConfig, signal: AbortSignal): Promise<void> {
  const { name, advertisePeerUrls: peerUrls, discovery, discoveryV3: v3 } = config;
  // Other services have no status, so nothing is written to them.
  const status = await readTokenStatus(config, signal);
  if (status?.state !== "complete") return;
  if (status.members.some((member) => member.peer_urls.some((url) => peerUrls.includes(url)))) return;
  const id = formatId(computeMemberId(peerUrls, v3?.token ?? discovery));
  const value = formatMemberValue(name, peerUrls);
  if (v3 === undefined) {
    await sendV2(openTokenService(config, discovery, signal), { type: "register", id, value });
    return;
  }
  const rpc = await openDiscoveryRpc({ ...v3, requestTimeoutMs: TIMEOUT_MS });
  await rpc.put(`${getRegistryFolder(v3.token)}/members/${id}`, value).finally(() => rpc.close());
}
