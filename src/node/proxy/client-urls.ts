/**
 * Checks the client URLs that members advertise. The default is `http://localhost:2379`, which on a proxy's machine is
 * the proxy itself, or another etcd.
 */

import { networkInterfaces } from "node:os";
import type { Member } from "#etcd-api/peers/member.ts";
import type { HostPort } from "#lib/host-port.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { isLocalHost, isWildcardHost } from "#lib/local-host.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { resolveHost } from "./peers.ts";

/** A listener on one of these names or addresses is taken to answer on the others too. */
const LOCALHOST = new Set(["localhost", "127.0.0.1", "::1", "0.0.0.0", "::"]);

function getHost(url: string): string {
  return parseDialTarget(url)?.host ?? "";
}

/** Whether a URL leads to the machine of whoever uses it. */
function isLocal(url: string): boolean {
  return parseDialTarget(url)?.socketPath !== undefined || isLocalHost(getHost(url));
}

/** Whether a request to this URL would come back to one of the proxy's listeners. Names are not resolved. */
function isOwnUrl(url: string, listeners: readonly HostPort[]): boolean {
  const target = parseDialTarget(url);
  if (target === undefined || target.socketPath !== undefined) return false;
  const normalize = (host: string): string => (LOCALHOST.has(host) ? "localhost" : host);
  return listeners
    .filter(({ port }) => port === target.port)
    .some(({ host }) => (isWildcardHost(host) ? isLocal(url) : normalize(host) === normalize(target.host)));
}

async function isOwnHost(host: string): Promise<boolean> {
  try {
    const addresses = (await resolveHost(host)).map(withoutZone);
    const interfaces = Object.values(networkInterfaces()).flat();
    return addresses.some(
      (address) => isLocalHost(address) || interfaces.some((it) => it?.address === address),
    );
  } catch {
    // The name does not resolve, or a sandbox denies the netlink socket.
    return false;
  }
}

/**
 * Returns those of a member's client URLs that lead to it from this machine. A loopback URL only does if the member runs
 * here. Even then, a URL on its peer host is better, because the proxy verifies the member at that host.
 */
export async function listUsableUrls(
  { peerUrls, clientUrls }: Member,
  listeners: readonly HostPort[],
): Promise<readonly string[]> {
  const urls = clientUrls.filter((url) => !isOwnUrl(url, listeners));
  const others = urls.filter((url) => !isLocal(url));
  const peerHosts = peerUrls.filter((url) => !isLocal(url)).map(getHost);
  if (others.length === urls.length || peerHosts.length === 0) return urls;
  if (others.some((url) => peerHosts.includes(getHost(url)))) return others;
  return (await Promise.all(peerHosts.map(isOwnHost))).includes(true) ? urls : others;
}
