/** Chooses the machine that starts the new cluster, and says what that loses. Pure. */

import { alignColumns } from "#lib/terminal/align-columns.ts";
import type { Offer, RecoveryOrder, RecoverySource, Report } from "#wire/signed/messages.ts";
import { GENERATION_REVISIONS } from "../recovery/standby.ts";

export interface RecoveryPlan {
  readonly type: "recover";
  readonly order: Omit<RecoveryOrder, "token" | "time" | "call">;
  /** The sentences that the operator must accept. */
  readonly summary: readonly string[];
}

export type RecoveryDecision = RecoveryPlan | { readonly type: "refuse" | "wait"; readonly reason: string };

/**
 * @param offers The answers to one roll call.
 * @param isOver Whether every machine has had the time to answer.
 */
export function planRecovery(
  report: Report | undefined,
  offers: readonly Offer[],
  isOver: boolean,
): RecoveryDecision {
  const healthy = offers.find(({ state }) => state === "quorum");
  if (healthy !== undefined)
    return {
      type: "refuse",
      reason: `the cluster needs no recovery, because ${healthy.name} reaches a majority of its members; if it rejects writes, run \`quorate doctor\``,
    };
  const voters = listVoters(report, offers);
  const alive = voters.filter(({ id }) => offers.some(({ machine }) => machine === id));
  if (alive.length > voters.length / 2 && isOver)
    return {
      type: "refuse",
      reason: `${namesOf(alive)} are a majority and have their data, but cannot reach each other; repair the network, or stop the members that you give up`,
    };
  const searching = offers.filter(({ state }) => state === "searching");
  if (!isOver) return { type: "wait", reason: "waiting for the machines to answer" };
  if (searching.length > 0)
    return { type: "wait", reason: `waiting for ${namesOf(searching)} to check the backups` };
  const [best] = offers
    .flatMap(({ source, ...offer }) => (source === undefined ? [] : [{ ...offer, source }]))
    .toSorted(byNewestSource);
  if (best === undefined)
    return {
      type: "refuse",
      reason:
        "no machine has offered data; start a member that has its data, or a machine with the cluster's --backup-to, and try again; if neither exists, get a new join URL with `quorate new --signed`",
    };
  const { machine, name, source } = best;
  // If the service has lost the token and all machines are new, only the revision tells the generation.
  const generations = [
    report?.generation ?? 1,
    Math.floor(source.revision / GENERATION_REVISIONS),
    ...offers.map((each) => each.generation),
  ];
  const generation = Math.max(...generations) + 1;
  const replaces = [...new Set(offers.flatMap(({ clusterId }) => clusterId ?? []))];
  // Either list may be the newer one, so the operator must rule out the voters of both.
  const unlisted = listVoters(report, []).filter(({ id }) => !voters.some((voter) => voter.id === id));
  const silent = [...voters, ...unlisted].filter(({ id }) => !offers.some((each) => each.machine === id));
  const summary = [
    `Plan: ${name} starts a new cluster from its ${describeSource(source)}. The other machines join it.`,
    source.backupAt === undefined
      ? `Lost: any write after revision ${source.revision}, and all v2 keys.`
      : `Lost: every write since ${new Date(source.backupAt).toISOString()} (after revision ${source.revision}), and all v2 keys.`,
    ...(silent.length > 0
      ? [`Continue only if ${namesOf(silent)} cannot serve clients: powered off, or lost for good.`]
      : []),
  ];
  return {
    type: "recover",
    order: { purpose: "order", machine, generation, revision: source.revision, replaces },
    summary,
  };
}

/**
 * The voters, as the survivor with the newest data lists them, or else as the report does. A cluster that loses its quorum just after
 * a promotion cannot report it, and by the old report the survivors may be a majority for ever.
 */
function listVoters(
  report: Report | undefined,
  offers: readonly Offer[],
): readonly { id: string; name: string }[] {
  if (report === undefined) return [];
  const survivors = offers.filter(({ clusterId }) => clusterId === report.clusterId).toSorted(byNewestSource);
  // A survivor offers a backup only if its own data is older, and so is its list.
  const newest = survivors.find(({ source }) => source?.backupAt === undefined) ?? survivors[0];
  const ids = newest?.voters ?? report.members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
  return ids.map((id) => {
    const reported = report.members.find((member) => member.id === id);
    const offered = offers.find(({ machine }) => machine === id);
    return { id, name: reported?.name || offered?.name || id };
  });
}

/** The last criterion makes two operators choose the same machine. */
function byNewestSource(a: Offer, b: Offer): number {
  return (
    (b.source?.revision ?? -1) - (a.source?.revision ?? -1) ||
    (b.source?.index ?? -1) - (a.source?.index ?? -1) ||
    (a.machine < b.machine ? -1 : 1)
  );
}

/** A line for each machine that has answered, and for each reported member that has not. */
export function describeOffers(report: Report | undefined, offers: readonly Offer[]): readonly string[] {
  // A quorum ends the roll call at once, before the other members have read it.
  const awaited = offers.some(({ state }) => state === "quorum") ? [] : (report?.members ?? []);
  const silent = awaited.filter(({ id }) => !offers.some(({ machine }) => machine === id));
  const rows = [
    ...offers.map(({ name, state, source, problem }) => {
      const has =
        state === "quorum" ? "reaches a majority" : source === undefined ? "no data" : describeSource(source);
      return [name, problem === undefined ? has : `${has}; ${problem}`];
    }),
    ...silent.map(({ id, name }) => [name || id, `member ${id} does not answer`]),
  ];
  return alignColumns(rows)
    .toSorted()
    .map((line) => `  ${line}`);
}

function describeSource({ revision, backupAt }: RecoverySource): string {
  return `${backupAt === undefined ? "data" : "backup"} at revision ${revision}`;
}

export function namesOf(all: readonly { readonly name: string }[]): string {
  return all
    .map(({ name }) => name)
    .toSorted()
    .join(", ");
}
