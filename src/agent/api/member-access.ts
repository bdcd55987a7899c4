/** Chooses the credentials with which an operator's command calls the members' client URLs. */
import type { TokenKey } from "#wire/signed/token-key.ts";
import {
  isSecure,
  type MemberCredentials,
  type OperatorAccess,
  openClientAccess,
  openOperatorAccess,
} from "../member/cluster-access.ts";
import { deriveClientTls } from "../tls/derived-client-tls.ts";
import { findLocalAgent, openRecordedKey } from "./local-agent.ts";

export interface MemberAccess extends OperatorAccess {
  /** Whether the certificates come from the secret, and not from files. */
  readonly isDerived: boolean;
}

/**
 * Uses the certificate files from the flags, or else the local agent's files, or else derives a certificate from the
 * secret.
 * @throws the same errors as `openOperatorAccess`.
 */
export async function openMemberAccess(
  key: TokenKey,
  credentials: MemberCredentials,
  local = findLocalAgent(key),
): Promise<MemberAccess> {
  const recorded = hasTlsSettings(credentials) ? undefined : local?.record?.clientFiles;
  const chosen =
    recorded === undefined
      ? credentials
      : {
          ...credentials,
          ...recorded,
          key: openRecordedKey(local, recorded.key, "--cacert, --cert and --key"),
        };
  if (hasTlsSettings(chosen)) return { ...openOperatorAccess(chosen), isDerived: false };
  const { user } = openClientAccess(chosen);
  return {
    user,
    tls: await deriveClientTls(key, "client CA"),
    allowsClient: (url) => user === undefined || chosen.insecureTransport || isSecure(url),
    isDerived: true,
  };
}

/** Returns the advice for a failed TLS handshake with a member. */
export function explainCertificates({ isDerived }: Pick<MemberAccess, "isDerived">): string {
  return isDerived
    ? "if the cluster has its own CA for clients, set --cacert, --cert and --key, or run the command as root on a member; otherwise check that the join URL is the current one"
    : "check --cacert, --cert and --key, and their ETCDCTL_ variables; leave them all out unless the cluster has its own CA for clients";
}

function hasTlsSettings({ cacert, cert, key, insecureSkipTlsVerify }: MemberCredentials): boolean {
  return cacert !== "" || cert !== "" || key !== "" || insecureSkipTlsVerify;
}
