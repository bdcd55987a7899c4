/** Builds the members of a cluster whose quota is 1,000 MB. */
import type { MachineStatus, MemberStatus } from "#agent/rules/machine-status.ts";
import type { OtherMember } from "#agent/rules/space.ts";
import { makeMachine, makeMember } from "./builders.ts";

export function makeSized(fileMb: number, inUseMb = fileMb, more: Partial<MemberStatus> = {}): MemberStatus {
  return { role: "follower", dbBytes: fileMb * 1e6, dbInUseBytes: inUseMb * 1e6, quotaBytes: 1e9, ...more };
}

export function makeOther(n: number, member = makeSized(1), more: Partial<MachineStatus> = {}): OtherMember {
  return {
    member: { ...makeMember(n), id: String(n) },
    isRunning: true,
    status: makeMachine(n, { member, managesSpace: true, freeBytes: 1e10, ...more }),
  };
}

export function asLearner(other: OtherMember): OtherMember {
  return { ...other, member: { ...other.member, isLearner: true } };
}

export const WITHOUT_AGENT: OtherMember = { ...makeOther(3), status: undefined };
export const DOWN: OtherMember = { ...WITHOUT_AGENT, isRunning: false };
