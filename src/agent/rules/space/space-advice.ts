/** Advises the operator when the agents cannot shrink a database any further. Pure. */
import type { MachineStatus } from "../machine-status.ts";
import { checkRoomForCopy } from "./decide-defragmentation.ts";
import { hasQuotaRoom } from "./quota-share.ts";

const RAISE = "raise etcd's --quota-backend-bytes (ETCD_QUOTA_BACKEND_BYTES) on each member";
const DEFRAGMENT = "`quorate ctl defrag --cluster`";

export function adviseNearQuota({ managesSpace }: Pick<MachineStatus, "managesSpace">): string {
  const ways = `${RAISE}, delete keys that you do not need, or keep less history with etcd's --auto-compaction-retention`;
  return `${managesSpace ? ways : `run ${DEFRAGMENT}; if that frees too little, ${ways}`} (see \`quorate docs cluster/space\`)`;
}

/**
 * Returns the advice for a NOSPACE alarm.
 * @param leader Undefined without a quorum.
 * @param machines The status of the members' machines.
 */
export function adviseFull(leader: MachineStatus | undefined, machines: readonly MachineStatus[]): string {
  const { revision, compactRevision = 0 } = leader?.member ?? {};
  if (revision === undefined) return "once the cluster has a quorum, run `quorate status` again";
  const straggler = machines.find(({ member }) => member !== undefined && !hasQuotaRoom(member));
  // If the leader has room for the same keys, then neither a compaction nor a deletion is needed.
  if (leader?.member !== undefined && hasQuotaRoom(leader.member) && straggler !== undefined)
    return adviseStraggler(straggler, leader);
  const finish = leader?.managesSpace
    ? "the agents then disarm the alarm"
    : `then run ${DEFRAGMENT} and \`quorate ctl alarm disarm\``;
  if (compactRevision >= revision)
    return `no history is left to compact, so delete keys that you do not need and run \`quorate status\` again, or ${RAISE}; ${finish}`;
  const ways = `${RAISE}, or discard the history of all keys with \`quorate ctl compaction ${revision}\`; ${finish}`;
  return leader?.managesSpace
    ? `the agents free the history that is older than etcd's --auto-compaction-retention; if that is too little or takes too long, ${ways}`
    : ways;
}

function adviseStraggler(machine: MachineStatus, leader: MachineStatus): string {
  const { name, member, data } = machine;
  const finish = leader.managesSpace ? "" : ", and then run `quorate ctl alarm disarm`";
  const subject = `the leader has room, but ${name} is still full`;
  if (member !== undefined && !hasQuotaRoom({ ...member, dbBytes: leader.member?.dbBytes }))
    return `${subject}, so raise its --quota-backend-bytes to that of the others${finish}`;
  if (checkRoomForCopy(machine) !== undefined)
    return `${subject}, so free some space on its disk for a defragmentation${finish}`;
  const isLearner = member?.cluster?.members.some((each) => each.id === data?.memberId && each.isLearner);
  const promotion = isLearner ? `\`quorate ctl member promote ${data?.memberId}\` and ` : "";
  return `${subject}; if this lasts, run ${promotion}${DEFRAGMENT}${finish}`;
}
