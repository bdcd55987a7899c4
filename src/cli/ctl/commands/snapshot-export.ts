/**
 * `snapshot export`: writes a stopped member's v3 database in etcd's format. The result is either a snapshot or
 * `member/snap/db`, from which etcd continues where the member stopped.
 */

import { exportForEtcd, exportSnapshot } from "#etcd-core/storage/export-backend.ts";
import { text } from "#lib/flags/flags.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { write } from "../output.ts";
import { withStoppedMember } from "../stopped-member.ts";

export const snapshotExport = command({
  usage: "export --data-dir <directory> [filename]",
  more: `Without a filename, writes DIRECTORY/member/snap/db, so that etcd 3.5 can start on the directory.
  You can switch back to quorate later. With a filename, writes a snapshot like 'snapshot save'.
  Neither file includes log entries newer than the database; etcd replays those from the log.`,
  flags: {
    "data-dir": text("data directory of the stopped member"),
    "wal-dir": text("write-ahead log directory, if separate from the data directory"),
  },
  async run(_session, [file, ...more], { dataDir, walDir }) {
    if (dataDir === "" || more.length > 0)
      rejectArguments("snapshot export needs --data-dir and at most one filename");
    const { path, revision, consistentIndex, bytes } = await withStoppedMember(
      { dataDir, walDir },
      (folder) => (file === undefined ? exportForEtcd(folder) : exportSnapshot(folder, file)),
    );
    write(
      `exported ${path}: ${bytes} bytes, revision ${revision}, up to entry ${consistentIndex} of the log\n`,
    );
  },
});
