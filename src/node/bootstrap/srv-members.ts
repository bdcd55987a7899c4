/**
 * Finds the initial members in DNS, for a node and for `quorate join`.
 *
 * With `--name-server`, each host name in a peer URL is replaced with the address that this server returns. etcd needs
 * that, because it cannot query the server. Our nodes must do the same to share a cluster with etcd, because member IDs
 * are hashes of the peer URLs. Such a cluster never needs the server again. The names are kept if the peer certificate
 * is not valid for the member's address.
 */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Logger } from "pino";
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import { resolveSrvCluster, type SrvRequest, type SrvTools } from "#discovery-api/client/srv.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { RefusedError } from "#lib/errors.ts";
import { formatUrlsMap, parseUrl } from "#lib/flags/go-url.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { describeLookupFailure, getNameServerAdvice, resolveWithNameServers } from "#lib/resolver.ts";
import { matchesHost } from "#net/pki/certificate-names.ts";

/** Looks up the members in SRV records. @throws RefusedError srv_lookup, srv_mixed, srv_without_self */
export async function findSrvMembers(
  config: NodeConfig,
  role: SrvRequest["role"],
  tools: SrvTools,
): Promise<InitialCluster> {
  const { discoverySrv: domain, discoverySrvName: suffix, initialClusterToken: token } = config;
  const named = await resolveSrvCluster({ ...config, domain, suffix, token, role }, tools);
  if (role === "member" && config.initialClusterState === "new") warnIfEven(named, domain, tools.logger);
  if (role === "member" && !(await usesAddresses(config))) return named;
  const members = new Map<string, readonly string[]>();
  for (const [name, urls] of named.members) {
    const addressed = await Promise.all(urls.map(withAddress));
    // A proxy cannot know whether the members' certificates are for names or addresses, so it keeps both forms. It has
    // no ID that depends on them, and it tries each URL.
    members.set(name, [...new Set(role === "proxy" ? [...addressed, ...urls] : addressed)].toSorted());
  }
  return { text: formatUrlsMap(members), token, members };
}

/** Few clusters are meant to have an even size, and DNS cannot say that a record is missing. */
function warnIfEven({ members }: InitialCluster, domain: string, logger: Logger): void {
  if (members.size % 2 === 1) return;
  logger.warn(
    {
      domain,
      size: members.size,
      hint:
        `${members.size} members tolerate no more failures than ${members.size - 1}, and members that see different ` +
        "records cannot form one cluster; if a record is missing, publish it and add its member with `etcdctl member add`",
    },
    "the SRV records list an even number of members, so a record may be missing",
  );
}

/** Returns whether the member's peer certificate, if it needs one, is valid for its address. */
export async function usesAddresses({ advertisePeerUrls, peerTls }: NodeConfig): Promise<boolean> {
  const secure = advertisePeerUrls.filter((url) => parseUrl(url).scheme === "https");
  const hosts = (await Promise.all(secure.map(withAddress))).map((url) => parseUrl(url).host);
  try {
    return hosts.every((host) => matchesHost(new X509Certificate(readFileSync(peerTls.certFile)), host));
  } catch {
    // With --peer-auto-tls there is no file, and peers are not verified. An unreadable file is reported later, when the
    // member starts.
    return true;
  }
}

/** Replaces the URL's host with its first address, if `--name-server` has one. @throws RefusedError srv_lookup */
export async function withAddress(url: string): Promise<string> {
  const { scheme, host, port } = parseUrl(url);
  const [address] = await resolveWithNameServers(host).catch((cause: unknown) => {
    throw new RefusedError("srv_lookup", describeLookupFailure(host, cause), {
      advice: getNameServerAdvice(),
      cause,
    });
  });
  return address === undefined ? url : `${scheme}://${joinHostPort(address, port)}`;
}
