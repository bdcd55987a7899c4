/**
 * Corrects what a report says about a founder that its complete token has rejected. The token keeps the rejection for a
 * week, and only the cluster knows what has become of the founder. Pure.
 */
import type { Finding, ReportSection } from "../finding.ts";

/** A founder that was down when its token completed cannot start with its discovery flags. */
export const START_LATE_FOUNDER =
  "start it with the flags that the token's section gives, or else that `quorate doctor -- etcd …` prints on its machine";

/** @param sections Doctor's sections about one cluster. */
export function reconcileLateFounders(sections: readonly ReportSection[]): readonly ReportSection[] {
  const members = sections.find((section) => section.members !== undefined)?.members;
  if (members === undefined) return sections;
  const founders = sections.flatMap(({ registered = [] }) => registered);
  const correct = (finding: Finding): readonly Finding[] => {
    const { what } = finding;
    const founder = founders.find(({ name }) => what.startsWith(`the service rejected ${name} from `));
    if (founder === undefined || !what.includes("has already joined")) return [finding];
    const member = members.find(({ name }) => name === founder.name);
    if (member === undefined || member.answers) return [];
    return [member.hasStarted ? finding : { ...finding, fix: START_LATE_FOUNDER }];
  };
  return sections.map((section) => ({ ...section, findings: section.findings.flatMap(correct) }));
}
