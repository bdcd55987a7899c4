/** `quorate adopt --finish`: removes what the old secret can still use, and says what remains. */
import { deriveBackupKeys } from "#agent/backup/backup-format.ts";
import { openStore } from "#agent/backup/backup-store.ts";
import { assessCluster, type ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import { BOTH_JOIN_URLS } from "#agent/rules/machine-status.ts";
import { deletePredecessor } from "#agent/token/adopt-cluster.ts";
import { openAgents } from "#cli/support/open-agents.ts";
import { surveyAgents } from "#cli/support/survey-agents.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import type { AdoptValues } from "./adopt-flags.ts";

/**
 * Deletes the old token, and on request its backups. It is safe to repeat.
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
    const store = await openStore({ location, keys: deriveBackupKeys(token.key) });
    print(`Deleted ${plural(await store.deletePrevious(), "old backup")} in ${location}.`);
  }
  const domain = await deletePredecessor(token, previousToken);
  print(`The old token is deleted${domain === undefined ? "" : `, and the new one owns ${domain}`}.`);
  if (location === "" && survey.machines.some(({ takesBackups }) => takesBackups))
    print(
      "The old secret still reads its backups. To delete them, run this again with --delete-backups DIR|S3URL.",
    );
  print(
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

function print(line: string): void {
  process.stdout.write(`${toPrintable(line)}\n`);
}
