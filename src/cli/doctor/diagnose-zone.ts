/** Examines the delegation of one zone. The service's console shows the same findings. */
import type { ServedZone } from "#discovery-api/messages/about.ts";
import { assessDelegation } from "./assess/delegation.ts";
import { queryDelegation } from "./collect/delegation.ts";
import type { ReportSection } from "./finding.ts";

export async function diagnoseZone(
  zone: ServedZone,
  isPublic: boolean,
  timeoutMs: number,
): Promise<ReportSection> {
  return assessDelegation(await queryDelegation(zone, timeoutMs), isPublic);
}
