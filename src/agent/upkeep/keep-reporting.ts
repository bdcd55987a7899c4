/** Keeps a signed token up to date for as long as a member runs. */

import type { Logger } from "pino";
import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import { hasSameMembers } from "#discovery-api/signed/messages.ts";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import type { HealthWatch } from "../rules/health/health-watch.ts";
import type { MachineFault } from "../rules/machine-status.ts";
import { type Reporter, reportCluster } from "../token/report-cluster.ts";

/** How often the local member is asked for the member list. */
const POLL_MS = 2000;
/** How often the token is read while nothing changes. */
const CHECK_MS = 20_000;
/**
 * How long a follower waits for the leader to send a report, before it sends one itself. The leader may be running
 * without a reporter. This is also the delay of a retry.
 */
const GRACE_MS = 6000;
/**
 * The same wait for a regular report. It is longer, because the leader first has to read the token to see that one is
 * due.
 */
const DUE_GRACE_MS = 2 * CHECK_MS;
/** A failure that may pass by itself, such as an election or etcd's start, is logged only after this long. */
const LOG_AFTER_MS = 10_000;

/** Receives a lasting failure each time that it occurs, and undefined after a success. */
export type FaultListener = (fault: Omit<MachineFault, "kind"> | undefined) => void;

/** Runs until `sleep` rejects. It counts time only in sleeps, so a faster `sleep` shortens every interval. */
export async function keepReporting(
  reporter: Reporter & { readonly watch?: HealthWatch },
  sleep: (ms: number) => Promise<void>,
  logger: Logger,
  onFault?: FaultListener,
): Promise<never> {
  const failures = new FailureLog(logger, onFault);
  const { memory, watch } = reporter;
  const readCluster = (): Promise<ReportFacts> =>
    reporter.readCluster().catch(async (error: unknown) => {
      const view =
        hasCode(error, "cluster_unavailable") && memory.report && (await watch?.detectOutage(memory.report));
      if (!view) throw error;
      return view;
    });
  let seen: ReportFacts | undefined;
  let checkAt = 0;
  let pausedUntil = 0;
  let isOverdue = false;
  let hadNews = false;
  for (let now = 0; ; now += POLL_MS) {
    try {
      watch?.advance(now);
      const view = await readCluster();
      const hasChanged = view.isLeader !== seen?.isLeader || !hasSameMembers(view.members, seen.members);
      seen = view;
      const last = memory.report?.clusterId === view.clusterId ? memory.report : undefined;
      if (last !== undefined) await watch?.observe(view, last);
      const hasNews = last !== undefined && watch?.hasNews(last) === true;
      const isFresh = hasChanged || (hasNews && !hadNews);
      hadNews = hasNews;
      if (now >= pausedUntil && (isFresh || now >= checkAt)) {
        checkAt = now + CHECK_MS;
        const outcome = await reportCluster(
          { ...reporter, readCluster },
          view.isLeader || (isOverdue && !isFresh),
        );
        if (outcome === "sent") logger.info("reported the members to the discovery service");
        if (outcome === "sent" && hasNews) watch?.countReport();
        isOverdue = outcome === "needed" || outcome === "due";
        hadNews &&= isOverdue;
        if (isOverdue) checkAt = now + (outcome === "due" ? DUE_GRACE_MS : GRACE_MS);
        else if (!view.isOutage) failures.end();
      }
    } catch (error) {
      if (!(error instanceof RefusedError || error instanceof EnvironmentError)) throw error;
      if (error instanceof EnvironmentError) checkAt = Math.min(checkAt, now + GRACE_MS);
      if (error.code === "service_unavailable") pausedUntil = now + (reporter.token.retryAfterMs ?? 0);
      if (error.code !== "learner_not_ready") failures.add(error, now);
    }
    await sleep(POLL_MS);
  }
}

/** Logs each kind of failure once, until reports work again. */
class FailureLog {
  readonly #logger: Logger;
  readonly #onFault: FaultListener | undefined;
  readonly #logged = new Set<string>();
  #since: number | undefined;

  constructor(logger: Logger, onFault: FaultListener | undefined) {
    this.#logger = logger;
    this.#onFault = onFault;
  }

  add(error: RefusedError | EnvironmentError, now: number): void {
    this.#since ??= now;
    if (error instanceof EnvironmentError && now - this.#since < LOG_AFTER_MS) return;
    this.#onFault?.({ code: error.code, problem: error.problem, advice: error.advice });
    if (this.#logged.has(error.code)) return;
    this.#logged.add(error.code);
    this.#logger.warn({ error }, "cannot report the members to the discovery service");
  }

  end(): void {
    if (this.#logged.size > 0) this.#logger.info("the discovery service lists the current members");
    this.#onFault?.(undefined);
    this.#logged.clear();
    this.#since = undefined;
  }
}
