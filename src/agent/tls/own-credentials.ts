/** Finds the agent's credentials for the member API among an operator's own certificates, in etcd's settings. */
import type { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import type { MemberCredentials } from "#etcd-api/client/member-credentials.ts";
import type { TlsFlags } from "#etcd-core/config/node-config.ts";
import { isExpectedError } from "#lib/errors.ts";
import { isSignedBy, type KeyPairFiles, readCertificates } from "#net/pki/key-pair.ts";
import type { MemberSettings } from "../member/settings/agent-settings.ts";
import type { JoinCommand } from "../member/settings/read-join-command.ts";

/** RFC 5280 §4.2.1.12. */
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** Completes the command's credentials from etcd's settings. The agent's own flags take precedence. */
export function withOwnCredentials(command: JoinCommand): JoinCommand {
  const { member, credentials: given } = command.settings;
  const credentials = {
    ...given,
    ...(given.cacert === "" && findTrust(member, given)),
    ...(given.cert === "" && given.key === "" && findIdentity(member)),
  };
  return { ...command, settings: { ...command.settings, credentials } };
}

/**
 * Finds the CA file that verifies the member's server certificate. etcd's trusted CAs are meant for its callers, so
 * they only qualify if they have also issued that certificate, which may instead come from a CA that the system trusts.
 */
function findTrust(
  { clientTls, peerTls }: MemberSettings,
  { user }: MemberCredentials,
): Partial<MemberCredentials> {
  // Automatic certificates cannot be verified. Skip the verification, unless a password would be sent: that is the
  // operator's decision.
  if (clientTls.certFile === "")
    return clientTls.autoTls && user === "" ? { insecureSkipTlsVerify: true } : {};
  const caFile = [clientTls.trustedCaFile, peerTls.trustedCaFile].find((each) =>
    isIssuedBy(clientTls.certFile, each),
  );
  return caFile === undefined ? {} : { cacert: resolve(caFile) };
}

/**
 * Finds a key pair that the member accepts from a client. The server certificate is often not valid for client
 * authentication, but the peer certificate has to be.
 */
function findIdentity({ clientTls, peerTls }: MemberSettings): Partial<MemberCredentials> {
  const found = [clientTls, peerTls]
    .flatMap(listKeyPairs)
    .find(({ certFile }) => isIssuedBy(certFile, clientTls.trustedCaFile) && isForClients(certFile));
  return found === undefined ? {} : { cert: resolve(found.certFile), key: resolve(found.keyFile) };
}

function listKeyPairs(flags: TlsFlags): readonly KeyPairFiles[] {
  return [{ certFile: flags.clientCertFile, keyFile: flags.clientKeyFile }, flags];
}

function isIssuedBy(certFile: string, caFile: string): boolean {
  const authorities = readChain(caFile);
  return readChain(certFile).some((each) => authorities.some((authority) => isSignedBy(each, authority)));
}

function isForClients(certFile: string): boolean {
  const usages = readChain(certFile)[0]?.keyUsage;
  return usages === undefined || usages.includes(CLIENT_AUTH);
}

function readChain(file: string): readonly X509Certificate[] {
  try {
    return file === "" ? [] : readCertificates(file);
  } catch (error) {
    // Ignore an unusable file, because the member will report it when it starts.
    if (!isExpectedError(error)) throw error;
    return [];
  }
}
