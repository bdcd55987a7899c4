/** A member's access to its own cluster, and the reasons for which that can fail. */

import {
  type ConnectionOptions,
  MemberConnection,
  WrongMemberError,
} from "#etcd-api/client/member-connection.ts";
import {
  ACCESS_FLAGS,
  type MemberCredentials,
  type OperatorAccess,
  openOperatorAccess,
} from "#etcd-api/client/member-credentials.ts";
import { isSecure } from "#etcd-api/peers/member.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { NodeConfig, TlsFlags } from "#etcd-core/config/node-config.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { findHttpHost, isWildcardHost } from "#lib/local-host.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import type { MemberIds } from "../rules/machine-status.ts";
import type { AccessFailure } from "../rules/membership/explain-access-failure.ts";

export interface ClusterAccess extends Omit<ConnectionOptions, "tls">, OperatorAccess {
  readonly peerTls: ClientTls;
  /** Whether a member list from this URL is acceptable. */
  readonly allowsPeer: (url: string) => boolean;
}

/** Reads the `ETCDCTL_` variables. @throws UsageError */
export function readEtcdctlCredentials(environment: Environment): MemberCredentials {
  return parseFlags({ ACCESS_FLAGS }, [], environment).values;
}

/**
 * Opens a member's access to the client URLs and the peer URLs of its cluster.
 * @throws the errors of `openClientAccess`.
 */
export function openClusterAccess(
  member: Pick<NodeConfig, "peerTls" | "advertisePeerUrls">,
  credentials: MemberCredentials,
): ClusterAccess {
  const peer = member.peerTls;
  const hasPeerTls = member.advertisePeerUrls.every(isSecure);
  // The system's CAs do not count, because anybody can get a certificate from them.
  const verifiesPeers = hasPeerTls && peer.trustedCaFile !== "" && !isAutomatic(peer);
  return {
    ...openOperatorAccess(credentials, verifiesPeers),
    // An HTTP proxy is meant for the discovery service or the bucket. The members reach each other directly.
    ignoresHttpProxy: true,
    peerTls: openTlsFiles(
      {
        caFile: peer.trustedCaFile,
        certFile: peer.clientCertFile || peer.certFile,
        keyFile: peer.clientKeyFile || peer.keyFile,
      },
      isAutomatic(peer),
    ),
    allowsPeer: (url) => !hasPeerTls || isSecure(url),
  };
}

const isAutomatic = ({ autoTls, certFile }: TlsFlags): boolean => autoTls && certFile === "";

/** Matches the TLS errors of Go and OpenSSL. After a failed handshake, a gRPC status has only this text to go by. */
const TLS_FAILURE = /\b(?:x509|tls): |(?:^| )certificate\b|SSL alert number/;

/** Classifies the error of a gRPC call to the client URL `url`. */
export function classifyClientFailure(error: unknown, url?: string): AccessFailure {
  const message = getErrorMessage(error);
  const detail = url === undefined ? message : `${url}: ${message}`;
  if (message === RPC_ERRORS.noLeader.message) return { cause: "no-leader", text: detail };
  if (TLS_FAILURE.test(message)) return { cause: "client-certificate", text: detail };
  const isWrong = error instanceof WrongMemberError || isWildcardHost(findHttpHost(url ?? ""));
  return { cause: isWrong ? "wrong-address" : "unreachable", text: detail };
}

/** Classifies an error from `requestMember`, whose cause is the socket's error. */
export function classifyPeerFailure(error: unknown): AccessFailure {
  const isTls = error instanceof Error && TLS_FAILURE.test(getErrorMessage(error.cause));
  return { cause: isTls ? "peer-certificate" : "unreachable", text: getErrorMessage(error) };
}

/** Returns a connection that only talks to the member with these IDs. It does not connect yet. */
export function openMember(
  url: string,
  access: ConnectionOptions,
  { clusterId, memberId }: MemberIds,
): MemberConnection {
  const identity = { clusterId: toNumericId(clusterId), memberId: toNumericId(memberId) };
  return new MemberConnection(url, { ...access, identity });
}

/** Verifies a new connection. It is closed if that fails, or if `signal` aborts meanwhile. */
export async function verifyOrClose(
  connection: MemberConnection,
  signal?: AbortSignal,
): Promise<MemberConnection> {
  const close = (): void => connection.close();
  signal?.addEventListener("abort", close);
  try {
    await connection.verify();
    return connection;
  } catch (error) {
    close();
    throw error;
  } finally {
    signal?.removeEventListener("abort", close);
  }
}
