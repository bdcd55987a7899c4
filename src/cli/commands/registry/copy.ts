/** `quorate registry copy`: moves the discovery service's registry between stores, and restores backups. */

import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { defineCommand, printNote } from "#cli/support/command.ts";
import { ADMIN_KEY_FILE, REGISTRY_FILE } from "#discovery/config/serve-flags.ts";
import {
  buildEtcdStoreOptions,
  parsePrefix,
  STORE_ACCESS_FLAGS,
  type StoreAccessFlags,
} from "#discovery/config/store-flags.ts";
import { copyBetween, type RegistryAddress } from "#discovery/registry/copy/copy-between.ts";
import { CONVERTED_NOTE } from "#discovery/registry/copy/copy-registry.ts";
import { describePause } from "#discovery/registry/pause-tokens.ts";
import {
  isBackup,
  markAsCurrent,
  readPackedFiles,
  restoreServiceFiles,
  unpackServiceFiles,
} from "#discovery/registry/sqlite/service-files.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { boolean, text, withoutVariable } from "#lib/flags/flags.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { openLiveLines } from "#lib/terminal/live-lines.ts";
import { formatProgressBar } from "#lib/terminal/progress-bar.ts";
import { ProgressLine } from "#lib/terminal/progress-line.ts";

const FLAGS = {
  Copy: {
    from: text("data directory, backup file or etcd cluster to read", "", "DIR|FILE|URL"),
    to: text("data directory or etcd cluster to write; it must not contain a registry", "", "DIR|URL"),
    "to-prefix": {
      ...text("prefix in the target cluster; defaults to --store-prefix", "", "PREFIX"),
      parse: parsePrefix,
    },
    "keys-to": text(
      "data directory for the admin key and certificate in a backup, if --to is an etcd cluster",
      "",
      "DIR",
    ),
    live: boolean("copy the source even though it is still in use; later changes are not copied"),
    reopen: withoutVariable(
      boolean(
        "let the waiting tokens of a backup or a --live source take new founders; only safe if none has registered since",
      ),
    ),
  },
  etcd: STORE_ACCESS_FLAGS,
};

const USAGE = "quorate registry copy --from DIR|FILE|URL --to DIR|URL [FLAGS]";

const HELP = `quorate registry copy: copy the registry to another store, or restore a backup

Usage: ${USAGE}

Name an etcd cluster by its client URLs, separated by commas, or as \`srv://DOMAIN\`.
Stop the service first. Waiting members continue when it returns at the same URL.
The target becomes usable only after it is verified. If a copy is interrupted, repeat it.
The admin key, ACME account key and certificate in a backup are restored too.
An SQLite source needs its own size in free space in \`TMPDIR\`.
To copy between etcd clusters with different credentials, go through a directory.

A backup lacks the DNS tokens and edits that are newer, and their clusters lose their quorum without
those names. Each owner can put them back by repeating /new with the same Idempotency-Key, and then
\`PUT $URL/members\`. You can also run \`quorate token restore\`. See \`quorate docs host/backup restore-the-service\`.
`;

const AFTER_RESTORE =
  "DNS tokens that were created or edited since the backup have lost their names or edits; " +
  "their owners can repeat /new with the same Idempotency-Key and then PUT $URL/members, or you can run `quorate token restore`; " +
  "also force a transfer on any DNS secondaries (see `quorate docs host/backup restore-the-service`)";

export const copy = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Move the registry from SQLite to etcd\nquorate registry copy --from quorate-data --to https://a:2379,https://b:2379",
    "# Move it back\nquorate registry copy --from srv://etcd.example.com --to quorate-data",
    "# Restore a backup\nquorate registry copy --from registry.db --to quorate-data",
  ],
  async run({ from, to, toPrefix, keysTo, live, reopen, ...access }) {
    if (from === "" || to === "")
      throw new UsageError("missing --from or --to", { advice: `usage: ${USAGE}` });
    const source = parseRegistryAddress(from, access);
    const target = parseRegistryAddress(to, { ...access, storePrefix: toPrefix || access.storePrefix });
    if ("file" in source && !existsSync(source.file))
      throw new RefusedError("registry_missing", `there is no registry in ${from}`, {
        advice: "set --from to a data directory, a backup or a URL",
      });
    if ("file" in source && source.file.endsWith(".backup"))
      throw new UsageError(`${from} is an encrypted backup`, {
        advice: `decrypt it with \`quorate registry backup --backup-from ${quoteForShell(dirname(from))} --secret-file FILE registry.db\`, and copy registry.db`,
      });
    if ("file" in target && keysTo !== "") throw new UsageError("--keys-to needs an etcd cluster in --to");
    const files = "file" in source ? readPackedFiles(source.file) : [];
    const dropsFiles = !("file" in target) && files.length > 0 && keysTo === "";
    // Every front end generates an admin key, so a restore can do without the backup's.
    if (dropsFiles && files.some(({ path }) => path !== ADMIN_KEY_FILE))
      throw new UsageError(`${from} also holds the service's keys, which are not kept in etcd`, {
        advice: "set --keys-to to the service's data directory",
      });
    const pauses = !reopen && (live || ("file" in source && isBackup(source.file)));
    const changes = dropsFiles
      ? [
          "the admin key in the backup was not restored, because --keys-to is not set; each front end keeps its own",
        ]
      : [];
    const line = new ProgressLine(await openLiveLines(process.stderr));
    const { inventory, wasConverted } = await copyBetween(
      source,
      target,
      {
        isLive: live,
        pauses,
        onProgress: (step, done, count) => line.show(`${step} ${formatProgress(done, count)}`),
        // Restore the keys before the copy is published, because a published copy cannot be repeated. An SQLite
        // registry carries its keys inside.
        beforePublish: () => {
          if (keysTo !== "") changes.push(...restoreServiceFiles(files, keysTo));
        },
      },
      files,
    ).finally(() => line.end());
    if ("file" in target) {
      changes.push(...unpackServiceFiles(target.file));
      markAsCurrent(target.file);
    }
    if (pauses && inventory.paused > 0) changes.push(describePause(inventory.paused));
    process.stdout.write(`Registry copied and verified: ${inventory.summary}\n`);
    if (wasConverted) printNote(CONVERTED_NOTE);
    for (const change of changes) printNote(change);
    // Warn for any source in etcd, because we cannot detect an idle front end there.
    if (live || !("file" in source))
      printNote("later changes to the source are not copied; serve only one of the two registries");
    else if (source.file === from) printNote(AFTER_RESTORE);
    return 0;
  },
});

function parseRegistryAddress(given: string, access: StoreAccessFlags): RegistryAddress {
  const [, domain] = /^srv:\/\/([^@]*)$/.exec(given) ?? [];
  // HOST:PORT is an endpoint that lacks its scheme, not the name of a new directory.
  if (/:\/\/|^[^/]+:\d+$/.test(given))
    return buildEtcdStoreOptions(domain ?? given.split(",").map((url) => url.trim()), access);
  const isFile = existsSync(given) && statSync(given).isFile();
  return { file: isFile ? given : join(given, REGISTRY_FILE), purpose: "registry" };
}

/**
 * Returns a progress bar for a terminal. Otherwise it rounds down to steps of 25%, so that a log only gets a few lines.
 */
function formatProgress(done: number, count: number): string {
  return process.stderr.isTTY ? formatProgressBar(done, count) : `${25 * Math.floor((4 * done) / count)}%`;
}
