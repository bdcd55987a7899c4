/**
 * Gives a report one verdict on the cluster, from the best source that has answered: the agents, the members' client
 * URLs, or else the token.
 */
import type { Finding } from "#discovery-api/health/finding.ts";
import type { ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import { type ReportSection, toDoctorFinding } from "../finding.ts";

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
