/** Plausible bugs in leaving and shrinking. The replacement simulator must find every one of them. */
import type { Mutant } from "../mutants.ts";

export const LEAVE_MUTANTS: readonly Mutant[] = [
  {
    name: "join: a member leaves although the others have no quorum",
    file: "tools/leave/decide-leave.ts",
    text: " || healthy.length <= others.length / 2",
    replacement: "",
    seedsMax: 2000,
  },
  {
    name: "join: half of the remaining voters are a quorum",
    file: "tools/leave/decide-leave.ts",
    text: "healthy.length <= others.length / 2",
    replacement: "healthy.length < others.length / 2",
    seedsMax: 2000,
  },
  {
    name: "join: the leader is removed without a successor",
    file: "tools/leave/decide-leave.ts",
    text: "member.id === seen.leaderId && !isUrgent",
    replacement: "false",
    seedsMax: 2000,
  },
  {
    name: "join: a member leaves while another joins",
    file: "tools/leave/decide-leave.ts",
    text: "learner !== undefined && !isUrgent",
    replacement: "false",
    seedsMax: 2000,
  },
  {
    name: "join: a shrink removes one member too many",
    file: "tools/leave/decide-leave.ts",
    text: "voters.length <= size",
    replacement: "voters.length < size",
    seedsMax: 2000,
  },
  {
    name: "join: a shrink overlooks a joining machine",
    file: "tools/leave/decide-leave.ts",
    text: "voters.length >= size && learner !== undefined",
    replacement: "false",
    seedsMax: 2000,
  },
  {
    name: "join: a shrink keeps the size in the record",
    file: "tools/leave/departure.ts",
    text: "{ ...seen.record, voters: 0 }",
    replacement: "seen.record",
    seedsMax: 2000,
  },
  {
    name: "join: a shrink ends without the lock",
    file: "tools/leave/departure.ts",
    text: 'decision.type === "done" && "id" in goal',
    replacement: 'decision.type === "done"',
    seedsMax: 2000,
  },
  {
    name: "join: a roster is used after a pause",
    file: "tools/leave/departure.ts",
    text: "validMs(startMs, this.#clock)",
    replacement: "1",
    seedsMax: 2000,
  },
  {
    name: "join: the departure is not recorded",
    file: "tools/leave/departure.ts",
    text: "await this.#cluster.markLeft(decision.member.id)",
    replacement: "void 0",
    seedsMax: 2000,
  },
  {
    name: "join: a waiting machine fills the vacancy of a shrink",
    file: "node/replace/replacement.ts",
    text: "size: await readSize()",
    replacement: "size: self.size",
    seedsMax: 2000,
  },
];
