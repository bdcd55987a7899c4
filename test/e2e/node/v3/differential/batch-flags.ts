/** With the default batch sizes, a test's few keys fit into one batch, so no restart ever falls between two of them. */
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";

/**
 * Returns a quorate node's batch sizes for this seed. A real etcd keeps its defaults, because it is the reference.
 * @param slowPause A pause between two batches of a compaction that makes it last until the test's next restart.
 */
export function drawBatchFlags(kind: EtcdBinaries, seed: number, slowPause: string): readonly string[] {
  if (!isQuorate(kind)) return [];
  // A test runs only a few consecutive seeds, so they take turns. Sixty of them cover every combination.
  const pick = (choices: readonly string[]): string | undefined => choices[seed % choices.length];
  return [
    `--compaction-batch-limit=${pick(["1000", "1", "2", "1", "10"])}`,
    `--compaction-sleep-interval=${pick(["1ms", slowPause, slowPause, slowPause])}`,
    `--backend-batch-limit=${pick(["10000", "1", "5"])}`,
  ];
}

/** A node may present itself as any version of etcd, but only a node is started with a subcommand. */
export const isQuorate = (kind: EtcdBinaries): boolean => kind.command !== undefined;
