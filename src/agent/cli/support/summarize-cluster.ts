/** Turns doctor's report on one token into the table and verdict of `quorate status`. */

import { type ClusterVerdict, getRole, type StatusRow } from "#agent/rules/health/assess-cluster.ts";
import type { ReportSection } from "#cli/doctor/finding.ts";

/** A proxy has no health, because the token lacks its client URL. The address is the peer URL in the token. */
export type MachineRow = Partial<Omit<StatusRow, "role">> & { readonly role: StatusRow["role"] | "proxy" };

/** Lists the running cluster's members, or else the token's, and then the proxies. */
export function listMachines(sections: readonly ReportSection[]): readonly MachineRow[] {
  const registered = sections
    .flatMap((section) => section.registered ?? [])
    .map(({ name, urls, role }) => ({ name, address: urls.join(), role }));
  const running = sections
    .flatMap(({ verdict }) => verdict?.members ?? [])
    .map((member) => ({
      name: member.name,
      address: registered.find(({ name }) => name === member.name)?.address,
      role: getRole(member),
      health: member.health,
      version: member.version,
      dbBytes: member.database?.dbBytes,
    }));
  const members = running.length > 0 ? running : registered.filter(({ role }) => role === "voter");
  // A proxy may have been added as a member since it registered.
  const proxies = registered.filter(
    ({ role, address }) => role === "proxy" && members.every((member) => member.address !== address),
  );
  return [members, proxies].flatMap<MachineRow>((rows) =>
    rows.toSorted((a, b) => a.name.localeCompare(b.name)),
  );
}

export function chooseClusterState(sections: readonly ReportSection[]): ClusterVerdict["state"] {
  const codes = new Set(sections.flatMap(({ findings }) => findings.map(({ code }) => code)));
  if (codes.has("token_incomplete")) return "forming";
  if (codes.has("clusters_differ")) return "split";
  const state = sections.find(({ verdict }) => verdict !== undefined)?.verdict?.state ?? "unreachable";
  const hasPeerError = sections.some(
    ({ name, findings }) => name === "peers" && findings.some(({ severity }) => severity === "error"),
  );
  // The verdict comes from the client URLs, where a member that its peers cannot connect to may still look well.
  return state === "healthy" && hasPeerError ? "degraded" : state;
}
