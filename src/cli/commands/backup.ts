/** `quorate backup`: lists and decrypts backups, and backs up the discovery service's registry while the service runs. */

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type BackupFormat, encryptedFormat, PLAIN_FORMAT } from "#agent/backup/backup-format.ts";
import { NO_CLUSTER } from "#agent/backup/backup-info.ts";
import { BackupStore } from "#agent/backup/backup-store.ts";
import { openDestination } from "#agent/backup/open-destination.ts";
import { collectBackups } from "#agent/operator/collect-backups.ts";
import { findMachines, type Hints, readHints } from "#agent/recovery/find-machines.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { findJoinUrl, findPreviousJoinUrl } from "#client/signed/find-join-url.ts";
import { isSigned, readJoinUrl } from "#client/signed/join-url.ts";
import { readSecretFile } from "#client/signed/read-secret-file.ts";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import { readStoreOptions, STORE_FLAGS } from "#discovery/config/store-flags.ts";
import { copyBetween } from "#discovery/registry/copy/copy-between.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { fileChunks } from "#lib/files/file-chunks.ts";
import { BACKUP_FLAGS, destinationFlag } from "#lib/flags/backup-flags.ts";
import {
  boolean,
  type FlagValues,
  formerly,
  type MergedGroups,
  text,
  withoutVariable,
} from "#lib/flags/flags.ts";
import { SECRET_VARIABLE } from "#lib/flags/secret-flags.ts";
import { humanBytes } from "#lib/go/human-bytes.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import { plural } from "#lib/plural.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { printable } from "#lib/terminal/printable.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { defineCommand, printNote } from "../support/command.ts";
import { InstalledService } from "../support/installed-service.ts";
import { AGENT_FLAGS, openAgents } from "../support/open-agents.ts";

const FLAGS = {
  Backups: {
    list: withoutVariable(boolean("list a cluster's backups, by asking its machines")),
    from: withoutVariable(destinationFlag("directory or s3://BUCKET/PREFIX to read backups from")),
    time: withoutVariable(text("time of the backup to fetch, as listed; defaults to the newest", "", "TIME")),
    to: withoutVariable(
      destinationFlag("directory or s3://BUCKET/PREFIX to store a backup of the registry in"),
    ),
    keep: withoutVariable({ ...BACKUP_FLAGS["backup-keep"], help: "number of backups to keep in --to" }),
  },
  ...AGENT_FLAGS,
  Cluster: {
    discovery: AGENT_FLAGS.Cluster.discovery,
    "secret-file": text(
      `file with the join URL, or with the registry's secret, which can also be in ${SECRET_VARIABLE}`,
      "",
      "FILE",
    ),
    machine: AGENT_FLAGS.Cluster.machine,
  },
  Registry: {
    "data-dir": formerly("data", text("data directory of `quorate serve`", "./quorate-data", "DIR")),
  },
  Store: STORE_FLAGS,
};

type Values = FlagValues<MergedGroups<typeof FLAGS>>;

const HELP = `quorate backup: back up the registry, or list and fetch a cluster's backups

Usage: quorate backup --list
       quorate backup --from DIR|S3URL [FILE]
       quorate backup [--data-dir DIR] FILE | --to DIR|S3URL

With --list, it asks a cluster's machines for the backups that they have made with --backup-to.

With --from, it reads that location itself, and contacts neither the cluster nor the service. With
FILE, which must not exist, it decrypts the newest intact backup into an etcd snapshot. If the
location has backups of the registry, it reads those, unless a flag names the join URL.

Otherwise, it backs up the registry of the service that the package runs on this machine.
For another registry, use --data-dir or the service's --store flags. The service can keep running.
The new backup replaces FILE.
With --to, a secret of 64 hex digits in --secret-file encrypts the backup. A bucket requires one.

To restore the registry, stop the service and run \`quorate registry copy --from FILE --to DIR|URL\`.
`;

