/**
 * Assesses a cluster's health from the status of its machines. `quorate status` prints the result, and doctor adds to
 * it. Pure.
 */
import type { MachineSurvey } from "./machine-survey.ts";
import { assessRotation, type Rotation } from "./status/assess-rotation.ts";
import { checkBackups } from "./status/check-backups.ts";
import { checkClusterStatus } from "./status/check-cluster-status.ts";
import { checkMachineStatus } from "./status/check-machine-status.ts";
import { buildClusterStatusView, type TokenHints } from "./status/cluster-status-view.ts";
import type { StatusFinding } from "./status/status-finding.ts";
import { listRows, type StatusRow } from "./status/status-row.ts";

/** Its texts quote other machines, so escape them before they reach a terminal. */
export interface ClusterVerdict {
  /** `degraded` if any finding is an error, and `unreachable` if no machine has answered, so that nothing is known. */
  readonly state: "healthy" | "degraded" | "unreachable";
  /** Undefined until the cluster has formed. */
  readonly clusterId: string | undefined;
  /** The wanted number of voters. */
  readonly size: number | undefined;
  readonly rows: readonly StatusRow[];
  /** Errors come before warnings, and the cluster's come before a single machine's. */
  readonly findings: readonly StatusFinding[];
  /** Set while the secret is being replaced. */
  readonly rotation?: Rotation | undefined;
}

/**
 * Collects the rows and the findings of `quorate status`.
 * @param hints Empty if the discovery service was not asked.
 */
export function assessCluster(survey: MachineSurvey, hints: TokenHints): ClusterVerdict {
  const view = buildClusterStatusView(survey, hints);
  const { rotation, findings: mistakes } = assessRotation(view, hints.secrets ?? []);
  const found = [
    // These come first, because a missing secret explains most other findings.
    ...mistakes,
    ...checkClusterStatus(view, hints),
    ...survey.machines.flatMap((machine) => checkMachineStatus(machine, view)),
    ...checkBackups(view, hints),
  ];
  const errors = found.filter(({ severity }) => severity === "error");
  const warnings = found.filter(({ severity }) => severity === "warning");
  const health = errors.length === 0 ? "healthy" : "degraded";
  return {
    state: survey.machines.length === 0 ? "unreachable" : health,
    clusterId: view.clusterId,
    size: view.size,
    rows: listRows(view),
    findings: [...errors, ...warnings],
    rotation,
  };
}
