/** Connects the work beside a member to that member. */
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { MemberConnection, type MemberIdentity } from "#wire/etcd/member-connection.ts";
import { clusterAccess } from "./cluster-access.ts";
import type { JoinerOptions } from "./joiner-options.ts";

/**
 * Each call of the result takes the member's next URL, and reads renewed certificates.
 * It throws EnvironmentError cluster_unavailable or learner_not_ready, or RefusedError join_denied.
 */
export function ownConnector(
  { config, credentials, signal }: JoinerOptions,
  identity: MemberIdentity,
): () => Promise<MemberConnection> {
  let attempts = 0;
  return async () => {
    const access = clusterAccess(config, credentials);
    const urls = config.advertiseClientUrls.filter(access.allowsClient);
    const url = urls[attempts++ % urls.length];
    if (url === undefined)
      throw new RefusedError("join_denied", "no client URL of this member has TLS for the password");
    // An advertised URL may lead to another member, or even to another cluster.
    const connection = new MemberConnection(url, { ...access, identity });
    const close = (): void => connection.close();
    signal.addEventListener("abort", close);
    try {
      await connection.prove();
      return connection;
    } catch (error) {
      close();
      const cause = connection.explain(error, true);
      const code = cause.is("learnerUnsupported") ? "learner_not_ready" : "cluster_unavailable";
      throw new EnvironmentError(code, `cannot read the members from ${url}: ${cause.message}`, { cause });
    } finally {
      signal.removeEventListener("abort", close);
    }
  };
}