export const backup = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# List a cluster's backups\nquorate backup --list",
    "# Turn the newest one into a snapshot for etcdutl\nquorate backup --from s3://backups/etcd snapshot.db",
    "# Back up the service that the .deb installed, as root\nquorate backup registry.db",
    "# Back up a registry that is kept in etcd\nquorate backup --store etcd --store-endpoints http://10.0.1.11:2379 registry.db",
  ],
  argumentsMax: 1,
  async run(values, [file], { given }) {
    const { from, to } = values;
    if (to !== "" && (from !== "" || file !== undefined))
      throw new UsageError("--to cannot be combined with --from or FILE");
    if (values.list && (to !== "" || file !== undefined))
      throw new UsageError("--list cannot be combined with --to or FILE");
    if (given.has("keep") && to === "") throw new UsageError("--keep needs --to");
    if (values.time !== "" && from === "") throw new UsageError("--time needs --from");
    // The variable may be set for other commands.
    if (from === "" && !values.list && values.discovery !== (process.env["QUORATE_DISCOVERY"] ?? ""))
      throw new UsageError("--discovery needs --from or --list", {
        advice: "a cluster takes its own backups with --backup-to",
      });
    if (from !== "") print(await read(values, file));
    else if (values.list) print(await askMachines(values));
    else if (to !== "") print(await storeRegistry(values, given));
    else if (file !== undefined)
      print(`Registry saved at ${file}: ${await saveRegistry(values, given, file)}`);
    else
      throw new UsageError("missing FILE, --to or --from", {
        advice: "see `quorate backup --help`, or list a cluster's backups with --list",
      });
    return 0;
  },
});

const print = (lines: string): unknown => process.stdout.write(`${lines}\n`);
const timeText = (time: number): string => new Date(time).toISOString().replace(/\.\d+/, "");

const HEADINGS = ["TIME", "SIZE", "GENERATION", "REVISION"];

function toCells({ time, bytes, generation, revision }: ListedBackup): readonly string[] {
  return [timeText(time), humanBytes(bytes), `${generation}`, `${revision}`];
}

async function askMachines(values: Values): Promise<string> {
  const { signal } = new AbortController();
  // In this command, --data-dir names the discovery service's directory.
  const agents = await openAgents({ ...values, dataDir: "" }, signal);
  const { contacts, error }: Hints = agents.usesService ? await readHints(agents.token) : { contacts: [] };
  if (error !== undefined) printNote(`warning: ${error.message}`);
  const survey = await findMachines({
    ...agents,
    contacts,
    query: { reusesListing: false },
    date: Date.now,
    signal,
  });
  const { backups, warnings } = collectBackups(survey);
  for (const warning of warnings) printNote(`warning: ${warning}`);
  const rows = backups.map((each) => [...toCells(each), printable(each.machines.join(","))]);
  return alignColumns([[...HEADINGS, "MACHINES"], ...rows]).join("\n");
}

async function read(values: Values, file: string | undefined): Promise<string> {
  const { from, secretFile, time } = values;
  // The file may be the only copy of an older backup, or the database of a running member.
  if (file !== undefined && existsSync(file))
    throw new RefusedError("target_not_empty", `${file} exists`, {
      advice: "move it away, or choose another file",
    });
  const joinUrl = await chooseJoinUrl(values);
  const isCluster = joinUrl !== undefined;
  const format = isCluster ? clusterFormat(joinUrl) : registryFormat(secretFile);
  const store = new BackupStore(await openDestination(from), format);
  const all = await store.list();
  const backups = all.filter((each) => time === "" || timeText(each.time) === time);
  if (backups.length === 0) {
    const wanted = `${isCluster ? "this cluster" : "the registry"}${time && ` from ${time}`}`;
    const elsewhere = isCluster ? "check the location and the join URL" : "for a cluster's, add --discovery";
    const advice = all.length > 0 ? "omit --time and FILE to list the times" : elsewhere;
    throw new RefusedError("backup_missing", `${from} has no backup of ${wanted}`, { advice });
  }
  if (file !== undefined) {
    const taken = await store.fetch(backups, file, (problem) => printNote(`warning: ${problem}`));
    return `Backup of ${timeText(taken.time)} saved at ${file}`;
  }
  const table = [HEADINGS, ...backups.map(toCells)];
  return alignColumns(table.map((row) => (isCluster ? row : row.slice(0, 2)))).join("\n");
}

