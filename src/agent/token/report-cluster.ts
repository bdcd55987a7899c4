/** Reports a cluster's members to its signed token. Any number of reporters may run at once. */

import { type ClusterView, isCurrent, nextReport } from "#client/signed/next-report.ts";
import type { SignedToken } from "#client/signed/signed-token.ts";
import { type VerifiedState, verifyAs } from "#client/signed/verify-state.ts";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { shellQuoted } from "#lib/shell-quoted.ts";
import type { TokenSettings } from "#wire/signed/messages.ts";
import type { HealthWatch } from "../upkeep/health-watch.ts";
import type { ReportMemory } from "./report-memory.ts";

export interface Reporter {
  readonly token: Pick<SignedToken, "key" | "read" | "post" | "checkClock"> & {
    readonly retryAfterMs?: number;
  };
  /** Calls `readCluster` for one member, always the same. */
  readonly readCluster: () => Promise<ClusterView>;
  readonly memory: ReportMemory;
  /** Without it, a report repeats the last health, with its old time. */
  readonly watch?: HealthWatch;
}

/** A reporter that loses against others this often gives up. The winners have reported by then. */
const ATTEMPTS_MAX = 5;

/**
 * Reads the token and then the members, so that a report with an outdated list loses against the newer one. It creates
 * a token that the service has lost, but not one that was deleted.
 * @param maySend With false, it only finds out whether a report is `needed` for a change, or only `due`.
 * @throws RefusedError other_cluster if the token follows another cluster, or the errors of the reporter's parts.
 */
export function reportCluster(
  reporter: Reporter,
  maySend = true,
): Promise<"current" | "needed" | "due" | "sent"> {
  const { token, readCluster, memory, watch } = reporter;
  return repeatIfStale(async () => {
    const state = await readIfKnown(token).catch((error: unknown) => {
      if (hasCode(error, "token_retired")) memory.keep("deleted");
      throw error;
    });
    if (state !== undefined) memory.keep(state.report);
    if (memory.isDeleted)
      throw new RefusedError(
        "token_retired",
        'the token was deleted; to bring it back, run `quorate adopt --discovery "$JOIN_URL" --endpoints URL`',
      );
    const cluster = await readCluster();
    const { clusterId } = memory.report ?? cluster;
    if (clusterId !== cluster.clusterId)
      throw new RefusedError(
        "other_cluster",
        `the token follows cluster ${clusterId}, but this member belongs to cluster ${cluster.clusterId}; ` +
          'if this cluster has replaced that one, run `quorate adopt --discovery "$JOIN_URL" --endpoints URL --yes`',
      );
    const next = nextReport(cluster, memory.report, state?.report, state?.descriptor);
    const isShown = isCurrent(state?.report, next);
    // The members that this machine remembers may be outdated, so they must not replace others.
    if (cluster.isOutage && !isShown)
      throw new EnvironmentError("cluster_unavailable", "the members cannot be read without a quorum");
    await watch?.observe(cluster, next);
    const hasChanged = !isShown || watch?.hasNews(next) === true;
    if (!hasChanged && !state?.isReportDue) return "current";
    if (!maySend) return hasChanged ? "needed" : "due";
    if (state === undefined) token.checkClock();
    const envelope = token.key.sign({ ...next, ...(await watch?.findings(cluster, next)), time: Date.now() });
    const report = verifyAs("report", token.key.token, envelope);
    await token.post(envelope).catch((error: unknown) => explainLoss(error, next));
    memory.keep(report);
    return "sent";
  });
}

/** Runs `attempt` again if another report has come between its read and its post. */
export async function repeatIfStale<T>(attempt: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!hasCode(error, "report_stale") || count === ATTEMPTS_MAX) throw error;
    }
  }
}

/** @returns undefined if the service does not know the token. */
export async function readIfKnown(token: Pick<SignedToken, "read">): Promise<VerifiedState | undefined> {
  try {
    return await token.read();
  } catch (error) {
    if (hasCode(error, "token_unknown")) return undefined;
    throw error;
  }
}

/** The service takes a token's settings only when it creates the token, so the command must repeat them. */
function explainLoss(cause: unknown, { label, domain, clientPort, srvName }: TokenSettings): never {
  if (!hasCode(cause, "key_required")) throw cause;
  const flags = Object.entries({ label, domain, "client-port": clientPort, "srv-name": srvName })
    .map(([name, value]) => (value === undefined ? "" : ` --${name} ${shellQuoted(String(value))}`))
    .join("");
  throw new RefusedError(
    "key_required",
    "the discovery service has lost the token, and needs a key to create it again; " +
      `run \`quorate adopt --discovery "$JOIN_URL" --endpoints URL --access-key-file FILE${flags}\` once`,
    { cause },
  );
}
