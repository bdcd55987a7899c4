/** Reports a cluster's members to its signed token. Any number of reporters may run at once. */
import {
  buildNextReport,
  isReportCurrent,
  type ReportContent,
  type ReportFacts,
} from "#discovery-api/client/signed/next-report.ts";
import { readIfKnown, repeatIfStale } from "#discovery-api/client/signed/signed-token.ts";
import type { SignedTokenSettings } from "#discovery-api/signed/messages.ts";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { decideTakeover, type Lineage } from "../rules/lineage.ts";
import type { ReportMemory } from "./report-memory.ts";
import type { SignedTokenCalls } from "./token-reader.ts";

export interface Reporter {
  readonly token: Pick<SignedTokenCalls, "key" | "read" | "post" | "checkClock"> & {
    readonly retryAfterMs?: number;
  };
  /** Reads the cluster's members, always through the same member. */
  readonly readCluster: () => Promise<ReportFacts>;
  readonly memory: ReportMemory;
  /** If this is omitted, a report repeats the last health, with its old time. */
  readonly watch?: HealthSource;
  /** Returns the lineage with which a recovered cluster takes over the token. */
  readonly lineage?: () => Lineage | undefined;
  /** The time of day, in milliseconds since 1970. */
  readonly date: () => number;
}

/** `HealthWatch` implements and explains these methods. */
interface HealthSource {
  observe(view: ReportFacts, last: ReportContent): Promise<void>;
  hasNews(last: ReportContent): boolean;
  collectFindings(view: ReportFacts, last: ReportContent): Promise<Partial<ReportContent>>;
}

/**
 * Sends a report if one is needed. It reads the token before the members, so that a report with an outdated member list
 * loses against a newer one. It creates the token again if the service has lost it, but not if it was deleted.
 * @param maySend If false, it only finds out whether a report is `needed` because of a change, or just `due`. A
 * takeover is sent in any case.
 * @throws RefusedError other_cluster if the token follows another cluster, or the errors of the reporter's parts.
 */
export function reportCluster(
  reporter: Reporter,
  maySend = true,
): Promise<"current" | "needed" | "due" | "sent"> {
  const { token, readCluster, memory, watch, lineage, date } = reporter;
  return repeatIfStale(async () => {
    const state = await readIfKnown(token).catch((error: unknown) => {
      if (hasCode(error, "token_deleted")) void memory.keep("deleted");
      throw error;
    });
    if (state !== undefined) void memory.keep(state.report);
    if (memory.isDeleted)
      throw new RefusedError("token_deleted", "the token was deleted", {
        advice: 'to bring it back, run `quorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints URL`',
      });
    const kept = memory.report;
    const cluster = await readCluster();
    const { clusterId } = kept ?? cluster;
    const takeover = decideTakeover(cluster.clusterId, lineage?.(), kept);
    if (clusterId !== cluster.clusterId && takeover === undefined)
      throw new RefusedError(
        "other_cluster",
        `the token follows cluster ${clusterId}, but this member belongs to cluster ${cluster.clusterId}`,
        {
          advice:
            'if this cluster has replaced that one, run `quorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints URL --yes`',
        },
      );
    const next = {
      ...buildNextReport(cluster, kept, state?.report, state?.descriptor),
      ...takeover,
    };
    const isShown = isReportCurrent(state?.report, next);
    // Without a quorum, this machine only has the members that it remembers. They may be outdated, so they must not
    // replace a different list at the service.
    if (cluster.isOutage && !isShown)
      throw new EnvironmentError("cluster_unavailable", "the members cannot be read without a quorum");
    await watch?.observe(cluster, next);
    const hasChanged = !isShown || watch?.hasNews(next) === true;
    if (!hasChanged && !state?.isReportDue) return "current";
    if (!maySend && takeover === undefined) return hasChanged ? "needed" : "due";
    const content = { ...next, ...(await watch?.collectFindings(cluster, next)), time: date() };
    // Other parts of the agent read the token too. Do not rely on the service to reject a report that we know is outdated.
    if (memory.report !== kept)
      throw new RefusedError("report_stale", "a newer report has arrived while this one was being prepared");
    const { report } = await token.post(content).catch((error: unknown) => explainLoss(error, next));
    void memory.keep(report);
    return "sent";
  });
}

/**
 * Advises how to create a lost token again. The command includes the token's settings, because the service only accepts
 * them when it creates the token.
 */
function explainLoss(cause: unknown, settings: SignedTokenSettings): never {
  if (!hasCode(cause, "key_required")) throw cause;
  const quotedFlags = ["--access-key-file FILE", ...formatSettings(settings)].join(" ");
  throw new RefusedError(
    "key_required",
    "the discovery service has lost the token, and needs a key to create it again",
    {
      advice: `run \`quorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints URL ${quotedFlags}\` once`,
      cause,
    },
  );
}

/** Writes a token's settings as the flags of `quorate new` and `quorate adopt`, such as `--label team-a`. */
export function formatSettings({
  label,
  domain,
  clientPort,
  srvName,
}: Omit<SignedTokenSettings, "size">): string[] {
  return Object.entries({ label, domain, "client-port": clientPort, "srv-name": srvName }).flatMap(
    ([name, value]) => (value === undefined ? [] : `--${name} ${quoteForShell(value)}`),
  );
}