/** @returns undefined for the registry's backups, which a join URL that is set for other commands must not hide. */
async function chooseJoinUrl({ discovery, secretFile, from }: Values): Promise<string | undefined> {
  if (discovery !== "") return discovery;
  const secret = readSecret(secretFile);
  if (secret !== undefined) return hasJoinSecret(secret) ? secret : undefined;
  const inherited = findJoinUrl({ secretFile });
  if (inherited === undefined || !isSigned(inherited)) return undefined;
  const registry = new BackupStore(await openDestination(from), PLAIN_FORMAT);
  if ((await registry.list()).length === 0) return inherited;
  printNote(
    "reading the registry's backups; for the cluster's, give the join URL with --secret-file or --discovery",
  );
  return undefined;
}

/** A join URL in QUORATE_SECRET_FILE does not count, because that variable may be set for other commands. */
function readSecret(secretFile: string): string | undefined {
  const fromVariable = process.env[SECRET_VARIABLE]?.trim() || undefined;
  if (secretFile === "") return fromVariable;
  const secret = readSecretFile(secretFile);
  return secretFile === process.env["QUORATE_SECRET_FILE"] && hasJoinSecret(secret) ? fromVariable : secret;
}

function clusterFormat(joinUrl: string): BackupFormat {
  const { key, url } = readJoinUrl(joinUrl, findPreviousJoinUrl(process.env, joinUrl));
  if (key === undefined)
    throw new UsageError(`${url} is an open token`, { advice: "backups need a join URL" });
  return encryptedFormat(key);
}

function registryFormat(secretFile: string): BackupFormat {
  const secret = readSecret(secretFile);
  if (secret === undefined) return PLAIN_FORMAT;
  if (/^[0-9a-f]{64}$/.test(secret)) return encryptedFormat(new TokenKey(secret), "discovery");
  throw new UsageError("the secret must be 64 lower-case hex digits, as from `openssl rand -hex 32`");
}

async function storeRegistry(values: Values, given: ReadonlySet<string>): Promise<string> {
  const format = registryFormat(values.secretFile);
  if (format === PLAIN_FORMAT && values.to.startsWith("s3://"))
    throw new UsageError("a backup in a bucket must be encrypted", {
      advice: "set --secret-file to a file from `openssl rand -hex 32`",
    });
  const store = new BackupStore(await openDestination(values.to), format);
  const folder = mkdtempSync(join(tmpdir(), "quorate-backup-"));
  try {
    const [file, time] = [join(folder, REGISTRY_FILE), Date.now()];
    const counts = await saveRegistry(values, given, file);
    const name = await store.save({ ...NO_CLUSTER, time }, fileChunks(file), values.keep);
    return `Registry saved in ${store.location} as ${name}: ${counts}`;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @returns the counts, as text. */
async function saveRegistry(values: Values, given: ReadonlySet<string>, file: string): Promise<string> {
  const { dataDir } = values;
  const isNamed = [...given].some((name) => name in FLAGS.Registry || name in FLAGS.Store);
  const installed = isNamed ? undefined : InstalledService.find();
  if (installed !== undefined && existsSync(join(dataDir, REGISTRY_FILE)))
    throw new UsageError(`both ${dataDir} and the installed service have a registry`, {
      advice: "set --data-dir, or run the command in another directory",
    });
  const etcd = installed?.options().etcd ?? readStoreOptions(values, given);
  const { clusters, members } =
    etcd === undefined
      ? await backUpSqlite(join(installed?.dataDir() ?? dataDir, REGISTRY_FILE), file)
      : await copyBetween(etcd, { file, purpose: "backup" }, { isLive: true });
  return `${plural(clusters, "token")}, ${plural(members, "member")}`;
}
