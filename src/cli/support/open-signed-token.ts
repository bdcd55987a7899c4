/** Turns a command's join URL into a signed token. */

import { type DiscoveryTlsValues, getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import {
  createTokenService,
  type TokenService,
  withRateLimitRetry,
} from "#discovery-api/client/http/token-service.ts";
import {
  findJoinUrl,
  findPreviousJoinUrl,
  type JoinUrlFlags,
} from "#discovery-api/client/signed/find-join-url.ts";
import { readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { joinUrlFlag, MEMBER_ENV_FILE, SECRET_FLAGS } from "#discovery-api/signed/secret-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { text } from "#lib/flags/flags.ts";
import { readAccessKey } from "./service-flags.ts";

/** The flags for the commands that may run in a member's environment. `resolveJoinUrl` reads them. */
export const JOIN_URL_FLAGS = {
  "join-url": joinUrlFlag(
    `join URL of the cluster; defaults to QUORATE_JOIN_URL, ETCD_DISCOVERY or ${MEMBER_ENV_FILE}`,
  ),
  ...SECRET_FLAGS,
};

/**
 * Like `findJoinUrl`, for a command that needs a join URL.
 * @throws UsageError if no source has one, or the errors of `findJoinUrl`.
 */
export function resolveJoinUrl(flags: JoinUrlFlags): string {
  const joinUrl = findJoinUrl(flags);
  if (joinUrl !== undefined) return joinUrl;
  throw new UsageError("the join URL is missing", {
    advice: `set QUORATE_JOIN_URL or --secret-file, or use sudo on a member that has it in ${MEMBER_ENV_FILE}`,
  });
}

/**
 * Opens the token of a join URL, without sending a request.
 * @param ifOpen The message of the usage error if the URL belongs to an open token.
 * @throws UsageError, RefusedError bad_secret or token_url, or EnvironmentError for an unreadable file.
 */
export function openSignedToken(
  joinUrl: string,
  values: DiscoveryTlsValues & { readonly accessKeyFile?: string },
  ifOpen: string,
  limits: Pick<TokenService, "timeoutMs" | "signal"> = {},
): SignedToken {
  const { url, key } = readJoinUrl(joinUrl, findPreviousJoinUrl(process.env, joinUrl));
  if (key === undefined) throw new UsageError(ifOpen);
  const service = {
    ...createTokenService(url, getDiscoveryTlsFiles(values)),
    ...limits,
    key: readAccessKey(values.accessKeyFile),
  };
  return new SignedToken(withRateLimitRetry(service), key);
}

export const PEER_TLS_FLAGS = {
  "peer-cacert": text(
    "CA bundle to verify the agents with (PEM); defaults to ETCD_PEER_TRUSTED_CA_FILE, or the local agent's",
    "",
    "FILE",
  ),
  "peer-cert": text(
    "certificate that the members accept from a peer (PEM); defaults to ETCD_PEER_CERT_FILE, or the local agent's",
    "",
    "FILE",
  ),
  "peer-key": text("private key for --peer-cert (PEM)", "", "FILE"),
};
