/** Turns a command's join URL into a signed token. */
import { type TokenService, tokenService } from "#client/http/token-service.ts";
import { withPatience } from "#client/http/with-patience.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { UsageError } from "#lib/errors.ts";
import { type DiscoveryTlsValues, discoveryTls } from "#lib/flags/discovery-tls-flags.ts";
import { text } from "#lib/flags/flags.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { readKey } from "./service-flags.ts";

/** For the commands that may run in a member's environment. `joinUrlIn` reads them. */
export const JOIN_URL_FLAGS = {
  discovery: text("join URL of the cluster; defaults to ETCD_DISCOVERY", "", "JOIN_URL"),
  ...SECRET_FLAGS,
};

/** @throws UsageError if neither the flag nor the variable is set. */
export function joinUrlIn({ discovery }: { readonly discovery: string }): string {
  const joinUrl = discovery || process.env["ETCD_DISCOVERY"];
  if (joinUrl) return joinUrl;
  throw new UsageError("--discovery is missing: set it to the cluster's join URL");
}

/**
 * Sends no request.
 * @param ifOpen The usage error for the URL of an open token.
 * @throws UsageError, RefusedError bad_secret or token_url, or EnvironmentError for an unreadable file.
 */
export function signedTokenAt(
  joinUrl: string,
  values: DiscoveryTlsValues & { readonly secretFile: string; readonly accessKeyFile?: string },
  ifOpen: string,
  limits: Pick<TokenService, "timeoutMs" | "signal"> = {},
): SignedToken {
  const { url, key } = readJoinUrl(joinUrl, secretFrom(values.secretFile));
  if (key === undefined) throw new UsageError(ifOpen);
  const service = {
    ...tokenService(url, discoveryTls(values)),
    ...limits,
    key: readKey(values.accessKeyFile),
  };
  return new SignedToken(withPatience(service), key);
}
