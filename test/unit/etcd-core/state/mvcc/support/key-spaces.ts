/** Keyspaces for tests of sizes and limits. */

import { create } from "@bufbuild/protobuf";
import { PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { PlainLeases } from "./leases.ts";

/** These keys sort by their number. */
export const formatNumberedKey = (number: number): string => String(number).padStart(5, "0");

/** Puts the keys from `formatNumberedKey(0)` on, each in a revision of its own. */
export function createFilledKeySpace(keys: number, valueBytes = 0): KeySpace {
  const space = runToEnd(KeySpace.openInSteps(new MemoryBackend(), new PlainLeases(new Set())));
  const value = new Uint8Array(valueBytes);
  for (let number = 0; number < keys; number += 1)
    space.put(create(PutRequestSchema, { key: Buffer.from(formatNumberedKey(number)), value }));
  return space;
}
