/** `quorate backup`: takes a cluster's backups, lists them, and decrypts them. */

import { rmSync } from "node:fs";
import { findMachines, type MachineHints, readHints } from "#agent/api/find-machines.ts";
import { backUpNow } from "#agent/backup/back-up-now.ts";
import { fetchBackup, listBackups } from "#agent/backup/jobs/backup-jobs.ts";
import {
  checkShortfall,
  chooseListed,
  describeReach,
  findContinuousRange,
  getAppliedPieces,
  getReachTime,
  markRewound,
  toExactTarget,
} from "#agent/rules/backups/restore-target.ts";
import { explainGuesses } from "#agent/rules/backups/restored-keys.ts";
import { collectBackups } from "#agent/rules/backups/summarize-backups.ts";
import { listAgentAddresses } from "#agent/rules/contact.ts";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { formatTarget, type RestoreTarget } from "#agent/rules/recovery/recovery-request.ts";
import { adviseOnLocation, REVISION_FLAG, sourceFlag } from "#backup/backup-flags.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import { defineCommand, printNote } from "#cli/support/command.ts";
import { defineCommandGroup } from "#cli/support/command-group.ts";
import { JOIN_URL_FLAGS } from "#cli/support/open-signed-token.ts";
import { prepareOutput } from "#cli/support/prepare-output.ts";
import {
  findJoinUrl,
  findPreviousJoinUrl,
  type JoinUrlFlags,
} from "#discovery-api/client/signed/find-join-url.ts";
import { readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { getErrorMessage, hasCode, RefusedError, UsageError } from "#lib/errors.ts";
import { toTemporaryPath } from "#lib/files/write-file.ts";
import { text, withoutVariable } from "#lib/flags/flags.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { AGENT_FLAGS, type AgentValues, openAgents } from "../support/open-agents.ts";
import { parseTarget } from "../support/parse-target.ts";

const HELP = `quorate backup: take, list and fetch a cluster's backups

Usage: quorate backup COMMAND [FLAGS]

A cluster takes its own backups if its machines run \`quorate join\` with --backup-to. To back up a
discovery service instead of a cluster, use \`quorate registry backup\`.
`;

const TIME_FLAG = withoutVariable(
  text("fetch the keys as of this moment, such as '10m ago'", "latest", "TIME|latest"),
);
const FOR_REGISTRY = "for a discovery service's backups, use `quorate registry backup`";
const SOURCE_FLAGS = {
  "backup-from": sourceFlag("directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH to read backups from"),
};

const now = defineCommand({
  flags: AGENT_FLAGS,
  help: `quorate backup now: take a backup, and wait until it has been verified

Usage: quorate backup now [FLAGS]

Takes a backup that contains every write up to now, in each destination that the members have in
--backup-to. The command waits until the backups are done, and fails unless at least one has been
read back and verified. If you interrupt it, the backup in progress continues.
`,
  examples: ["# Take a backup before a risky change\nquorate backup now"],
  async run(values) {
    printTable(await queryMachines(values, "now"), false);
    return 0;
  },
});

const list = defineCommand({
  flags: { Backups: SOURCE_FLAGS, ...AGENT_FLAGS },
  help: `quorate backup list: list the backups

Usage: quorate backup list [--backup-from DIR|URL] [FLAGS]

Each row is a full backup. With its pieces, the cluster can be restored to any moment from TIME to
UNTIL, and to any revision from REVISION to LAST-REVISION.

With --backup-from or QUORATE_BACKUP_TO, the command reads that directory or bucket directly, so it
works without the cluster and the discovery service. Otherwise, it asks the cluster's machines which
backups they have. To ask the machines although the variable is set, add --machine or --backup-from "".
`,
  examples: [
    "# List a cluster's backups\nquorate backup list",
    "# List them although no machine is left\nquorate backup list --backup-from s3://backups/etcd",
  ],
  async run(values, _args, { typed }) {
    const namesMachine = typed.has("machine") || typed.has("data-dir");
    if (namesMachine && typed.has("backup-from") && values.backupFrom !== "")
      throw new UsageError("--backup-from cannot be used together with --machine or --data-dir", {
        advice: "either read the destination directly, or ask the machines",
      });
    const asksMachines = namesMachine || values.backupFrom === "";
    const backups = asksMachines
      ? await queryMachines(values, "list")
      : await readDestination(readAccess(values));
    printTable(backups, true);
    for (const { time, reach } of backups) {
      if (reach?.rollback !== undefined) printNote(`warning: ${toPrintable(reach.rollback)}`);
      if (reach?.problem !== undefined)
        printNote(
          `warning: the pieces of the backup of ${formatTime(time)} end early, because ${toPrintable(reach.problem)}; \`quorate backup now\` begins a new chain of pieces`,
        );
    }
    const range = findContinuousRange(backups);
    if (range !== undefined) {
      const hasEarlier = backups.some(({ time }) => time < range.from);
      const earlier = hasEarlier ? ", and to the earlier moments in the table" : "";
      printNote(
        `the cluster can be restored to any moment from ${formatTime(range.from)} to ${formatTime(range.to)}${earlier}`,
      );
    }
    return 0;
  },
});

const fetch = defineCommand({
  flags: { Backups: { ...SOURCE_FLAGS, time: TIME_FLAG, revision: REVISION_FLAG }, Cluster: JOIN_URL_FLAGS },
  help: `quorate backup fetch: save a backup as an etcd snapshot

Usage: quorate backup fetch FILE [--backup-from DIR|URL] [--time TIME | --revision N] [FLAGS]

Decrypts the newest backup, applies its pieces, and writes the result to FILE, which must not exist
yet. If the backup or a piece is damaged, the command fails, and names the closest intact state. It
reads the directory or bucket directly, so it works without the cluster and the discovery service.
`,
  examples: [
    "# Turn the newest backup into a snapshot for etcdutl\nquorate backup fetch snapshot.db --backup-from s3://backups/etcd",
  ],
  argumentsMax: 1,
  async run(values, [file = ""]) {
    if (file === "")
      throw new UsageError("FILE is missing", { advice: "name the snapshot to write, such as snapshot.db" });
    if (values.backupFrom === "")
      throw new UsageError("--backup-from is missing", {
        advice:
          "set it to the directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH in which the cluster keeps its backups",
      });
    const target = parseTarget("--time", values.time, values.revision);
    const access = readAccess(values);
    prepareOutput(file);
    const fetched = await fetchIntact(access, target, file);
    process.stdout.write(
      `Backup of ${formatTime(fetched.time)} saved at ${file}, with ${describeReach(fetched)}\n`,
    );
    return 0;
  },
});

export const backup = defineCommandGroup("backup", HELP, { now, list, fetch });

/** `machines` is only set if the machines were asked. */
type Row = ListedBackup & { readonly machines?: readonly string[] };

function printTable(rows: readonly Row[], showsPieces: boolean): void {
  const columns: Record<string, (row: Row) => string> = {
    TIME: ({ time }) => formatTime(time),
    SIZE: ({ bytes }) => formatHumanBytes(bytes),
    GENERATION: ({ generation }) => `${generation}`,
    REVISION: ({ revision }) => `${revision}`,
    ...(showsPieces && {
      UNTIL: (row) => (getAppliedPieces(row) === undefined ? "-" : formatTime(getReachTime(row))),
      "LAST-REVISION": (row) => `${getAppliedPieces(row)?.revision ?? "-"}`,
    }),
    ...(rows[0]?.machines && { MACHINES: ({ machines = [] }) => toPrintable(machines.join(",")) }),
  };
  const cells = rows.map((row) => Object.values(columns).map((format) => format(row)));
  process.stdout.write(`${alignColumns([Object.keys(columns), ...cells]).join("\n")}\n`);
}

/** @throws RefusedError backup_missing if there is no backup; BackupError. */
async function readDestination(
  access: BackupStoreAccess,
  target?: RestoreTarget,
): Promise<readonly ListedBackup[]> {
  const backups = await listBackups({ ...access, pieces: { target, readsPieces: true } });
  if (backups.length > 0) return backups;
  throw new RefusedError("backup_missing", `${access.location} has no backup of this cluster`, {
    advice: adviseOnLocation(access.location, `check the location and the join URL; ${FOR_REGISTRY}`),
  });
}

/** @throws RefusedError backup_damaged, which names the closest state that is intact, instead of saving that state. */
async function fetchIntact(
  access: BackupStoreAccess,
  target: RestoreTarget,
  file: string,
): Promise<ListedBackup> {
  let hasSkipped = false;
  for (let backups = await readDestination(access, target); backups.length > 0;) {
    const chosen = chooseListed(backups, target, access.location, "--time");
    // Any backup with the wanted revision has the same keys. For a time, an older backup is only tried out.
    const isTrial = hasSkipped && target.revision === undefined;
    const shortfall = isTrial ? undefined : checkShortfall(chosen, backups, target, "--time");
    const to = isTrial ? toTemporaryPath(file) : file;
    try {
      const reach = getAppliedPieces(chosen);
      const { guessedLeases } = await fetchBackup({ ...access, name: chosen.name, file: to, reach });
      if (guessedLeases > 0 && !isTrial) printNote(`warning: ${explainGuesses(guessedLeases)}`);
    } catch (error) {
      if (!hasCode(error, "backup_damaged")) throw error;
      hasSkipped = true;
      printNote(`warning: ${getErrorMessage(error)}`);
      backups = markRewound(
        backups.filter((each) => each !== chosen),
        target,
      );
      continue;
    }
    if (shortfall !== undefined) printNote(`warning: ${shortfall}`);
    if (!isTrial) return chosen;
    rmSync(to);
    throw new RefusedError(
      "backup_damaged",
      `saved nothing, because the intact backups only reach ${describeReach(chosen)}`,
      {
        advice: `to fetch that state, use ${formatTarget(toExactTarget(chosen), "--time")}`,
      },
    );
  }
  throw new RefusedError("backup_missing", `${access.location} has no intact backup`, {
    advice: "check the location and the secret",
  });
}

async function queryMachines(values: AgentValues, action: "now" | "list"): Promise<readonly Row[]> {
  const { signal } = new AbortController();
  const agents = await openAgents(values, signal);
  const { contacts, report, error }: MachineHints = agents.usesService
    ? await readHints(agents.token)
    : { contacts: [] };
  if (error !== undefined) printNote(`warning: ${error.message}`);
  const survey = await findMachines({
    ...agents,
    contacts,
    query: action === "now" ? undefined : { reusesListing: false, pieces: {} },
    date: Date.now,
    signal,
  });
  const view = toClusterStatus(survey, { report });
  // Only warn about silent voters that have started. A machine that once tried to join is still called for a while, but
  // it has no backups.
  const started = view.silent.filter(({ name, isLearner }) => name !== "" && !isLearner);
  const missed = [...agents.addresses, ...started.flatMap(listAgentAddresses)];
  const { backups, warnings } =
    action === "now"
      ? await backUpNow(agents.network, view, signal, printNote)
      : collectBackups(survey, missed);
  for (const warning of warnings) printNote(`warning: ${toPrintable(warning)}`);
  return backups;
}

function readAccess(values: JoinUrlFlags & { readonly backupFrom: string }): BackupStoreAccess {
  const joinUrl = findJoinUrl(values);
  if (joinUrl === undefined)
    throw new UsageError("the join URL is missing", {
      advice: `set QUORATE_JOIN_URL or --secret-file; ${FOR_REGISTRY}`,
    });
  const { key, url } = readJoinUrl(joinUrl, findPreviousJoinUrl(process.env, joinUrl));
  if (key === undefined)
    throw new UsageError(`${url} is an open token`, { advice: "backups need a join URL" });
  return { location: values.backupFrom, keys: deriveBackupKeys(key) };
}
