/** `snapshot status`: summarizes a snapshot or an etcd database. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (Status). */
import { bboltStatus } from "#node/storage/backend/bbolt-status.ts";
import { BboltReader } from "#node/storage/bbolt/reader.ts";
import { command } from "../command.ts";
import { singleArgument } from "../exit.ts";
import { write } from "../output.ts";

export const snapshotStatus = command({
  usage: "status <filename>",
  more: `Columns: hash, revision, number of keys, size. Reads the whole file and reports damage.
  Only 'snapshot restore' verifies the trailing checksum.`,
  async run(session, args) {
    const path = singleArgument(args, "snapshot status requires exactly one argument");
    const print = await session.printer();
    const reader = BboltReader.open(path);
    try {
      write(print("snapshotStatus", bboltStatus(reader)));
    } finally {
      reader.close();
    }
  },
});
