/**
 * Checks the client URLs that members advertise. The default is `http://localhost:2379`, which on a proxy's machine is
 * usually the proxy itself.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import type { HostPort } from "#lib/host-port.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";

const WILDCARDS = new Set(["0.0.0.0", "::"]);
const LOCALHOST = new Set(["localhost", "127.0.0.1", "::1", ...WILDCARDS]);

function isLocal(url: string): boolean {
  const host = parseDialTarget(url)?.host ?? "";
  return LOCALHOST.has(host) || /^127(?:\.\d+){3}$/.test(host);
}

/** Whether a request to this URL would come back to one of the proxy's listeners. Names are not resolved. */
export function isOwnUrl(url: string, listeners: readonly HostPort[]): boolean {
  const target = parseDialTarget(url);
  if (target === undefined || target.socketPath !== undefined) return false;
  const normalize = (host: string): string => (LOCALHOST.has(host) ? "localhost" : host);
  return listeners
    .filter(({ port }) => port === target.port)
    .some(({ host }) => (WILDCARDS.has(host) ? isLocal(url) : normalize(host) === normalize(target.host)));
}

/** Whether all of a member's client URLs lead to the proxy's machine, although the member seems to run elsewhere. */
export function lacksClientUrl({ peerUrls, clientUrls }: Member, listeners: readonly HostPort[]): boolean {
  const isRemote = !peerUrls.some(isLocal);
  return (
    clientUrls.length > 0 && clientUrls.every((url) => isOwnUrl(url, listeners) || (isRemote && isLocal(url)))
  );
}
