/** The credentials for the member API, and the rules for where they may be sent. */

import {
  type ConnectionOptions,
  MemberConnection,
  WrongMemberError,
} from "#etcd-api/client/member-connection.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { NodeConfig, TlsFlags } from "#etcd-core/config/node-config.ts";
import { getErrorMessage, UsageError } from "#lib/errors.ts";
import { boolean, type Flag, type FlagValues, text } from "#lib/flags/flags.ts";
import { type Environment, parseFlags } from "#lib/flags/parse.ts";
import { findHttpHost, isWildcardHost } from "#lib/local-host.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { isSecure } from "../rules/contact.ts";
import type { MemberIds } from "../rules/machine-status.ts";
import type { AccessFailure } from "../rules/membership/explain-access-failure.ts";

/** The flags for the member API. They read etcdctl's variables, so that one environment serves both programs. */
export const ACCESS_FLAGS = {
  cacert: etcdctl(text("CA bundle to verify the members with, instead of the system's (PEM)", "", "FILE")),
  cert: etcdctl(text("client certificate for the member API (PEM)", "", "FILE")),
  key: etcdctl(text("private key for --cert (PEM)", "", "FILE")),
  user: etcdctl(text("user with the root role, if authentication is enabled", "", "NAME[:PASSWORD]")),
  password: etcdctl(text("password for --user", "", "PASSWORD")),
  "insecure-transport": etcdctl(
    boolean("send the password even if the members' identity cannot be verified with a CA"),
  ),
  "insecure-skip-tls-verify": etcdctl(boolean("do not verify the certificates of client URLs")),
};

function etcdctl<T>(flag: Flag<T>): Flag<T> {
  return { ...flag, variablePrefix: "ETCDCTL_" };
}

export type MemberCredentials = FlagValues<typeof ACCESS_FLAGS>;

export interface ClusterAccess extends ConnectionOptions {
  readonly tls: ClientTls;
  readonly peerTls: ClientTls;
  /** Whether a member list from this URL is acceptable. */
  readonly allowsPeer: (url: string) => boolean;
  /** Whether the credentials may be sent to this URL. */
  readonly allowsClient: (url: string) => boolean;
}

/** The access of a command that does not run on a member's machine, and so has no peer certificate. */
export type OperatorAccess = Pick<ClusterAccess, "user" | "tls" | "allowsClient">;

/** Reads the `ETCDCTL_` variables. @throws UsageError */
export function readEtcdctlCredentials(environment: Environment): MemberCredentials {
  return parseFlags({ ACCESS_FLAGS }, [], environment).values;
}

/** Opens the TLS files and parses the user. @throws UsageError, or EnvironmentError for an unusable file. */
export function openClientAccess(credentials: MemberCredentials): Pick<ClusterAccess, "user" | "tls"> {
  const { cacert, cert, key, insecureSkipTlsVerify } = credentials;
  if ((cert === "") !== (key === "")) throw new UsageError("--cert and --key must be set together");
  const files = { caFile: cacert, certFile: cert, keyFile: key };
  return { user: parseUser(credentials), tls: openTlsFiles(files, insecureSkipTlsVerify) };
}

/**
 * Like `openClientAccess`, but also makes sure that a password only goes to verified members, unless
 * `--insecure-transport` is set.
 * @param verifiesPeers Whether the client URLs come from members that a peer CA has verified.
 * @throws the errors of `openClientAccess`.
 */
export function openOperatorAccess(credentials: MemberCredentials, verifiesPeers = false): OperatorAccess {
  const { cacert, insecureSkipTlsVerify, insecureTransport } = credentials;
  const { user, tls } = openClientAccess(credentials);
  const verifiesClients = cacert !== "" && !insecureSkipTlsVerify;
  const needsClientTls = user !== undefined && !verifiesPeers && !insecureTransport;
  if (needsClientTls && !verifiesClients) {
    throw new UsageError(
      `the password of ${JSON.stringify(user.name)} would go to any machine that has a member's address`,
      {
        advice:
          "verify the members with --cacert (ETCDCTL_CACERT), or accept that with --insecure-transport (ETCDCTL_INSECURE_TRANSPORT=true)",
      },
    );
  }
  return { user, tls, allowsClient: (url) => !needsClientTls || isSecure(url) };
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

function parseUser({ user, password }: MemberCredentials): ConnectionOptions["user"] {
  if (user === "") return undefined;
  if (password !== "") return { name: user, password };
  const [name = "", ...rest] = user.split(":");
  if (rest.length > 0) return { name, password: rest.join(":") };
  throw new UsageError(`user ${JSON.stringify(user)} has no password`, { advice: "set ETCDCTL_PASSWORD" });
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
