/** The findings about databases that are nearly full, and about the alarms that block writes. Pure. */

import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { ClusterFacts, DatabaseFacts, MemberFacts } from "./facts.ts";
import { createFinding, describeMachines, type Finding } from "./finding.ts";
import { QUOTA_SHARES } from "./thresholds.ts";

const DEFRAGMENT = "`quorate ctl defrag --cluster`";
export const REPAIR_CORRUPTION =
  "find the member that differs with `etcdctl endpoint hashkv --cluster`, stop it, and then run `etcdctl alarm disarm`";

/** Returns 0 for a member that has no quota, or does not reveal it. */
export function getQuotaShare({ dbBytes = 0, quotaBytes }: DatabaseFacts = {}): number {
  return quotaBytes === undefined ? 0 : dbBytes / quotaBytes;
}

export function hasQuotaRoom(database: DatabaseFacts | undefined): boolean {
  return getQuotaShare(database) < QUOTA_SHARES.full;
}

/** Returns a phrase such as `75% of its quota (1.6 GB of 2.1 GB)`. */
export function formatQuotaShare(database: DatabaseFacts): string {
  const { dbBytes = 0, quotaBytes = 0 } = database;
  const percent = Math.floor(100 * getQuotaShare(database));
  return `${percent}% of its quota (${formatHumanBytes(dbBytes)} of ${formatHumanBytes(quotaBytes)})`;
}

/** Warns once of the fullest database, because all members hold the same keys. The NOSPACE alarm's finding takes over. */
export function checkQuota({ members, alarms }: ClusterFacts): readonly Finding[] {
  // A learner's database grows while it replays old entries, and shrinks after its promotion.
  const voters = members.filter(({ isLearner }) => !isLearner);
  const near = voters.filter(({ database }) => getQuotaShare(database) >= QUOTA_SHARES.warn);
  const [fullest] = near.toSorted((a, b) => getQuotaShare(b.database) - getQuotaShare(a.database));
  if (fullest?.database === undefined || alarms.some(({ type }) => type === "NOSPACE")) return [];
  const problem = `the database of ${fullest.name} uses ${formatQuotaShare(fullest.database)}, and at 100% the cluster rejects writes`;
  const names = near.map(({ name }) => name);
  return [createFinding("quota_near", problem, adviseNearQuota(fullest.database), names)];
}

export function adviseNearQuota({ managesSpace }: DatabaseFacts): string {
  const ways = `${adviseRaise(managesSpace)}, delete keys that you do not need, or keep less history with etcd's --auto-compaction-retention`;
  return `${managesSpace ? ways : `run ${DEFRAGMENT}; if that frees too little, ${ways}`} (see \`quorate docs cluster/space\`)`;
}

/** @param hasAgent Whether the member is known to run under `quorate join`. */
function adviseRaise(hasAgent = false): string {
  const raise = "raise etcd's --quota-backend-bytes (ETCD_QUOTA_BACKEND_BYTES) on each member";
  return hasAgent ? `${raise} and run \`quorate restart\`` : raise;
}

/** Returns one finding for each kind of alarm, however many members have raised it. */
export function checkAlarms({ alarms, members, hasAgents }: ClusterFacts): readonly Finding[] {
  return [...Map.groupBy(alarms, ({ type }) => type)].map(([type, raised]) => {
    // The member may have been removed since, and a CORRUPT alarm need not name one.
    const names = [...new Set(raised.map(({ member }) => member))].map(
      (id) => members.find((each) => each.id === id)?.name ?? (id === "" ? "a member" : `member ${id}`),
    );
    const alarm = describeMachines(names, `has raised the ${type} alarm, which blocks writes`);
    return type === "NOSPACE"
      ? createFinding(
          "alarm_nospace",
          `the database is full: ${alarm}`,
          adviseFull(members, hasAgents),
          names,
        )
      : createFinding("alarm_corrupt", alarm, `${REPAIR_CORRUPTION}; then replace that member`, names);
  });
}

function adviseFull(members: readonly MemberFacts[], hasAgents: boolean): string {
  const serving = members.filter(({ serves }) => serves);
  if (serving.length === 0) return "once the cluster has a quorum, check again";
  const { database } = serving.find(({ claim }) => claim === "leader") ?? serving[0] ?? {};
  if (database?.revision === undefined)
    return hasAgents
      ? "run `quorate status`, which says how to make room"
      : "make room as described in `quorate docs cluster/space`";
  const { revision, compactRevision = 0, managesSpace } = database;
  const straggler = members.find((member) => !hasQuotaRoom(member.database));
  // If the leader has room for the same keys, then neither a compaction nor a deletion is needed.
  if (hasQuotaRoom(database) && straggler !== undefined) return adviseStraggler(straggler, database);
  const finish = managesSpace
    ? "the agents then disarm the alarm"
    : `then run ${DEFRAGMENT} and \`quorate ctl alarm disarm\``;
  if (compactRevision >= revision)
    return `no history is left to compact, so delete keys that you do not need and check again, or ${adviseRaise(managesSpace)}; ${finish}`;
  const ways = `${adviseRaise(managesSpace)}, or discard the history of all keys with \`quorate ctl compaction ${quoteForShell(revision)}\`; ${finish}`;
  return managesSpace
    ? `the agents free the history that is older than etcd's --auto-compaction-retention; if that is too little or takes too long, ${ways}`
    : ways;
}

function adviseStraggler({ id, name, isLearner, database }: MemberFacts, leader: DatabaseFacts): string {
  const finish = leader.managesSpace ? "" : ", and then run `quorate ctl alarm disarm`";
  const subject = `the leader has room, but ${name} is still full`;
  if (!hasQuotaRoom({ ...database, dbBytes: leader.dbBytes }))
    return `${subject}, so raise its --quota-backend-bytes to that of the others${finish}`;
  if (database?.lacksRoomForCopy)
    return `${subject}, so free some space on its disk for a defragmentation${finish}`;
  const promotion = isLearner ? `\`quorate ctl member promote ${quoteForShell(id)}\` and ` : "";
  return `${subject}; if this lasts, run ${promotion}${DEFRAGMENT}${finish}`;
}
