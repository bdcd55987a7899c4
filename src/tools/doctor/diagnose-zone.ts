/** Examines the delegation of one zone. The service's console shows the same findings. */
import type { ServedZone } from "#wire/discovery/about.ts";
import { askDelegation } from "./ask/delegation.ts";
import type { ReportSection } from "./finding.ts";
import { judgeDelegation } from "./judge/delegation.ts";

export async function diagnoseZone(
  zone: ServedZone,
  isPublic: boolean,
  timeoutMs: number,
): Promise<ReportSection> {
  return judgeDelegation(await askDelegation(zone, timeoutMs), isPublic);
}
