/** Runs a Departure for a command: with the operator's credentials, within a time limit, and with a report at the end. */

import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { createAbortableClock } from "../abortable-clock.ts";
import type { OperatorAccess } from "../member/cluster-access.ts";
import { readCluster } from "../member/read-cluster.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";
import { formatMemberLabel } from "../rules/membership/decide-join.ts";
import { type Reporter, reportCluster } from "../token/report-cluster.ts";
import { openReportMemory } from "../token/report-memory.ts";
import { withConnection } from "../with-connection.ts";
import { Departure, type DepartureEvents } from "./departure.ts";
import { LeaderCluster } from "./leader-cluster.ts";

export interface Removal {
  readonly token: Reporter["token"];
  /** Set if the discovery service must not be contacted. The members then report the change themselves. */
  readonly skipsReport?: boolean;
  readonly cluster: ClusterMembers;
  readonly access: OperatorAccess;
  /** The advice to print if the members and the command reject each other's certificates. */
  readonly certificateAdvice: string;
  /** Aborts after `timeoutMs`. */
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  /** Prints a progress note, as opposed to the command's result. */
  readonly note: (text: string) => void;
}

/** @throws EnvironmentError timeout, or the errors of `work`. */
export function removeMembers<T>(removal: Removal, work: (departure: Departure) => Promise<T>): Promise<T> {
  const { token, signal, timeoutMs, note } = removal;
  const cluster = new LeaderCluster(removal.cluster, removal.access);
  const print = (line: string): void => void process.stdout.write(`${toPrintable(line)}\n`);
  let reason: EnvironmentError | undefined;
  let hasRemoved = false;
  const events: DepartureEvents = {
    onWait(error) {
      // Fail at once, because waiting does not fix a rejected certificate.
      if (error.code === "certificate_rejected")
        throw new EnvironmentError(error.code, error.problem, { advice: removal.certificateAdvice });
      if (signal.aborted || error.message === reason?.message) return;
      reason = error;
      note(`waiting: ${error.message}`);
    },
    onLeaderMoved: (member) => print(`Moved the leadership to ${formatMemberLabel(member)}`),
    onRemoved(member) {
      reason = undefined;
      hasRemoved = true;
      print(`Removed ${formatMemberLabel(member)}`);
    },
  };
  return withConnection(cluster, signal, async () => {
    try {
      return await work(new Departure(cluster, createAbortableClock(signal), events, timeoutMs));
    } catch (error) {
      if (!signal.aborted) throw error;
      const advice =
        reason?.code === "no_leader"
          ? "start the stopped members, or see `quorate docs cluster/lost-quorum`"
          : (reason?.advice ?? "run `quorate status` to see why; it is safe to repeat the command");
      const urls = removal.cluster.members.flatMap(({ clientUrls }) => clientUrls);
      const problem = reason?.problem ?? `still waiting for the members at ${urls.join(", ")}`;
      throw new EnvironmentError("timeout", `not finished after ${formatDuration(timeoutMs)}: ${problem}`, {
        advice,
      });
    } finally {
      const read = (): ReturnType<typeof readCluster> => readCluster(cluster.link.connection);
      if (hasRemoved && !removal.skipsReport)
        await reportCluster({
          token,
          readCluster: read,
          memory: openReportMemory(token.key.token),
          date: Date.now,
        }).catch((error: unknown) =>
          note(`the token lists the change only after the members' next report: ${getErrorMessage(error)}`),
        );
    }
  });
}
