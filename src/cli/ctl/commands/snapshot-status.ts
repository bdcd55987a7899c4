/** `snapshot status`: summarizes a snapshot or an etcd database. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (Status). */

import { readBbolt } from "#etcd-core/bbolt/reader.ts";
import { type BboltStatus, computeBboltStatus } from "#etcd-core/storage/bbolt-status.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { command } from "../command.ts";
import { getSingleArgument } from "../exit.ts";
import { field } from "../printers/fields.ts";
import type { Formats } from "../printers/formats.ts";
import { rowFormats } from "../printers/table.ts";

const STATUS: Formats<BboltStatus> = {
  ...rowFormats<BboltStatus, BboltStatus>(
    (status) => [status],
    [
      ["HASH", ({ hash }) => hash.toString(16)],
      ["REVISION", ({ revision }) => revision],
      ["TOTAL KEYS", ({ totalKey }) => totalKey],
      ["TOTAL SIZE", ({ totalSize }) => formatHumanBytes(totalSize)],
    ],
  ),
  json: (status) => JSON.stringify(status),
  fields: ({ hash, revision, totalKey, totalSize }) => [
    field("Hash", hash),
    field("Revision", revision),
    field("Keys", totalKey),
    field("Size", totalSize),
  ],
};

export const snapshotStatus = command({
  usage: "status <filename>",
  more: `Columns: hash, revision, number of keys, size. Reads the whole file and reports damage.
  Only 'snapshot restore' verifies the trailing checksum.`,
  run(session, args) {
    const path = getSingleArgument(args, "snapshot status requires exactly one argument");
    session.print(STATUS, readBbolt(path, computeBboltStatus));
  },
});
