/** Reports how far a machine has come in replacing a member or filling a vacancy. */

import { formatMemberLabel, sharesUrl } from "#agent/rules/membership/decide-join.ts";
import { JOIN_RECORD_KEY, type JoinRecord } from "#agent/rules/membership/join-record.ts";
import type { Member } from "#wire/proto/gen/rpc.ts";
import { withHexId } from "#wire/proto/member-id.ts";
import type { HealthFacts } from "../collect/health.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";

const STEPS = {
  remove: "1 of 4: removing the dead member",
  add: "2 of 4: adding itself to the cluster",
  start: "3 of 4: starting as a new member",
  promote: "4 of 4: catching up as a learner, before its promotion",
};

export function* assessJoinProgress(facts: Pick<HealthFacts, "members" | "joinRecord">): Generator<Finding> {
  const { members, joinRecord: record } = facts;
  if (record === "unreadable")
    yield* members.filter(({ isLearner }) => isLearner).map(describeUnknownLearner);
  if (typeof record !== "object") return;
  const step = getStep(record, findJoiningMember(facts));
  if (step === undefined) return;
  const what = `the joining machine ${record.name} is at step ${STEPS[step]}`;
  const fix = `wait, or read the log of ${record.name}; if that machine is gone, boot another with the same command`;
  // An early step is only a warning, because its record stays behind if the machine turns out not to be needed.
  yield step === "remove" || step === "add"
    ? warning(
        "join_unfinished",
        what,
        `${fix}; if no member is missing, run \`etcdctl del ${JOIN_RECORD_KEY}\``,
      )
    : error("join_unfinished", what, fix);
}

/**
 * Returns the member that a joining machine has added. During the `remove` step there is none, even though the dead
 * member may have the same URL.
 */
export function findJoiningMember({
  members,
  joinRecord: record,
}: Pick<HealthFacts, "members" | "joinRecord">): Member | undefined {
  if (typeof record !== "object" || record.step === "remove") return undefined;
  return members.find((member) => sharesUrl(member, record));
}

/**
 * Returns the current step. It looks at the member too, because the record is written before each change and the member
 * list may be ahead of it.
 */
function getStep({ step }: JoinRecord, member: Member | undefined): keyof typeof STEPS | undefined {
  if (member === undefined) return step === "remove" || step === "add" ? step : undefined;
  if (member.name === "") return "start";
  return member.isLearner ? "promote" : undefined;
}

function describeUnknownLearner(member: Member): Finding {
  return unchecked(
    "join_unknown",
    `${formatMemberLabel(withHexId(member))} is a learner; if \`quorate join\` added it, it is at step ${STEPS[member.name === "" ? "start" : "promote"]}`,
    `run \`etcdctl --user root get ${JOIN_RECORD_KEY}\`, which doctor could not read; if the key is missing, promote the learner yourself`,
  );
}
