/** Finds the cluster whose secret is to be replaced, and what its new token inherits. */
import { readHints } from "#agent/api/find-machines.ts";
import { assessCluster } from "#agent/rules/health/assess-cluster.ts";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import { decideTakeover } from "#agent/rules/lineage.ts";
import type { ClusterMembers } from "#agent/rules/machine-status.ts";
import type { Predecessor } from "#agent/token/adopt-cluster.ts";
import { formatSettings } from "#agent/token/report-cluster.ts";
import { printNote } from "#cli/support/command.ts";
import { openAgents } from "#cli/support/open-agents.ts";
import { surveyAgents } from "#cli/support/survey-agents.ts";
import type { SignedToken } from "#client/signed/signed-token.ts";
import { RefusedError, toProblem } from "#lib/errors.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import type { AdoptValues } from "./adopt-flags.ts";
import { readEndpoints } from "./read-endpoints.ts";

interface Inspection {
  readonly cluster: ClusterMembers;
  /** Undefined if `--endpoints` names a cluster that the token is not known to follow. */
  readonly known: Predecessor["known"] | undefined;
}

const ONE_AT_A_TIME = "finish that replacement or go back first: see `quorate docs cluster/replace-secret`";

/**
 * Reads the cluster from `--endpoints` or from the agents, and the settings from the old token's report.
 * @throws RefusedError rotation_incomplete, cluster_unavailable, or the errors of `readEndpoints` and `openAgents`.
 */
export async function inspectPredecessor(
  joinUrl: string,
  token: SignedToken,
  values: AdoptValues,
): Promise<Inspection> {
  if (token.key.previous !== undefined)
    throw new RefusedError(
      "rotation_incomplete",
      "two join URLs are set, so the secret is already being replaced",
      {
        advice: `if that is over, unset QUORATE_PREVIOUS_JOIN_URL; otherwise ${ONE_AT_A_TIME}`,
      },
    );
  const { report, error } = await readHints(token);
  if (error !== undefined)
    printNote(
      `warning: the new token cannot inherit settings such as --label and --domain: ${toProblem(error).problem}`,
    );
  if (values.endpoints.length > 0 && values.machine.length === 0) {
    const cluster = await readEndpoints(values, token.key);
    return { cluster, known: report?.clusterId === cluster.clusterId ? report : undefined };
  }
  const { cluster, known } = await queryAgents({ ...values, joinUrl });
  if (values.machine.length === 0) return { cluster, known: { ...report, ...known } };
  // With --machine, inherit nothing from the report. An operator uses that flag after a leak, when an intruder may have
  // written the report.
  const settings = formatSettings(report ?? {}).join(" ");
  if (settings !== "")
    printNote(
      toPrintable(
        `warning: with --machine, the new token does not inherit ${settings}; give the flags that are right`,
      ),
    );
  return { cluster, known };
}

async function queryAgents(values: AdoptValues): Promise<Inspection> {
  const { signal } = new AbortController();
  const { survey, hints } = await surveyAgents(await openAgents(values, signal), signal);
  const { serving, size } = toClusterStatus(survey, hints);
  const { findings, rotation } = assessCluster(survey, hints);
  const cluster = serving?.member?.cluster;
  if (cluster === undefined || findings.some(({ code }) => code === "split")) {
    const { problem = "no member lists the others", advice = "run `quorate status`" } = findings[0] ?? {};
    throw new RefusedError("cluster_unavailable", toPrintable(`cannot replace the secret: ${problem}`), {
      advice: toPrintable(advice),
    });
  }
  if (rotation !== undefined)
    throw new RefusedError(
      "rotation_incomplete",
      "the machines show that the secret is already being replaced",
      { advice: ONE_AT_A_TIME },
    );
  const { data, lineage } = serving ?? {};
  const replaces = decideTakeover(cluster.clusterId, lineage, undefined)?.replaces;
  return { cluster, known: { size, generation: data?.generation, replaces } };
}
