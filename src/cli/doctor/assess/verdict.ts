/**
 * Gives a report one verdict on the cluster, from the best source that has answered: the agents, the members' client
 * URLs, or else the token.
 */
import type { MachineHints } from "#agent/api/find-machines.ts";
import { assessCluster } from "#agent/rules/health/assess-cluster.ts";
import type { MachineSurvey } from "#agent/rules/machine-survey.ts";
import type { Finding } from "#discovery-api/health/finding.ts";
import type { ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import type { Problem } from "#lib/errors.ts";
import { type ReportSection, toDoctorFinding, unchecked } from "../finding.ts";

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
 * Adds the agents' section, and what the token knows beyond the better sources.
 * @param sections Doctor's other sections about the same cluster.
 */
export function addVerdict(
  sections: readonly ReportSection[],
  reported: ReportedVerdict | undefined,
  agents?: ReportSection,
): readonly ReportSection[] {
  const all = agents === undefined ? sections : [...sections, omitRepeated(agents, sections)];
  const news = reported === undefined ? [] : selectReported(reported, all).map(toDoctorFinding);
  return all.map((section) =>
    section.name === "token" ? { ...section, findings: [...section.findings, ...news] } : section,
  );
}

function selectReported(reported: ReportedVerdict, sections: readonly ReportSection[]): readonly Finding[] {
  const { state, checkedAt, findings, relayed } = reported;
  const source = sections.findLast(({ isJudged }) => isJudged)?.name;
  if (state === "silent" && checkedAt !== undefined) return findings.slice(0, 1);
  // The members of a cluster that was just adopted do not report yet, so only their number is known.
  if (state === "silent")
    return source === undefined ? findings.filter(({ code }) => code === "vacancy") : [];
  if (source === "agents") return [];
  return source === undefined && checkedAt !== undefined ? findings : relayed;
}

/** The peer URLs reveal clocks, versions, names and expiry dates too, and their section comes first. */
export function omitRepeated(section: ReportSection, earlier: readonly ReportSection[]): ReportSection {
  const known = earlier.filter(({ name }) => name === "peers").flatMap(({ findings }) => findings);
  const isRepeated = (code: string): boolean =>
    /^(?:clock_skew|version_skew|peer_names_gone|certificate_expire.*)$/.test(code) &&
    known.some((each) => each.code === code);
  return { ...section, findings: section.findings.filter(({ code }) => !isRepeated(code)) };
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
