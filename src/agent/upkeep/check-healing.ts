/** Takes a newcomer's first steps from a running member, so that wrong settings show long before a member dies. */
import { EnvironmentError, isExpected, messageOf, RefusedError } from "#lib/errors.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { EtcdCluster } from "../membership/etcd-cluster.ts";
import { ADVERTISE_ADVICE, explainFailure, hidesClientUrls } from "../rules/explain-failure.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";

const RETRY_MS = { quick: 5000, slow: 60_000 };
/** A failure that a busy or starting cluster can also cause counts after this many attempts in a row. */
const ATTEMPTS_MIN = 6;
const NO_METRICS =
  "the leader's /metrics are unavailable, so no member can be found dead; open the client port between the members";

/** Returns once the check has passed, or cannot pass before a restart. @param found Gets each fault, and undefined at its end. */
export async function checkHealing(
  options: JoinerOptions,
  clusterId: bigint,
  found: (fault: string | undefined) => void,
): Promise<void> {
  const { config, logger, signal } = options;
  let logged: string | undefined;
  const fail = (fault: string, cause = fault): void => {
    // A report has room for the first member's failure and the advice.
    found(fault.replace(/; .*; /, "; "));
    if (cause !== logged)
      logger.warn("a new machine with these settings could not replace a member", { reason: fault });
    logged = cause;
  };
  const { advertisePeerUrls: peerUrls, advertiseClientUrls: clientUrls } = config;
  if (hidesClientUrls({ peerUrls, clientUrls }))
    return fail(`other machines cannot reach the client URL ${clientUrls.join(",")}; ${ADVERTISE_ADVICE}`);
  for (let attempts = 1; ; attempts++) {
    const cluster = EtcdCluster.ofOwnMember(options, clusterId);
    try {
      await closing(cluster, signal, async () => {
        const { traffic } = await cluster.survey();
        await cluster.checkRole();
        if (![...traffic.values()].some(({ isLeader }) => isLeader))
          throw new EnvironmentError("unavailable", NO_METRICS);
      });
      if (logged !== undefined) logger.info("a new machine with these settings can now replace a member");
      return found(undefined);
    } catch (error) {
      if (signal.aborted || !isExpected(error)) throw error;
      const cause = error instanceof RefusedError ? error.code : explainFailure(messageOf(error)).cause;
      // A lost quorum is no fault of the settings.
      if (cause === "no_leader") attempts = 0;
      else if (cause !== "unreachable" || attempts >= ATTEMPTS_MIN) fail(error.message, cause);
    }
    await clockUntil(signal).sleep(logged === undefined ? RETRY_MS.quick : RETRY_MS.slow);
  }
}
