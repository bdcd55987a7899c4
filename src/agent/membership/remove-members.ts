/** Runs a Departure for a command: with the operator's credentials, within a time limit, and with a report at the end. */

import { EnvironmentError, messageOf } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import type { OperatorAccess } from "../member/cluster-access.ts";
import { readCluster } from "../member/read-cluster.ts";
import { labelOf } from "../rules/decide-join.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";
import { type Reporter, reportCluster } from "../token/report-cluster.ts";
import { reportMemory } from "../token/report-memory.ts";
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
  const print = (line: string): void => void process.stdout.write(`${printable(line)}\n`);
  let reason: EnvironmentError | undefined;
  let hasRemoved = false;
  const events: DepartureEvents = {
    waits(error) {
      // Fail at once, because waiting does not fix a rejected certificate.
      if (error.code === "certificate_rejected")
        throw new EnvironmentError(error.code, error.problem, { advice: removal.certificateAdvice });
      if (signal.aborted || error.message === reason?.message) return;
      reason = error;
      note(`waiting: ${error.message}`);
    },
    elected: (member) => print(`Moved the leadership to ${labelOf(member)}`),
    removed(member) {
      reason = undefined;
      hasRemoved = true;
      print(`Removed ${labelOf(member)}`);
    },
  };
  return closing(cluster, signal, async () => {
    try {
      return await work(new Departure(cluster, clockUntil(signal), events, timeoutMs));
    } catch (error) {
      if (!signal.aborted) throw error;
      const advice =
        reason?.code === "no_leader"
          ? "start the stopped members, or see `quorate docs cluster/lost-quorum`"
          : (reason?.advice ?? "it is safe to repeat the command");
      throw new EnvironmentError(
        "timeout",
        `not finished after ${formatDuration(timeoutMs)}: ${reason?.problem ?? "the members do not answer"}`,
        { advice },
      );
    } finally {
      const read = (): ReturnType<typeof readCluster> => readCluster(cluster.link.connection);
      if (hasRemoved && !removal.skipsReport)
        await reportCluster({
          token,
          readCluster: read,
          memory: reportMemory(token.key.token),
          date: Date.now,
        }).catch((error: unknown) =>
          note(`the token lists the change only after the members' next report: ${messageOf(error)}`),
        );
    }
  });
}
