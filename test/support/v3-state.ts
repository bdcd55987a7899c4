/** In-memory v3 state machines for tests. */

import type { LessorOptions } from "#etcd-core/state/lease/lessor.ts";
import { V3Machine, type V3Options } from "#etcd-core/state/v3-machine.ts";
import { type Backend, BUCKETS } from "#etcd-core/storage/backend.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "./memory-backend.ts";

const NO_CHECKPOINTS = { checkpointMs: undefined, isCheckpointKept: false };

export function copyBackend(backend: Backend): MemoryBackend {
  const copy = new MemoryBackend();
  for (const { main, sub, isTombstone, value } of backend.revisions(0))
    copy.putRevision(main, sub, isTombstone, value);
  for (const bucket of BUCKETS)
    for (const [key, value] of backend.entries(bucket)) copy.put(bucket, key, value);
  return copy;
}

export const V3_OPTIONS: V3Options = {
  leases: { minTtl: 2, retryMs: 7_000, ...NO_CHECKPOINTS },
  auth: { tokens: undefined, hashPassword: (password) => `hash of ${password}` },
  quotaBytes: 1_000_000,
};

export function openV3(
  backend: Backend = new MemoryBackend(),
  checkpoints: Pick<LessorOptions, "checkpointMs" | "isCheckpointKept"> = NO_CHECKPOINTS,
): V3Machine {
  return runToEnd(
    V3Machine.openInSteps(backend, { ...V3_OPTIONS, leases: { ...V3_OPTIONS.leases, ...checkpoints } }),
  );
}
