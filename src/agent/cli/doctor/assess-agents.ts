/** Turns the answers of a cluster's agents into a section of doctor's report. */
import type { MachineHints } from "#agent/api/find-machines.ts";
import { assessCluster } from "#agent/rules/health/assess-cluster.ts";
import type { MachineSurvey } from "#agent/rules/machine-survey.ts";
import { type ReportSection, toDoctorFinding, unchecked } from "#cli/doctor/finding.ts";
import type { Problem } from "#lib/errors.ts";

export type AgentFacts =
  | { readonly type: "asked"; readonly survey: MachineSurvey; readonly hints: MachineHints }
  | { readonly type: "noAccess"; readonly failure: Problem };

const USE_CERTIFICATE =
  "renew any peer certificate that has expired; if the members have their own peer CA, pass --peer-cacert, --peer-cert and --peer-key, or run doctor as root on a member";

const REACH_AGENTS =
  "start the members with `quorate join`; if it runs, open its --agent-port to this machine, or run doctor on a member";

/** Returns the agents' section. It is absent if the cluster is not known to have agents. */
export function assessAgents(facts: AgentFacts): ReportSection | undefined {
  if (facts.type === "noAccess") return describeUncheckedAgents(facts.failure);
  const { survey, hints } = facts;
  if (survey.machines.length === 0) {
    // A new token has no agents yet, and neither has a cluster that was just adopted.
    const hasAgents = hints.contacts.some(({ agentPort }) => agentPort !== undefined);
    return hasAgents ? describeUncheckedAgents(explainSilence(survey)) : undefined;
  }
  const { state, findings } = assessCluster(survey, hints);
  const seen = `${survey.machines.map(({ name }) => name).join(", ")} answered; the cluster is ${state}`;
  // The token's section says more about a founding, such as when its window ends.
  const news = findings.filter(({ code }) => code !== "not_formed" || hints.size === undefined);
  return { name: "agents", seen, findings: news.map(toDoctorFinding), isJudged: true };
}

/**
 * Explains why no agent responded. That proves nothing about the cluster, because a firewall may admit only the
 * cluster's own machines.
 */
function explainSilence({ failures }: MachineSurvey): Problem {
  const answers = [...failures].map(([address, { text }]) => `${address}: ${text}`);
  const isRejected = failures.values().some(({ type }) => type === "certificate");
  return { problem: answers.toSorted().join("; "), advice: isRejected ? USE_CERTIFICATE : REACH_AGENTS };
}

function describeUncheckedAgents({ problem, advice = USE_CERTIFICATE }: Problem): ReportSection {
  const what = `doctor cannot ask the agents, so it may miss a split or an unfinished recovery: ${problem}`;
  return { name: "agents", seen: "not checked", findings: [unchecked("agents_unknown", what, advice)] };
}
