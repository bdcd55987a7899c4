/** The findings about the cluster as a whole that need the agents' own facts. Pure. */

import { toProblem } from "#lib/errors.ts";
import { createFinding, type Finding } from "#wire/health/finding.ts";
import { findWeakness } from "#wire/signed/check-protection.ts";
import { SIDES } from "#wire/signed/protection.ts";
import { isServing } from "../machine-status.ts";
import { nameSource } from "../recovery/choose-source.ts";
import { listOpenAttempts, uniqueBy } from "../recovery/known-clusters.ts";
import { type ClusterStatusView, findMembership, type TokenHints } from "./cluster-status-view.ts";
import { CERTIFICATE_ADVICE, OTHER_SECRET_ADVICE } from "./member-facts.ts";

export function checkClusterStatus(view: ClusterStatusView, hints: TokenHints): readonly Finding[] {
  const found = [
    // Report only the first of these findings, because each one explains those after it.
    checkAnswers(view, hints) ?? checkAttempts(view) ?? checkSplit(view),
    ...findWeakMembers(view),
    checkService(hints),
  ];
  return found.filter((finding) => finding !== undefined);
}

function checkAnswers({ machines, failures }: ClusterStatusView, { error }: TokenHints): Finding | undefined {
  if (machines.length > 0) return undefined;
  if (failures.size === 0 && error !== undefined)
    return createFinding(
      "no_answer",
      "no machine of this cluster is known, because its token cannot be read",
      "check the join URL and the discovery service, or give a member's address to --machine",
    );
  const answers = [...failures].map(([address, { text }]) => `${address}: ${text}`).toSorted();
  const problem =
    answers.length === 0
      ? "no machine of this cluster is known"
      : `no agent has answered (${answers.join("; ")})`;
  if ([...failures.values()].some(({ type }) => type === "certificate"))
    return createFinding("no_answer", problem, CERTIFICATE_ADVICE);
  if ([...failures.values()].some(({ isOtherToken }) => isOtherToken))
    return createFinding("no_answer", problem, OTHER_SECRET_ADVICE);
  return createFinding(
    "no_answer",
    problem,
    "start `quorate join` on the machines; if it runs, give their current addresses to --machine, or run this command on one of them",
  );
}

function checkAttempts({ machines }: ClusterStatusView): Finding | undefined {
  const attempts = listOpenAttempts(machines);
  for (const { name, driving } of machines) {
    if (driving === undefined) continue;
    const command = attempts.find(({ id }) => id === driving.id)?.command ?? "recover";
    const problem = `${name} is carrying out \`quorate ${command}\`, and is at the step "${driving.step}"`;
    return createFinding("recovering", problem, "wait for it to finish");
  }
  const [attempt] = attempts;
  if (attempt === undefined) return undefined;
  const { chosen, command, clusterId } = attempt;
  const frozen = machines
    .filter((each) => each.attempts.length > 0)
    .map(({ name }) => name)
    .join(", ");
  if (machines.some(({ lineage }) => lineage?.clusterId === clusterId))
    return createFinding(
      "recovering",
      `${chosen.name} has built the new cluster, but the news has not reached ${frozen}`,
      "wait a few seconds; if this lasts, check that the machines reach each other's agent ports",
    );
  return createFinding(
    "frozen",
    `\`quorate ${command}\` has stopped ${frozen}, and ${chosen.name} has neither finished it nor given it up`,
    `start \`quorate join\` on ${chosen.name}; if that machine is gone or has a new address, run \`quorate ${command}\` again`,
  );
}

function checkSplit({ machines, clusterId }: ClusterStatusView): Finding | undefined {
  const serving = machines.filter(({ member, data }) => isServing(member) && data !== undefined);
  if (serving.every(({ data }) => data?.clusterId === clusterId)) return undefined;
  const own = machines.filter(({ data }) => data?.state === "intact" && data.clusterId === clusterId);
  const sides = uniqueBy([...own, ...serving], ({ data }) => String(data?.clusterId));
  const places = sides.map(({ name, data }) => `${name} is in cluster ${data?.clusterId}`);
  const commands = sides.map(
    (machine) => `\`quorate recover --from ${nameSource({ machine, data: machine.data }, machines)}\``,
  );
  return createFinding(
    "split",
    `the cluster has split: ${places.join(", and ")}`,
    `stop the applications, and choose the side whose data to keep with ${commands.join(" or ")}`,
  );
}

/**
 * Finds the members that have less protection than the others. A member with intact data starts with any settings, so
 * only this finding reveals that it has weakened the cluster's security.
 */
function findWeakMembers(view: ClusterStatusView): readonly Finding[] {
  const members = view.machines.filter((machine) => findMembership(machine, view) !== undefined);
  return members.flatMap(({ name, protection }) =>
    SIDES.flatMap((side) => {
      const weakness = protection && findWeakness(name, protection, members, side);
      if (weakness === undefined) return [];
      const code = protection?.allowsLess ? "less_protection_allowed" : "less_protection";
      const advice = `on ${name}, ${weakness.advice}; then restart it`;
      return createFinding(code, weakness.problem, advice, [name]);
    }),
  );
}

function checkService({ error }: TokenHints): Finding | undefined {
  if (error === undefined) return undefined;
  const {
    problem,
    advice = "check the service; the members run without it, but new machines need it to join",
  } = toProblem(error);
  return createFinding("service_down", `cannot read the token at the discovery service: ${problem}`, advice);
}
