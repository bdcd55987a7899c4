/** Flags for members under load. Low limits make them take and send snapshots during the test. */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { drawBatchFlags } from "#test/e2e/node/v3/differential/batch-flags.ts";
import { type EtcdBinaries, etcd34 } from "#test/support/lab/binaries.ts";

const isOld = (kind: EtcdBinaries): boolean => etcd34.type === "found" && kind === etcd34.value;

/** The entries that a leader of this kind retains after a snapshot. etcd 3.4 has no flag for this. */
export const getCatchUpEntries = (kind: EtcdBinaries): number => (isOld(kind) ? 5000 : 100);
export const SNAPSHOT_COUNT = 300;

/** Returns a function that gives a member the flags of `getLoadFlags` and the batch sizes that the seed draws. */
export function createSeededFlags(seed: number): (kind: EtcdBinaries) => readonly string[] {
  return (kind) => [...getLoadFlags(kind), ...drawBatchFlags(kind, seed, "300ms")];
}

export function getLoadFlags(kind: EtcdBinaries): readonly string[] {
  const flags = ["--snapshot-count", String(SNAPSHOT_COUNT), "--bcrypt-cost", "4"];
  // The strict check would block adding a member for 5 s after each start.
  flags.push("--strict-reconfig-check=false");
  if (isOld(kind)) return flags;
  const prefix = isVersionAtLeast(kind.version, "3.6") ? "" : "experimental-";
  return [...flags, `--${prefix}snapshot-catchup-entries`, String(getCatchUpEntries(kind))];
}
