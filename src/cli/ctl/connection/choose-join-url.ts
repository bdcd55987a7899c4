/** Decides whether a command goes to the cluster of a join URL. */
import { existsSync } from "node:fs";
import { checkUrlKinds, JOIN_URL_VARIABLE, MEMBER_ENV_FILE } from "#discovery-api/signed/secret-flags.ts";
import type { CtlInvocation } from "../global-flags.ts";

/** Whether the flags name the endpoints, directly or through SRV records. */
export function hasEndpointFlags(flags: ReadonlySet<string>): boolean {
  return flags.has("endpoints") || flags.has("discovery-srv");
}

/**
 * Returns the join URL to use, if any. Explicit endpoints take precedence over a join URL that is not on the command
 * line, so that a command for a test cluster cannot reach production.
 * @throws UsageError, or RefusedError bad_secret
 */
export async function chooseJoinUrl({
  values,
  given,
  typed,
  environment,
}: CtlInvocation): Promise<string | undefined> {
  const typedDiscovery = typed.has("discovery") ? values.discovery : "";
  checkUrlKinds("quorate ctl", typedDiscovery, values.joinUrl);
  if (values.joinUrl !== "") return values.joinUrl;
  const isTyped = typed.has("discovery") || typed.has("secret-file");
  if (!isTyped && hasEndpointFlags(given)) return undefined;
  const discovery = isTyped ? typedDiscovery : values.discovery;
  const variables = [JOIN_URL_VARIABLE, "ETCD_DISCOVERY"].map((name) => environment[name]);
  // Most commands have no join URL. Return early, so that they do not have to load the modules that read one.
  if (![discovery, values.secretFile, ...variables].some(Boolean) && !existsSync(MEMBER_ENV_FILE))
    return undefined;
  const { findJoinUrl } = await import("#discovery-api/client/signed/find-join-url.ts");
  const { isSigned } = await import("#discovery-api/client/signed/join-url.ts");
  const found = findJoinUrl({ ...values, joinUrl: discovery }, environment);
  // Treat any value of QUORATE_JOIN_URL as a join URL, so that a malformed value causes an error instead of a
  // connection to localhost.
  return found !== undefined && (isSigned(found) || found === environment[JOIN_URL_VARIABLE])
    ? found
    : undefined;
}
