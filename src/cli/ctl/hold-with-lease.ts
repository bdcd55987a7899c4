/** Holds a lock or a leadership with a lease, and releases it at the end. */

import { once } from "node:events";
import { holdLease } from "#etcd-api/client/hold-lease.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { CtlError, ExitCode } from "./exit.ts";
import { GET } from "./printers/keys.ts";
import { type CtlSession, NO_TIMEOUT } from "./session.ts";

export interface LeaseHold {
  readonly lease: bigint;
  /** Aborts when the process is interrupted. */
  readonly signal: AbortSignal;
  /**
   * Prints the key and holds it until the process is interrupted.
   * @throws CtlError with the message `expired` if the lease is lost first.
   */
  readonly keep: (key: Uint8Array, expired: string) => Promise<void>;
}

/**
 * Grants a lease, keeps it alive during `run`, and then releases it.
 * @param ttl The seconds until the lease expires if this process dies.
 */
export async function holdWithLease(
  session: CtlSession,
  ttl: number,
  run: (hold: LeaseHold) => Promise<void>,
): Promise<void> {
  const client = await session.client();
  const signal = session.trapInterrupts();
  const { id, lost, release } = await holdLease(client, ttl, Number.POSITIVE_INFINITY);
  const keep: LeaseHold["keep"] = async (key, expired) => {
    await session.callAndPrint(KV.method.range, { key }, GET, NO_TIMEOUT);
    if (!lost.aborted && !signal.aborted) await Promise.race([once(lost, "abort"), once(signal, "abort")]);
    if (lost.aborted) throw new CtlError(ExitCode.error, expired);
  };
  try {
    await run({ lease: id, signal, keep });
  } finally {
    await release();
  }
}
