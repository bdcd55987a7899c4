/** Turns the facts about a cluster into its state, its members' health and the findings. Pure. */
import { checkAvailability, type JudgedMember, mayHaveQuorum } from "./check-availability.ts";
import { checkCertificate, checkClocks, checkCrashes, checkVersions, isInvalid } from "./check-machines.ts";
import { checkAlarms, checkQuota } from "./check-space.ts";
import type { ClusterFacts } from "./facts.ts";
import { type Finding, findCauses } from "./finding.ts";
import { judgeMember } from "./member-health.ts";

/**
 * - `forming`: it has never served yet.
 * - `healthy`: no finding is an error.
 * - `degraded`: a finding is an error, but a voter serves, or may be serving.
 * - `down`: no voter serves.
 * - `split`: its machines serve two different clusters.
 */
export type ClusterState = "forming" | "healthy" | "degraded" | "down" | "split";

export interface Verdict {
  readonly state: ClusterState;
  /** In the order of the facts. */
  readonly members: readonly JudgedMember[];
  /** Errors come before warnings, and the first one explains the state. */
  readonly findings: readonly Finding[];
}

/** The codes that explain why members are missing, so that a lost quorum or a vacancy needs no other explanation. */
const INTERRUPTIONS: ReadonlySet<Finding["code"]> = new Set([
  "no_answer",
  "split",
  "recovering",
  "frozen",
  "secret_missing",
]);

export function judgeCluster(facts: ClusterFacts): Verdict {
  const { newcomers = [], findings: given = [] } = facts;
  const members = judgeMembers(facts);
  // An invalid certificate of a member that does not serve is reported as the cause of that.
  const unexplained = members.filter(
    ({ health, certificate }) => health === "healthy" || !isInvalid(certificate),
  );
  const interruptions = given.filter(({ code }) => INTERRUPTIONS.has(code));
  const found = [
    ...interruptions,
    ...checkAvailability(facts, members, interruptions.length > 0),
    ...findCauses(members, checkCrashes),
    ...checkAlarms(facts),
    ...findCauses([...unexplained, ...newcomers], checkCertificate),
    ...given.filter((finding) => !interruptions.includes(finding)),
    ...checkVersions(members),
    ...checkQuota(facts),
    ...checkClocks([...members, ...newcomers]),
  ];
  const errors = found.filter(({ severity }) => severity === "error");
  const warnings = found.filter(({ severity }) => severity === "warning");
  return { state: chooseState(facts, members, errors), members, findings: [...errors, ...warnings] };
}

function judgeMembers({ members, alarms }: ClusterFacts): readonly JudgedMember[] {
  const hasQuorum = members.some(({ serves, isLearner }) => serves && !isLearner);
  return members.map((member) => {
    const isCorrupt = alarms.some(({ type, member: id }) => type === "CORRUPT" && id === member.id);
    const health = member.isHidden ? "unknown" : judgeMember({ ...member, isCorrupt }, hasQuorum);
    return { ...member, isCorrupt, health };
  });
}

function chooseState(
  { isForming }: ClusterFacts,
  members: readonly JudgedMember[],
  errors: readonly Finding[],
): ClusterState {
  if (errors.some(({ code }) => code === "split")) return "split";
  if (isForming) return "forming";
  if (!mayHaveQuorum(members)) return "down";
  return errors.length === 0 ? "healthy" : "degraded";
}
