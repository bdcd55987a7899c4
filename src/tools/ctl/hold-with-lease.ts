/** Holds a lock or a leadership with a lease, and releases it at the end. */

import { once } from "node:events";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import { KV, newRangeRequest } from "#wire/proto/gen/rpc.ts";
import { ExitCode, Failure } from "./exit.ts";
import { onInterrupt } from "./interruption.ts";
import { type Connected, NO_TIMEOUT } from "./session.ts";

export interface LeaseHold {
  readonly lease: bigint;
  /** Aborts when the process is interrupted. */
  readonly signal: AbortSignal;
  /** Prints the key and holds it until the process is interrupted. @throws Failure with `expired`. */
  readonly keep: (key: Uint8Array, expired: string) => Promise<void>;
}

/** @param ttl The seconds until the lease expires if this process dies. */
export async function holdWithLease(
  { client, show }: Connected,
  ttl: number,
  run: (hold: LeaseHold) => Promise<void>,
): Promise<void> {
  const { signal, received } = onInterrupt();
  const { id, lost, release } = await holdLease(client, ttl, Number.POSITIVE_INFINITY);
  const keep: LeaseHold["keep"] = async (key, expired) => {
    show("get", { response: await client.call(KV.Range, newRangeRequest({ key }), NO_TIMEOUT) });
    if (!lost.aborted) await Promise.race([once(lost, "abort"), received]);
    if (lost.aborted) throw new Failure(ExitCode.error, expired);
  };
  try {
    await run({ lease: id, signal, keep });
  } finally {
    await release();
  }
}
