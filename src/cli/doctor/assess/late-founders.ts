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
  const findRejected = ({ what }: Finding) =>
    founders.find(
      ({ name }) =>
        what.startsWith(`the service rejected ${name} from `) && what.includes("has already joined"),
    );
  // A founder that has come back with the same peer URL has not mistyped it.
  const returned = sections.flatMap(({ findings }) => findings).flatMap((it) => findRejected(it) ?? []);
  const correct = (finding: Finding): readonly Finding[] => {
    if (
      finding.code === "member_unstarted" &&
      returned.some(({ name }) => finding.what.startsWith(`${name} `))
    )
      return [{ ...finding, fix: START_LATE_FOUNDER }];
    const founder = findRejected(finding);
    if (founder === undefined) return [finding];
    const member = members.find(({ name }) => name === founder.name);
    if (member === undefined || member.answers) return [];
    return [member.hasStarted ? finding : { ...finding, fix: START_LATE_FOUNDER }];
  };
  return sections.map((section) => ({ ...section, findings: section.findings.flatMap(correct) }));
}
