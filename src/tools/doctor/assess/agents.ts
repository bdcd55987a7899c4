/** Adds the agents' view of a cluster to what doctor has seen from outside. */
import type { MachineHints } from "#agent/recovery/find-machines.ts";
import { assessCluster } from "#agent/rules/assess-cluster.ts";
import type { MachineSurvey } from "#agent/rules/machine-survey.ts";
import type { StatusCode } from "#agent/rules/status/status-finding.ts";
import type { Problem } from "#lib/errors.ts";
import { type Finding, type ReportSection, unchecked } from "../finding.ts";
import type { FindingCode } from "../finding-code.ts";

export type AgentFacts =
  | { readonly type: "asked"; readonly survey: MachineSurvey; readonly hints: MachineHints }
  | { readonly type: "noAccess"; readonly failure: Problem };

const USE_CERTIFICATE =
  "renew any peer certificate that has expired; if the members have their own peer CA, pass --peer-cacert, --peer-cert and --peer-key, or run doctor as root on a member";
const REACH_AGENTS =
  "start the members with `quorate join`; if it runs, open its --agent-port to this machine, or run doctor on a member";

/**
 * Findings that are only inferred from an old report or from closed ports. They are dropped if an agent responds,
 * because the agent has better information.
 */
const GUESSES: readonly FindingCode[] = ["majority_gone", "cannot_heal"];

/** For each finding of the agents, doctor's own findings that say the same in more detail. */
const EQUIVALENTS: Partial<Record<StatusCode, readonly FindingCode[]>> = {
  "not-formed": ["token_incomplete", "founding_ended"],
  alarm: ["alarm_nospace", "alarm_corrupt"],
  "near-quota": ["quota_near"],
  vacancy: ["token_vacancy"],
  silent: ["peer_refused", "peer_silent"],
  "no-leader": ["member_cut_off"],
};

/**
 * Appends the agents' section. A problem that both doctor and the agents have found is reported once.
 * @param sections Doctor's other sections about the same cluster.
 */
export function addAgentSection(
  sections: readonly ReportSection[],
  facts: AgentFacts,
): readonly ReportSection[] {
  if (facts.type === "noAccess") return [...sections, describeUncheckedAgents(facts.failure)];
  const { survey, hints } = facts;
  if (survey.machines.length === 0) {
    // A new token has no agents yet, and neither has a cluster that was just adopted.
    const hasAgents = hints.contacts.some(({ agentPort }) => agentPort !== undefined);
    return hasAgents ? [...sections, describeUncheckedAgents(explainSilence(survey))] : sections;
  }
  const known = new Set(sections.flatMap((section) => section.findings).map(({ code }) => code));
  const findings = assessCluster(survey, hints)
    .findings.filter(({ code }) => !EQUIVALENTS[code]?.some((own) => known.has(own)))
    .map(({ code, severity, problem, advice }): Finding => ({ code, severity, what: problem, fix: advice }));
  const replaced = new Set([...GUESSES, ...findings.map(({ code }) => code)]);
  const others = sections.map((section) => ({
    ...section,
    findings: section.findings.filter(({ code }) => !replaced.has(code)),
  }));
  const seen = `${survey.machines.map(({ name }) => name).join(", ")} answered`;
  return [...others, { name: "agents", seen, findings }];
}

/**
 * Explains why no agent responded. That proves nothing about the cluster, because a firewall may admit only the
 * cluster's own machines.
 */
function explainSilence({ failures }: MachineSurvey): Problem {
  const answers = [...failures].map(([address, { text }]) => `${address}: ${text}`);
  const isRejected = [...failures.values()].some(({ type }) => type === "certificate");
  return { problem: answers.toSorted().join("; "), advice: isRejected ? USE_CERTIFICATE : REACH_AGENTS };
}

function describeUncheckedAgents({ problem, advice = USE_CERTIFICATE }: Problem): ReportSection {
  const what = `doctor cannot ask the agents, so it may miss a split or an unfinished recovery: ${problem}`;
  return { name: "agents", seen: "not checked", findings: [unchecked("agents_unknown", what, advice)] };
}
