/**
 * `snapshot restore`: creates the data directory for a member of a new cluster from a snapshot. quorate, etcd 3.4 and
 * etcd 3.5 can all start from it. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (Restore).
 */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type FoundedCluster, foundCluster } from "#etcd/members/founding.ts";
import { boolean, type FlagValues, integer, text } from "#lib/flags/flags.ts";
import { goDecimal, goUrls } from "#lib/flags/go-values.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { systemResolver } from "#lib/resolver.ts";
import {
  checkAdvertised,
  checkUnique,
  getOwnPeerUrls,
  parseStaticCluster,
} from "#node/bootstrap/cluster-checks.ts";
import { restoreMember } from "#node/member/data/restore-member.ts";
import { checkSnapshotHash } from "#node/storage/snapshot-file.ts";
import { RetryingResolver } from "#wire/client/retrying-resolver.ts";
import { command } from "../command.ts";
import { getSingleArgument, rejectArguments } from "../exit.ts";
import { write } from "../output.ts";
import { checkDirectoryIsEmpty } from "../stopped-member.ts";

const DEFAULT_URL = "http://localhost:2380";

const FLAGS = {
  name: text("the member's name in --initial-cluster", "default"),
  "data-dir": text("data directory; defaults to NAME.etcd"),
  "wal-dir": text("write-ahead log directory, if separate from the data directory"),
  "initial-advertise-peer-urls": goUrls("comma-separated peer URLs of the member", DEFAULT_URL),
  "initial-cluster": text("names and peer URLs of the initial members", `default=${DEFAULT_URL}`),
  "initial-cluster-token": text("name that distinguishes clusters with the same peer URLs", "etcd-cluster"),
  "skip-hash-check": boolean("accept a file without a checksum, such as a copy of member/snap/db"),
  "bump-revision": integer(
    "amount to add to the revision, so that revisions are not reused",
    0,
    0,
    Number.MAX_SAFE_INTEGER,
  ),
  "mark-compacted": boolean("mark earlier revisions as compacted; required with --bump-revision"),
  "initial-memory-map-size": goDecimal("no effect; accepted for compatibility with etcdctl"),
};

export const snapshotRestore = command({
  usage: "restore <filename> [options]",
  more: `Run this once per member, with the same file, --initial-cluster and --initial-cluster-token.
  Then start 'quorate node' or etcd with the same --name, --data-dir and --wal-dir.
  Members of the old cluster are not part of the new one.`,
  flags: FLAGS,
  async run(_session, args, values) {
    const path = getSingleArgument(args, "snapshot restore requires exactly one argument");
    if (values.markCompacted !== values.bumpRevision > 0)
      rejectArguments("--mark-compacted required if --bump-revision > 0, and only then");
    const { name, skipHashCheck, bumpRevision } = values;
    const bumpTo = bumpRevision > 0 ? (latest: number): number => latest + bumpRevision : undefined;
    const founded = await newCluster(values);
    const dataDir = values.dataDir === "" ? `${name}.etcd` : values.dataDir;
    const walDir = values.walDir === "" ? join(dataDir, "member/wal") : values.walDir;
    checkDirectoryIsEmpty("data-dir", dataDir);
    checkDirectoryIsEmpty("wal-dir", walDir);
    const created = [dataDir, walDir].filter((each) => !existsSync(each));
    try {
      if (!skipHashCheck) await checkSnapshotHash(path);
      const revision = await restoreMember({ path, founded, name, dataDir, walDir, bumpTo });
      write(`restored ${path} as member ${name} in ${dataDir}, at revision ${revision}\n`);
      const how =
        values.walDir === "" ? "without --wal-dir, or restore again with it" : `with --wal-dir=${walDir}`;
      process.stderr.write(`hint: the new log is in ${walDir}; start the member ${how}\n`);
    } catch (error) {
      for (const each of created) rmSync(each, { recursive: true, force: true });
      rmSync(join(dataDir, "member"), { recursive: true, force: true });
      throw error;
    }
  },
});

/** Validates the flags, and computes the IDs of the new cluster. @throws RefusedError with etcd's message. */
async function newCluster(flags: FlagValues<typeof FLAGS>): Promise<FoundedCluster> {
  const cluster = parseStaticCluster(flags.initialCluster, flags.initialClusterToken);
  getOwnPeerUrls(cluster, flags.name);
  checkUnique(cluster);
  const resolver = new RetryingResolver(systemResolver, silentLogger, new AbortController().signal);
  const advertised = flags.initialAdvertisePeerUrls.map((url) => url.text);
  await checkAdvertised(cluster, flags.name, advertised, resolver);
  return foundCluster(cluster.members, cluster.token);
}
