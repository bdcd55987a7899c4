/** What an operator can do about a database that the agents cannot shrink any further. Pure. */
import type { MachineStatus } from "../machine-status.ts";

const RAISE = "raise --quota-backend-bytes on each member";
const DEFRAGMENT = "`quorate ctl defrag --cluster`";

export function adviseNearQuota({ managesSpace }: Pick<MachineStatus, "managesSpace">): string {
  const ways = `${RAISE}, delete keys that you do not need, or keep less history with --auto-compaction-retention`;
  return `${managesSpace ? ways : `run ${DEFRAGMENT}; if that frees too little, ${ways}`} (see \`quorate docs cluster/space\`)`;
}

/** @param leader Undefined without a quorum. */
export function adviseFull(leader: MachineStatus | undefined): string {
  const { revision, compactRevision = 0 } = leader?.member ?? {};
  if (revision === undefined) return "once the cluster has a quorum, run `quorate status` again";
  const finish = leader?.managesSpace
    ? "the agents then disarm the alarm"
    : `then run ${DEFRAGMENT} and \`quorate ctl alarm disarm\``;
  if (compactRevision >= revision)
    return `no history is left to compact, so delete keys that you do not need and run \`quorate status\` again, or ${RAISE}; ${finish}`;
  const ways = `${RAISE}, or discard the history of all keys with \`quorate ctl compaction ${revision}\`; ${finish}`;
  return leader?.managesSpace
    ? `the agents free the history that is older than --auto-compaction-retention; if that is too little or takes too long, ${ways}`
    : ways;
}
