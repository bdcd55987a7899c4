/**
 * `snapshot restore`: creates the data directory for a member of a new cluster from a snapshot. quorate, etcd 3.4 and
 * etcd 3.5 can all start from it. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (Restore).
 */

import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { JOIN_URL_VARIABLE } from "#discovery-api/signed/secret-flags.ts";
import { ETCD_PREFIX } from "#etcd-core/config/etcd-dialect.ts";
import { restoreMember } from "#etcd-core/data-dir/restore-member.ts";
import { type FoundedCluster, foundCluster } from "#etcd-core/members/founding.ts";
import { checkSnapshotHash } from "#etcd-core/storage/snapshot-file.ts";
import { boolean, type FlagValues, integer, text, toVariableName } from "#lib/flags/flags.ts";
import { goDecimal, goUrls } from "#lib/flags/go-values.ts";
import { resolveFlagValues, withVariables } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { systemResolver } from "#lib/resolver.ts";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import {
  checkAdvertised,
  checkUnique,
  getOwnPeerUrls,
  parseStaticCluster,
} from "#node/bootstrap/cluster-checks.ts";
import { command } from "../command.ts";
import { ETCDCTL_DIALECT } from "../command-line/etcdctl-dialect.ts";
import { CtlError, ExitCode, getSingleArgument, rejectArguments } from "../exit.ts";
import type { CtlInvocation } from "../global-flags.ts";
import { write } from "../output.ts";
import { checkDirectoryIsEmpty } from "../stopped-member.ts";

const DEFAULT_URL = "http://localhost:2380";
const DISCOVERY_VARIABLES = [
  "ETCD_DISCOVERY",
  "ETCD_DISCOVERY_SRV",
  "ETCD_DISCOVERY_TOKEN",
  "QUORATE_DISCOVERY",
  "QUORATE_SECRET_FILE",
  JOIN_URL_VARIABLE,
];

/** Every ext4 file system has this folder at its root. */
const LOST_AND_FOUND = "lost+found";

/** The flags that a member has too. Each defaults to the member's `ETCD_` variable. */
const MEMBER_FLAGS = {
  name: text("the member's name in --initial-cluster", "default"),
  "data-dir": text("data directory; defaults to NAME.etcd"),
  "wal-dir": text("write-ahead log directory, if separate from the data directory"),
  "initial-advertise-peer-urls": goUrls("comma-separated peer URLs of the member", DEFAULT_URL),
  "initial-cluster": text("names and peer URLs of the initial members", `default=${DEFAULT_URL}`),
  "initial-cluster-token": text("name that distinguishes clusters with the same peer URLs", "etcd-cluster"),
};

const FLAGS = {
  ...MEMBER_FLAGS,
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
  Members of the old cluster are not part of the new one.
  The flags that describe the member default to its variables, such as ETCD_NAME and ETCD_DATA_DIR.`,
  flags: FLAGS,
  async run(session, args, flags) {
    const path = getSingleArgument(args, "snapshot restore requires exactly one argument");
    const values = withMemberVariables(flags, session);
    if (values.markCompacted !== values.bumpRevision > 0)
      rejectArguments("--mark-compacted required if --bump-revision > 0, and only then");
    const { name, skipHashCheck, bumpRevision } = values;
    const bumpTo = bumpRevision > 0 ? (latest: number): number => latest + bumpRevision : undefined;
    const founded = await newCluster(values);
    const dataDir = values.dataDir === "" ? `${name}.etcd` : values.dataDir;
    const walDir = values.walDir === "" ? join(dataDir, "member/wal") : values.walDir;
    checkDirectoryIsEmpty("data-dir", dataDir, [LOST_AND_FOUND]);
    checkDirectoryIsEmpty("wal-dir", walDir, [LOST_AND_FOUND]);
    // The log is built beside its folder and then renamed, which cannot replace a mount point.
    if (existsSync(join(walDir, LOST_AND_FOUND)))
      throw new CtlError(
        ExitCode.error,
        `wal-dir ${JSON.stringify(walDir)} is the root of a volume`,
        `use a folder inside it, such as --wal-dir=${quoteForShell(join(walDir, "wal"))}, for the restore and for the member`,
      );
    if (!skipHashCheck) await checkSnapshotHash(path);
    // Hashing a large file takes long enough for a service manager to start the member in the meantime.
    checkDirectoryIsEmpty("data-dir", dataDir, [LOST_AND_FOUND]);
    const created = [resolve(dataDir), resolve(walDir)].filter((each) => !existsSync(each));
    try {
      const revision = await restoreMember({ path, founded, name, dataDir, walDir, bumpTo });
      write(`restored ${path} as member ${name} in ${dataDir}, at revision ${revision}\n`);
      if (flags.walDir !== "")
        process.stderr.write(`hint: start the member with --wal-dir=${quoteForShell(walDir)}\n`);
    } catch (error) {
      for (const each of created) rmSync(each, { recursive: true, force: true });
      rmSync(join(dataDir, "member"), { recursive: true, force: true });
      throw error;
    }
  },
});

/** Fills in the flags that are not on the command line from the member's variables, and says which it has used. */
function withMemberVariables(
  flags: FlagValues<typeof FLAGS>,
  { typed, environment }: CtlInvocation,
): FlagValues<typeof FLAGS> {
  // A member with a configuration file ignores all other variables.
  if (environment["ETCD_CONFIG_FILE"]) {
    process.stderr.write("warning: ETCD_CONFIG_FILE is not read, so pass the member's settings as flags\n");
    return flags;
  }
  const unset = Object.entries(MEMBER_FLAGS).filter(([name]) => !typed.has(name));
  const dialect = { ...ETCDCTL_DIALECT, variablePrefix: ETCD_PREFIX };
  const given = withVariables(Object.fromEntries(unset), new Map(), environment, dialect);
  if (given.size === 0) return flags;
  const variables = [...given.keys()].map((name) => toVariableName(name, ETCD_PREFIX));
  process.stderr.write(`using ${variables.join(", ")} from the environment\n`);
  // The same peer URLs and the same token, even the default one, result in the same cluster ID.
  const mayRepeatId = given.has("initial-cluster-token") || given.has("initial-cluster");
  if (mayRepeatId && !typed.has("initial-cluster-token"))
    process.stderr.write(
      "warning: if the old cluster was started with the same variables, a member with old data can join the " +
        "new one; keep such members stopped, or restore with a new --initial-cluster-token\n",
    );
  const used = Object.fromEntries(unset.filter(([name]) => given.has(name)));
  const values: FlagValues<typeof FLAGS> = { ...flags, ...resolveFlagValues(used, given) };
  if (typed.has("initial-cluster") || given.has("initial-cluster")) return values;
  if (!given.has("name") && !given.has("initial-advertise-peer-urls")) return values;
  // A member without a member list forms a cluster of its own, unless it finds the others by discovery.
  const alone = values.initialAdvertisePeerUrls.map(({ text: url }) => `${values.name}=${url}`).join(",");
  const discovery = DISCOVERY_VARIABLES.find((name) => environment[name]);
  if (discovery !== undefined)
    rejectArguments(
      `the member uses ${discovery}, so its variables do not list the members of the new cluster`,
      `list them all in --initial-cluster, which is ${alone} for a cluster of one`,
    );
  process.stderr.write(
    `ETCD_INITIAL_CLUSTER is not set, so ${values.name} becomes a cluster of one; for more members, set --initial-cluster\n`,
  );
  return { ...values, initialCluster: alone };
}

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
