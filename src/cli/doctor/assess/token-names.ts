/**
 * Findings about the DNS names that a discovery service generates for a token. Members that boot with `--discovery-srv`
 * keep these names as their peer URLs for life, while the names last only as long as the token. Pure.
 */
import { INCOMPLETE_TOKEN_ADVICE } from "#discovery-api/client/token-progress.ts";
import { HASHED_LABEL_PREFIX } from "#discovery-api/messages/protocol.ts";
import { error, type Finding, warning } from "../finding.ts";
import { getUrlHost } from "../hosts.ts";

/** A hashed label, followed by the service's zone. */
const TOKEN_DOMAIN = new RegExp(`(?:^|\\.)(${HASHED_LABEL_PREFIX}[0-9a-f]{32}\\..+)$`, "i");

export const SEE_REPAIR = "see `quorate docs troubleshoot/repair the-members-dns-names-are-gone`";

/** Returns the generated domain that a name belongs to, if there is one. */
export function findTokenDomain(name: string): string | undefined {
  return TOKEN_DOMAIN.exec(name)?.[1];
}

/** Whether a URL's host is a generated name. */
export function hasTokenName(url: string): boolean {
  return findTokenDomain(getUrlHost(url)) !== undefined;
}

/** Explains why a token has no server records yet. @param isWaitedFor Whether the examined program waits for them. */
export function describeIncompleteToken(domain: string, progress: string, isWaitedFor: boolean): Finding {
  return (isWaitedFor ? warning : error)(
    "token_incomplete",
    `${domain} belongs to a token that is still waiting for members (${progress}), and no member can boot from DNS until all have registered`,
    INCOMPLETE_TOKEN_ADVICE,
  );
}

/** Warns a member or proxy that boots from the records of a token that expires. */
export function describeExpiringNames(domain: string): Finding {
  return warning(
    "names_expire",
    `${domain} belongs to a token that expires, and members that booted from it cannot find each other after that`,
    `create the token with --member NAME=URL for each member, which makes it permanent; if the cluster already runs, ${SEE_REPAIR}`,
  );
}

/** Explains a generated domain that has no records at all. */
export function describeUnknownDomain(domain: string, checkResolver: string): Finding {
  return error(
    "token_unknown",
    `${domain} has no records, so either its token has expired, was deleted or was lost, or the query does not reach its discovery service`,
    `run \`curl "$URL?status"\`; if the token is gone, ${SEE_REPAIR}; otherwise ${checkResolver}`,
  );
}

/**
 * Reports the cause once, instead of each member that cannot be reached because of it.
 * @param peerUrls The peer URLs with generated names that do not resolve.
 */
export function* assessLostNames(peerUrls: readonly string[]): Generator<Finding> {
  const hosts = [...new Set(peerUrls.map(getUrlHost))];
  if (hosts.length === 0) return;
  yield error(
    "peer_names_gone",
    `the members reach each other by a discovery token's names, which do not resolve on this machine: ${hosts.join(", ")}`,
    `check with \`curl "$URL?status"\` that the token still exists and lists them; to bring the names back without losing data, ${SEE_REPAIR}`,
  );
}
