/** `quorate registry backup`: backs up the discovery service's registry while the service runs, and fetches such backups. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { adviseOnLocation, destinationFlag, isRemote, locationFlag } from "#backup/backup-flags.ts";
import { type BackupFormat, createEncryptedFormat, PLAIN_FORMAT } from "#backup/backup-format.ts";
import { NO_CLUSTER } from "#backup/backup-info.ts";
import { BackupStore, openDestination } from "#backup/backup-store.ts";
import { retentionFlag } from "#backup/retention-flag.ts";
import { defineCommand, printNote } from "#cli/support/command.ts";
import { checkSpelling, listUnsetVariables } from "#cli/support/misspelt-variables.ts";
import { checkLocalFile, prepareOutput } from "#cli/support/prepare-output.ts";
import { REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import { copyBetween } from "#discovery/registry/copy/copy-between.ts";
import { CONVERTED_NOTE } from "#discovery/registry/copy/copy-registry.ts";
import { recordBackup } from "#discovery/registry/record-backup.ts";
import { collectServiceFiles } from "#discovery/registry/sqlite/service-files.ts";
import { backUpSqlite, INDEX_JUMP } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { readSecretFile } from "#discovery-api/client/signed/read-secret-file.ts";
import { SECRET_VARIABLE } from "#discovery-api/signed/secret-flags.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getErrorMessage, hasCode, RefusedError, toProblem, UsageError } from "#lib/errors.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { type FlagValues, type MergedGroups, text, withoutVariable } from "#lib/flags/flags.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { findRegistry, REGISTRY_FLAGS } from "./find-registry.ts";

const FLAGS = {
  Backups: {
    to: withoutVariable(
      destinationFlag("directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH to store the backup in"),
    ),
    keep: withoutVariable(retentionFlag("24")),
    // This flag selects what the command does, so it must not default to QUORATE_BACKUP_TO, which is for a cluster.
    "backup-from": withoutVariable(
      locationFlag("directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH to read backups from"),
    ),
    time: withoutVariable(text("time of the backup to fetch, as listed; defaults to the newest", "", "TIME")),
    "secret-file": text(
      `file with the secret that encrypts the backups, which can also be in ${SECRET_VARIABLE}`,
      "",
      "FILE",
    ),
  },
  ...REGISTRY_FLAGS,
};

type Values = FlagValues<MergedGroups<typeof FLAGS>>;

const HELP = `quorate registry backup: back up the registry, or fetch one of its backups

Usage: quorate registry backup [--data-dir DIR] FILE | --to DIR|URL
       quorate registry backup --backup-from DIR|URL [FILE]

Backs up the registry of the packaged service on this machine, which can keep running. To back up
another service, give its --data-dir, and its --store flags if it has any.

The backup replaces FILE. Keep it secret, because it holds every token, along with the generated
admin key, and the ACME account key and certificate of --public.

With --to, the backup goes to a directory, a bucket or a remote of rclone instead. To encrypt it,
put a secret of 64 hex digits in --secret-file. That secret is only optional for a directory.

With --backup-from, the command lists the backups in such a location. If you add FILE, which
must not exist yet, it fetches the newest one.

To restore the registry, stop the service and run \`quorate registry copy --from FILE --to DIR|URL\`.
`;

export const registryBackup = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Back up the service that the .deb installed, as root\nquorate registry backup registry.db",
    "# Back up a registry that is kept in etcd, with the keys of one front end\nquorate registry backup --store etcd --store-endpoints http://10.0.1.11:2379 --data-dir quorate-data registry.db",
  ],
  argumentsMax: 1,
  checkVariables(unknown, parsed) {
    const unset = listUnsetVariables(FLAGS, parsed, process.env);
    // The secret has no flag, and a backup to a directory would silently go unencrypted without it.
    const lacksSecret = !parsed.given.has("secret-file") && !process.env[SECRET_VARIABLE];
    checkSpelling(unknown, lacksSecret ? [...unset, SECRET_VARIABLE] : unset, process.env);
  },
  async run(values, [file], { given }) {
    const { backupFrom: from, to } = values;
    if (to !== "" && (from !== "" || file !== undefined))
      throw new UsageError("--to cannot be combined with --backup-from or FILE");
    if (given.has("keep") && to === "") throw new UsageError("--keep needs --to");
    if (values.time !== "" && from === "") throw new UsageError("--time needs --backup-from");
    if (from !== "") print(await readBackups(values, file));
    else if (to !== "") print(await storeRegistry(values, given));
    else if (file !== undefined) {
      checkLocalFile(file);
      const { counts, record } = await saveRegistry(values, given, file);
      await record();
      print(`Registry saved at ${file}: ${counts}`);
    } else
      throw new UsageError("missing FILE, --to or --backup-from", {
        advice: "see `quorate registry backup --help`",
      });
    return 0;
  },
});

const print = (lines: string): unknown => process.stdout.write(`${lines}\n`);

/**
 * Lists the backups, or writes the newest one to `file` if that is given.
 * @returns the text to print.
 * @throws RefusedError target_not_empty, backup_missing; BackupError.
 */
