/**
 * `snapshot restore`: creates the data directory for a member of a new cluster from a snapshot. quorate, etcd 3.4 and
 * etcd 3.5 can all start from it. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (Restore).
 */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { EnvironmentError, messageOf, RefusedError, UsageError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { boolean, type FlagValues, integer, text } from "#lib/flags/flags.ts";
import { goDecimal, goUrls } from "#lib/flags/go-values.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { systemResolver } from "#lib/resolver.ts";
import { checkAdvertised, checkUnique, ownUrls, staticCluster } from "#node/bootstrap/cluster-checks.ts";
import { Cluster } from "#node/membership/cluster.ts";
import { type FoundedCluster, foundCluster, foundingEntries } from "#node/membership/founding.ts";
import { encodeMemberContext } from "#node/membership/member-json.ts";
import { TreeStore } from "#node/state/v2store/tree-store.ts";
import {
  latestRevision,
  type RestoreOptions,
  restoredBuckets,
} from "#node/storage/backend/restored-database.ts";
import { checkSnapshotHash } from "#node/storage/backend/snapshot-file.ts";
import { BboltReader } from "#node/storage/bbolt/reader.ts";
import { layOutFile } from "#node/storage/bbolt/writer.ts";
import { SnapshotFolder } from "#node/storage/snap/snapshot-folder.ts";
import { createWal } from "#node/storage/wal/wal.ts";
import { type ConfState, EMPTY_CONF_STATE } from "#raft/conf.ts";
import { confChangeIn } from "#raft/conf-entry.ts";
import type { Snapshot } from "#raft/message.ts";
import { RetryingResolver } from "#wire/client/retrying-resolver.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { command } from "../command.ts";
import { refuse, singleArgument } from "../exit.ts";
import { write } from "../output.ts";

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
    const path = singleArgument(args, "snapshot restore requires exactly one argument");
    if (values.markCompacted !== values.bumpRevision > 0)
      refuse("--mark-compacted required if --bump-revision > 0, and only then");
    const { name, skipHashCheck, bumpRevision } = values;
    const founded = await newCluster(values);
    const dataDir = values.dataDir === "" ? `${name}.etcd` : values.dataDir;
    const walDir = values.walDir === "" ? join(dataDir, "member/wal") : values.walDir;
    refuseUsed("data-dir", dataDir);
    refuseUsed("wal-dir", walDir);
    const made = [dataDir, walDir].filter((each) => !existsSync(each));
    try {
      if (!skipHashCheck) await checkSnapshotHash(path);
      const revision = await writeMember({ path, founded, name, dataDir, walDir, bumpRevision });
      write(`restored ${path} as member ${name} in ${dataDir}, at revision ${revision}\n`);
      const how =
        values.walDir === "" ? "without --wal-dir, or restore again with it" : `with --wal-dir=${walDir}`;
      process.stderr.write(`hint: the new log is in ${walDir}; start the member ${how}\n`);
    } catch (error) {
      for (const each of made) rmSync(each, { recursive: true, force: true });
      rmSync(join(dataDir, "member"), { recursive: true, force: true });
      throw error;
    }
  },
});

/** @throws RefusedError with etcd's message. */
async function newCluster(flags: FlagValues<typeof FLAGS>): Promise<FoundedCluster> {
  const cluster = staticCluster(flags.initialCluster, flags.initialClusterToken);
  ownUrls(cluster, flags.name);
  checkUnique(cluster);
  const resolver = new RetryingResolver(systemResolver, silentLogger, new AbortController().signal);
  const advertised = flags.initialAdvertisePeerUrls.map((url) => url.text);
  await checkAdvertised(cluster, flags.name, advertised, resolver);
  return foundCluster(cluster.members, cluster.token);
}

/** @throws RefusedError dir_used */
function refuseUsed(flag: string, directory: string): void {
  if (!existsSync(directory)) return;
  try {
    if (readdirSync(directory).length === 0) return;
  } catch (error) {
    throw used(flag, directory, error);
  }
  throw used(flag, directory);
}

const used = (flag: string, directory: string, cause?: unknown): RefusedError =>
  new RefusedError("dir_used", `${flag} ${JSON.stringify(directory)} not empty or could not be read`, {
    cause,
  });

interface NewMember {
  readonly path: string;
  readonly founded: FoundedCluster;
  readonly name: string;
  readonly dataDir: string;
  readonly walDir: string;
  readonly bumpRevision: number;
}

/** Writes the log last, because a directory without a log does not count as a member's. @returns the revision. */
async function writeMember({
  path,
  founded,
  name,
  dataDir,
  walDir,
  bumpRevision,
}: NewMember): Promise<number> {
  const snapshots = join(dataDir, "member/snap");
  for (const folder of [snapshots, dirname(walDir)]) makeFolder(folder);
  const entries = foundingEntries(founded.members);
  const [first] = founded.members;
  const own = founded.members.find((member) => member.name === name);
  const last = entries.at(-1);
  if (first === undefined || own === undefined || last === undefined) throw new UsageError("no members");
  const { index, term } = last;
  const confState = { ...EMPTY_CONF_STATE, voters: founded.members.map(({ id }) => id) };
  const data = membersAsTree(founded);

  const reader = BboltReader.open(path);
  let latest: number;
  try {
    latest = latestRevision(reader);
    const bumpTo = bumpRevision > 0 ? latest + bumpRevision : undefined;
    const members = founded.members.map((member) => ({
      key: Buffer.from(formatId(member.id)),
      value: encodeMemberContext(member),
    }));
    const restoring: RestoreOptions = { index, term, members, confState: confStateJson(confState), bumpTo };
    const { chunks } = layOutFile(restoredBuckets(reader, restoring), 1);
    await writeFileDurably(join(snapshots, "db"), 0o600, chunks());
  } finally {
    reader.close();
  }

  const folder = await SnapshotFolder.open(snapshots, silentLogger);
  await folder.save({ index, term, confState, data } satisfies Snapshot);
  const founding = { entries, hardState: { term, vote: first.id, commit: index } };
  const metadata = { nodeId: own.id, clusterId: founded.id };
  const wal = await createWal({ directory: walDir, logger: silentLogger }, metadata, founding);
  try {
    await wal.mark({ index, term, confState });
  } finally {
    await wal.close();
  }
  return latest + bumpRevision;
}

function makeFolder(folder: string): void {
  try {
    makeDirectory(folder);
  } catch (error) {
    const why = messageOf(error);
    throw new EnvironmentError("data_dir", `cannot create ${folder}: ${why}`, { cause: error });
  }
}

/** The v2 store of the new cluster: its members, and no keys. */
function membersAsTree(founded: FoundedCluster): Uint8Array {
  const store = new TreeStore();
  const cluster = new Cluster(founded.id, store);
  for (const entry of foundingEntries(founded.members)) {
    const change = confChangeIn(entry);
    if (change?.version === 1) cluster.apply(change, 0n);
  }
  return store.save();
}

/** Encodes a ConfState as Go's JSON encoder does. */
const confStateJson = ({ voters, autoLeave }: ConfState): string =>
  `{"voters":[${voters.join(",")}],"auto_leave":${autoLeave}}`;
