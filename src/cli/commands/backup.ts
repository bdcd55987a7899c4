/** `quorate backup`: takes a cluster's backups, lists them, and decrypts them. */

import { findMachines, type MachineHints, readHints } from "#agent/api/find-machines.ts";
import { backUpNow } from "#agent/backup/back-up-now.ts";
import { createEncryptedFormat } from "#agent/backup/backup-format.ts";
import { collectBackups } from "#agent/rules/backups/summarize-backups.ts";
import { listAgentAddresses } from "#agent/rules/contact.ts";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { formatTime } from "#agent/rules/recovery/recovery-request.ts";
import { findJoinUrl, findPreviousJoinUrl } from "#client/signed/find-join-url.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, type FlagValues, type MergedGroups, withoutVariable } from "#lib/flags/flags.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { defineCommand, printNote } from "../support/command.ts";
import { AGENT_FLAGS, openAgents } from "../support/open-agents.ts";
import { type BackupKind, READ_FLAGS, readBackups } from "../support/read-backups.ts";

const FLAGS = {
  Backups: {
    now: withoutVariable(boolean("take a backup, and wait until it has been verified")),
    list: withoutVariable(boolean("list the backups, by asking the cluster's machines")),
    ...READ_FLAGS,
  },
  ...AGENT_FLAGS,
};

type Values = FlagValues<MergedGroups<typeof FLAGS>>;

const HELP = `quorate backup: take, list and fetch a cluster's backups

Usage: quorate backup --now
       quorate backup --list
       quorate backup --from DIR|S3URL [FILE]

--now takes a backup that contains every write up to now, in each destination that the members have
in --backup-to. The command waits until the backups are done, and fails unless at least one has been
read back and verified. If you interrupt it, the backup in progress continues.

--list asks the cluster's machines which backups they have in their --backup-to.

--from reads the backups in a directory or bucket directly, so it works without the cluster and the
discovery service. On its own, it lists them. With FILE, which must not exist yet, it decrypts the
newest intact backup into an etcd snapshot.

To back up a discovery service instead of a cluster, use \`quorate registry backup\`.
`;

const HEADINGS = ["TIME", "SIZE", "GENERATION", "REVISION"];
const FOR_REGISTRY = "for a discovery service's backups, use `quorate registry backup`";
/**
 * Flags of `quorate registry backup`. Earlier releases backed up the registry with `quorate backup`, and old scripts
 * may still try to.
 */
const REGISTRY_FLAG = /^--?(?:to|keep|data|store[\w-]*)(?:=|$)/;

const command = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Take a backup before a risky change\nquorate backup --now",
    "# List a cluster's backups\nquorate backup --list",
    "# Turn the newest one into a snapshot for etcdutl\nquorate backup --from s3://backups/etcd snapshot.db",
  ],
  argumentsMax: 1,
  async run(values, [file]) {
    const { from, list, now } = values;
    if (now && (list || from !== "" || file !== undefined))
      throw new UsageError("--now cannot be combined with --list, --from or FILE");
    if (list && file !== undefined) throw new UsageError("--list cannot be combined with FILE");
    if (values.time !== "" && from === "") throw new UsageError("--time needs --from");
    if (!now && !list && from === "")
      throw new UsageError("missing --now, --list or --from", {
        advice: `a cluster takes its own backups with --backup-to; ${FOR_REGISTRY}`,
      });
    const lines = await (from === ""
      ? queryMachines(values)
      : readBackups(describeKind(values), values, file));
    process.stdout.write(`${lines}\n`);
    return 0;
  },
});

export const backup: typeof command = {
  ...command,
  run(argv, warnings) {
    if (!argv.some((word) => REGISTRY_FLAG.test(word))) return command.run(argv, warnings);
    return Promise.reject(
      new UsageError("`quorate backup` is only for a cluster's backups", { advice: FOR_REGISTRY }),
    );
  },
};

function toCells({ time, bytes, generation, revision }: ListedBackup): readonly string[] {
  return [formatTime(time), formatHumanBytes(bytes), `${generation}`, `${revision}`];
}

async function queryMachines(values: Values): Promise<string> {
  const { signal } = new AbortController();
  const agents = await openAgents(values, signal);
  const { contacts, report, error }: MachineHints = agents.usesService
    ? await readHints(agents.token)
    : { contacts: [] };
  if (error !== undefined) printNote(`warning: ${error.message}`);
  const survey = await findMachines({
    ...agents,
    contacts,
    query: values.now ? undefined : { reusesListing: false },
    date: Date.now,
    signal,
  });
  const view = toClusterStatus(survey, { report });
  // Only warn about silent voters that have started. A machine that once tried to join is still called for a while, but
  // it has no backups.
  const started = view.silent.filter(({ name, isLearner }) => name !== "" && !isLearner);
  const missed = [...agents.addresses, ...started.flatMap(listAgentAddresses)];
  const { backups, warnings } = values.now
    ? await backUpNow(agents.network, view, signal, printNote)
    : collectBackups(survey, missed);
  for (const warning of warnings) printNote(`warning: ${toPrintable(warning)}`);
  const rows = backups.map((each) => [...toCells(each), toPrintable(each.machines.join(","))]);
  return alignColumns([[...HEADINGS, "MACHINES"], ...rows]).join("\n");
}

function describeKind(values: Values): BackupKind {
  const joinUrl = findJoinUrl(values);
  if (joinUrl === undefined)
    throw new UsageError("the join URL is missing", {
      advice: `set QUORATE_JOIN_URL or --secret-file; ${FOR_REGISTRY}`,
    });
  const { key, url } = readJoinUrl(joinUrl, findPreviousJoinUrl(process.env, joinUrl));
  if (key === undefined)
    throw new UsageError(`${url} is an open token`, { advice: "backups need a join URL" });
  const advice = `check the location and the join URL; ${FOR_REGISTRY}`;
  return { format: createEncryptedFormat(key), owner: "this cluster", advice, headings: HEADINGS, toCells };
}