async function readBackups({ backupFrom: from, secretFile, time }: Values, file?: string): Promise<string> {
  const format = chooseFormat(secretFile, from);
  if (file !== undefined) prepareOutput(file);
  const store = new BackupStore(await openDestination(from), format);
  const all = await store.list();
  const backups = all.filter((each) => time === "" || formatTime(each.time) === time);
  const [newest] = backups;
  if (newest === undefined)
    throw new RefusedError(
      "backup_missing",
      `${from} has no backup of the registry${time && ` from ${time}`}`,
      {
        advice:
          all.length > 0
            ? "omit --time and FILE to list the times"
            : adviseOnLocation(
                from,
                "check the location and the secret; for a cluster's backups, use `quorate backup`",
              ),
      },
    );
  if (file === undefined) {
    const rows = backups.map((each) => [formatTime(each.time), formatHumanBytes(each.bytes)]);
    return alignColumns([["TIME", "SIZE"], ...rows]).join("\n");
  }
  try {
    await store.download(newest.name, file);
  } catch (cause) {
    if (!hasCode(cause, "backup_damaged")) throw cause;
    const older = await store.findIntact(all.filter((each) => each.time < newest.time));
    const advice = older
      ? `for the newest intact backup before it, use --time ${quoteForShell(formatTime(older.time))}`
      : "no older backup is intact";
    throw new RefusedError("backup_damaged", toProblem(cause).problem, { advice, cause });
  }
  return `Backup of ${formatTime(newest.time)} saved at ${file}`;
}

/**
 * Reads the secret that encrypts the backups. It ignores a join URL in QUORATE_SECRET_FILE, because that variable may
 * be set for other commands.
 */
function readSecret(secretFile: string): string | undefined {
  const fromVariable = process.env[SECRET_VARIABLE]?.trim() || undefined;
  if (secretFile === "") return fromVariable;
  const secret = readSecretFile(secretFile);
  return secretFile === process.env["QUORATE_SECRET_FILE"] && hasJoinSecret(secret) ? fromVariable : secret;
}

/**
 * Chooses the encrypted format if there is a secret. A remote location requires that format: it is verified as it arrives, so a
 * hostile bucket cannot make us fill the disk.
 */
function chooseFormat(secretFile: string, location: string): BackupFormat {
  const secret = readSecret(secretFile);
  if (secret === undefined && isRemote(location))
    throw new UsageError("a backup in a bucket or on a remote must be encrypted", {
      advice: "set --secret-file to the file with its secret; `openssl rand -hex 32` creates a new one",
    });
  if (secret === undefined) return PLAIN_FORMAT;
  if (/^[0-9a-f]{64}$/.test(secret)) return createEncryptedFormat(new TokenKey(secret), "discovery");
  throw new UsageError("the secret must be 64 lower-case hex digits, as from `openssl rand -hex 32`");
}

async function storeRegistry(values: Values, given: ReadonlySet<string>): Promise<string> {
  const format = chooseFormat(values.secretFile, values.to);
  const store = new BackupStore(await openDestination(values.to), format);
  const folder = mkdtempSync(join(tmpdir(), "quorate-backup-"));
  try {
    const file = join(folder, REGISTRY_FILE);
    const time = Date.now();
    const { counts, record } = await saveRegistry(values, given, file);
    const name = await store.save({ ...NO_CLUSTER, time }, readFileChunks(file), values.keep);
    await record();
    return `Registry saved in ${store.location} as ${name}: ${counts}`;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

interface SavedRegistry {
  readonly counts: string;
  /** Tells the console about the backup. Call it once the backup is in its final place. Never rejects. */
  readonly record: () => Promise<unknown>;
}

async function saveRegistry(
  values: Values,
  given: ReadonlySet<string>,
  file: string,
): Promise<SavedRegistry> {
  const time = Date.now();
  const { dataDir, store } = findRegistry(values, given);
  const files = collectServiceFiles(dataDir);
  const copy =
    typeof store === "string"
      ? undefined
      : await copyBetween(store, { file, purpose: "backup" }, { isLive: true }, files);
  if (copy?.wasConverted) printNote(CONVERTED_NOTE);
  const { clusters, members } =
    copy?.inventory ?? (await backUpSqlite(join(dataDir, REGISTRY_FILE), file, INDEX_JUMP, files));
  const keys = files.length === 0 ? "" : `, ${plural(files.length, "private key file")}`;
  const record = (): Promise<unknown> =>
    recordBackup(store, time).catch((error: unknown) =>
      process.stderr.write(
        `warning: the backup is complete, but the console will not show it: ${getErrorMessage(error)}\n`,
      ),
    );
  return { counts: `${plural(clusters, "token")}, ${plural(members, "member")}${keys}`, record };
}
