/** `quorate backup`: takes a cluster's backups, lists them, and decrypts them. */

import { findMachines, type MachineHints, readHints } from "#agent/api/find-machines.ts";
import { backUpNow } from "#agent/backup/back-up-now.ts";
import { createEncryptedFormat } from "#agent/backup/backup-format.ts";
import { collectBackups } from "#agent/rules/backups/summarize-backups.ts";
import { listAgentAddresses } from "#agent/rules/contact.ts";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { formatTime } from "#agent/rules/recovery/recovery-request.ts";
import { findJoinUrl, findPreviousJoinUrl, type JoinUrlFlags } from "#client/signed/find-join-url.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { UsageError } from "#lib/errors.ts";
import { sourceFlag } from "#lib/flags/backup-flags.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { defineCommand, printNote } from "../support/command.ts";
import { defineCommandGroup } from "../support/command-group.ts";
import { AGENT_FLAGS, type AgentValues, openAgents } from "../support/open-agents.ts";
import { JOIN_URL_FLAGS } from "../support/open-signed-token.ts";
import { type BackupKind, readBackups, TIME_FLAG } from "../support/read-backups.ts";

const HELP = `quorate backup: take, list and fetch a cluster's backups

Usage: quorate backup COMMAND [FLAGS]

A cluster takes its own backups if its machines run \`quorate join\` with --backup-to. To back up a
discovery service instead of a cluster, use \`quorate registry backup\`.
`;

const HEADINGS = ["TIME", "SIZE", "GENERATION", "REVISION"];
const FOR_REGISTRY = "for a discovery service's backups, use `quorate registry backup`";
const SOURCE_FLAGS = { "backup-from": sourceFlag("directory or s3://BUCKET/PREFIX to read backups from") };

const now = defineCommand({
  flags: AGENT_FLAGS,
  help: `quorate backup now: take a backup, and wait until it has been verified

Usage: quorate backup now [FLAGS]

Takes a backup that contains every write up to now, in each destination that the members have in
--backup-to. The command waits until the backups are done, and fails unless at least one has been
read back and verified. If you interrupt it, the backup in progress continues.
`,
  examples: ["# Take a backup before a risky change\nquorate backup now"],
  run: async (values) => print(await queryMachines(values, "now")),
});

const list = defineCommand({
  flags: { Backups: SOURCE_FLAGS, ...AGENT_FLAGS },
  help: `quorate backup list: list the backups

Usage: quorate backup list [--backup-from DIR|S3URL] [FLAGS]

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
    if (namesMachine || values.backupFrom === "") return print(await queryMachines(values, "list"));
    return print(await readBackups(describeKind(values), values));
  },
});

const fetch = defineCommand({
  flags: { Backups: { ...SOURCE_FLAGS, time: TIME_FLAG }, Cluster: JOIN_URL_FLAGS },
  help: `quorate backup fetch: save a backup as an etcd snapshot

Usage: quorate backup fetch FILE [--backup-from DIR|S3URL] [--time TIME] [FLAGS]

Decrypts the newest intact backup into FILE, which must not exist yet. The command reads the
directory or bucket directly, so it works without the cluster and the discovery service.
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
        advice: "set it to the directory or s3://BUCKET/PREFIX in which the cluster keeps its backups",
      });
    return print(await readBackups(describeKind(values), values, file));
  },
});

export const backup = defineCommandGroup("backup", HELP, { now, list, fetch });

/** Prints a command's result, and returns its exit code. */
function print(lines: string): number {
  process.stdout.write(`${lines}\n`);
  return 0;
}

function toCells({ time, bytes, generation, revision }: ListedBackup): readonly string[] {
  return [formatTime(time), formatHumanBytes(bytes), `${generation}`, `${revision}`];
}

async function queryMachines(values: AgentValues, action: "now" | "list"): Promise<string> {
  const { signal } = new AbortController();
  const agents = await openAgents(values, signal);
  const { contacts, report, error }: MachineHints = agents.usesService
    ? await readHints(agents.token)
    : { contacts: [] };
  if (error !== undefined) printNote(`warning: ${error.message}`);
  const survey = await findMachines({
    ...agents,
    contacts,
    query: action === "now" ? undefined : { reusesListing: false },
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
  const rows = backups.map((each) => [...toCells(each), toPrintable(each.machines.join(","))]);
  return alignColumns([[...HEADINGS, "MACHINES"], ...rows]).join("\n");
}

function describeKind(values: JoinUrlFlags): BackupKind {
  const joinUrl = findJoinUrl(values);
  if (joinUrl === undefined)
    throw new UsageError("the join URL is missing", {
      advice: `set QUORATE_JOIN_URL or --secret-file; ${FOR_REGISTRY}`,
    });
  const { key, url } = readJoinUrl(joinUrl, findPreviousJoinUrl(process.env, joinUrl));
  if (key === undefined)
    throw new UsageError(`${url} is an open token`, { advice: "backups need a join URL" });
  return {
    format: createEncryptedFormat(key),
    owner: "this cluster",
    advice: `check the location and the join URL; ${FOR_REGISTRY}`,
    timeAdvice: "`quorate backup list` shows the times",
    headings: HEADINGS,
    toCells,
  };
}
