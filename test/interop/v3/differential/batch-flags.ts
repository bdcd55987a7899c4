/** With the default batch sizes, a test's few keys fit into one batch, so no restart ever falls between two of them. */
import { seededRandom } from "#test/stress/torture/random.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";

/** Returns a quorate node's batch sizes for this seed. A real etcd keeps its defaults, because it is the reference. */
export function drawBatchFlags(kind: EtcdBinaries, seed: number): readonly string[] {
  if (!isQuorate(kind)) return [];
  const random = seededRandom(seed);
  const pick = (choices: readonly string[]): string | undefined => choices[random.below(choices.length)];
  return [
    `--compaction-batch-limit=${pick(["1", "1", "2", "10", "1000"])}`,
    `--compaction-sleep-interval=${pick(["1ms", "3ms", "10ms"])}`,
    `--backend-batch-limit=${pick(["1", "1", "5", "10000"])}`,
    `--backend-batch-interval=${pick(["1ms", "20ms", "100ms"])}`,
  ];
}

/** A node may present itself as any version of etcd, but only a node is started with a subcommand. */
export const isQuorate = (kind: EtcdBinaries): boolean => kind.command !== undefined;
