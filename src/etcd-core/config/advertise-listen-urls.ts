/**
 * Lets a node advertise the URLs that it listens on, so that it needs two URL flags instead of four. etcd advertises
 * `localhost` and its default ports instead, wherever it listens. Pure.
 */

import type { ListenUrl } from "#lib/flags/go-url.ts";
import type { GivenFlags } from "#lib/flags/parse.ts";
import { isWildcardHost } from "#lib/local-host.ts";
import { DEFAULT_NAME, DEFAULT_PEER_URL, type NodeSettings } from "./node-flags.ts";

/** Replaces each advertised flag that is not given with its listen flag, if that names one address. */
export function advertiseListenUrls(settings: NodeSettings, given: GivenFlags): NodeSettings {
  const { listenPeerUrls, listenClientUrls } = settings;
  let result = settings;
  if (!given.has("advertise-client-urls") && namesOneAddress(listenClientUrls))
    result = { ...result, advertiseClientUrls: listenClientUrls };
  if (!given.has("initial-advertise-peer-urls") && namesOneAddress(listenPeerUrls)) {
    result = { ...result, initialAdvertisePeerUrls: listenPeerUrls };
    // The default cluster is this member alone, and must list it under the URLs that it advertises.
    if (settings.initialCluster === `${DEFAULT_NAME}=${DEFAULT_PEER_URL}` && !given.has("initial-cluster")) {
      const entries = listenPeerUrls.map(({ text }) => `${settings.name || DEFAULT_NAME}=${text}`);
      result = { ...result, initialCluster: entries.join(",") };
    }
  }
  return result;
}

/**
 * Whether others can use these URLs as they are. They cannot use a wildcard, "any free port" or a socket file. Among
 * several hosts, one is usually loopback, which would lead other machines to themselves.
 */
export function namesOneAddress(urls: readonly ListenUrl[]): boolean {
  return urls.every(
    ({ host, port }) => port !== 0 && host !== "" && !isWildcardHost(host) && host === urls[0]?.host,
  );
}
