/** Connects the agent's background tasks to their own member. */
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { MemberConnection, type MemberIdentity } from "#wire/etcd/member-connection.ts";
import { explainAccessFailure } from "../rules/membership/explain-access-failure.ts";
import { classifyClientFailure } from "./classify-failure.ts";
import { openClusterAccess } from "./cluster-access.ts";
import { findInvalidCertificate } from "./own-certificates.ts";
import type { AgentSettings } from "./settings/agent-settings.ts";

/**
 * Returns a function that connects to the member. Each call tries the member's next URL, and picks up renewed
 * certificates. It throws EnvironmentError cluster_unavailable or learner_not_ready, or RefusedError join_denied.
 */
export function createOwnConnector(
  settings: AgentSettings,
  identity: MemberIdentity,
  signal: AbortSignal,
): () => Promise<MemberConnection> {
  let attempts = 0;
  return async () => {
    const access = openClusterAccess(settings.member, settings.credentials);
    const urls = settings.member.advertiseClientUrls.filter(access.allowsClient);
    const url = urls[attempts % urls.length];
    attempts += 1;
    if (url === undefined)
      throw new RefusedError(
        "join_denied",
        "cannot send the password, because none of this member's client URLs uses TLS",
        {
          advice: "add an https URL to --advertise-client-urls",
        },
      );
    // The connection checks the identity, because an advertised URL may lead to another member, or even to another
    // cluster.
    const connection = new MemberConnection(url, { ...access, identity });
    const close = (): void => connection.close();
    signal.addEventListener("abort", close);
    try {
      await connection.verify();
      return connection;
    } catch (error) {
      close();
      const cause = connection.explain(error, true);
      const code = cause.is("learnerUnsupported") ? "learner_not_ready" : "cluster_unavailable";
      const invalid = findInvalidCertificate(settings);
      const { advice } = invalid ?? explainAccessFailure([classifyClientFailure(cause, url)]);
      const reason = invalid?.problem ?? cause.message;
      throw new EnvironmentError(code, `cannot read the members from ${url}: ${reason}`, { advice, cause });
    } finally {
      signal.removeEventListener("abort", close);
    }
  };
}
