/** The first and the last step of replacing a secret: finding what the new token inherits, and `quorate adopt --finish`. */
import { readHints } from "#agent/api/find-machines.ts";
import { PieceStore } from "#agent/backup/pieces/piece-store.ts";
import { openAgents } from "#agent/cli/support/open-agents.ts";
import { surveyAgents } from "#agent/cli/support/survey-agents.ts";
import { assessCluster, type ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import { decideTakeover } from "#agent/rules/lineage.ts";
import { BOTH_JOIN_URLS, type ClusterMembers } from "#agent/rules/machine-status.ts";
import { deletePredecessor, type Predecessor } from "#agent/token/adopt-cluster.ts";
import { formatSettings } from "#agent/token/report-cluster.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { openStore } from "#backup/backup-store.ts";
import { printLine, printNote } from "#cli/support/command.ts";
import type { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { RefusedError, toProblem, UsageError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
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

/**
 * Deletes the old token, and on request its backups, and says what remains. It is safe to repeat.
 * @throws RefusedError rotation_incomplete, backup_missing; the errors of `SignedToken` and `BackupStore`.
 */
export async function finishRotation(values: AdoptValues): Promise<void> {
  const { signal } = new AbortController();
  const agents = await openAgents(values, signal);
  const { token, previousToken } = agents;
  if (previousToken === undefined) throw new UsageError(`--finish needs ${BOTH_JOIN_URLS}`);
  const { survey, hints } = await surveyAgents(agents, signal);
  checkDone(assessCluster(survey, hints));

  const location = values.deleteBackups;
  if (location !== "") {
    const access = { location, keys: deriveBackupKeys(token.key) };
    const count = await (await openStore(access)).deletePrevious();
    await (await PieceStore.open(access)).deletePrevious();
    printLine(`Deleted ${plural(count, "old backup")} in ${location}.`);
  }
  const domain = await deletePredecessor(token, previousToken);
  printLine(`The old token is deleted${domain === undefined ? "" : `, and the new one owns ${domain}`}.`);
  if (location === "" && survey.machines.some(({ takesBackups }) => takesBackups))
    printLine(
      "The old secret still reads its backups. To delete them, run this again with --delete-backups DIR|URL.",
    );
  printLine(
    "If the secret has leaked, see what its holder may have left behind: quorate docs cluster/replace-secret after-a-leak",
  );
}

function checkDone({ rotation, findings }: ClusterVerdict): void {
  if (rotation === undefined)
    throw new RefusedError(
      "rotation_incomplete",
      "this join URL is not known to replace the one in QUORATE_PREVIOUS_JOIN_URL, so nothing was deleted",
      {
        advice:
          'check both variables; if they are right, run `quorate token delete "$QUORATE_PREVIOUS_JOIN_URL"`',
      },
    );
  if (rotation.step !== "done" || findings.some(({ code }) => code === "secrets_swapped"))
    throw new RefusedError(
      "rotation_incomplete",
      "a machine may still use the secret in QUORATE_PREVIOUS_JOIN_URL, so nothing was deleted",
      {
        advice: "run `quorate status`, and do what it says",
      },
    );
}
