/** Something that is had for as long as a lease lives, and given back at the end: a lock, a leadership. */
import { newRangeRequest } from "../../../wire/proto/gen/rpc.ts";
import { ExitCode, Failure } from "../exit.ts";
import { onInterrupt } from "../interrupted.ts";
import { holdLease } from "./keep-alive.ts";
import * as rpc from "./rpc.ts";
import { type Connected, FOREVER } from "./session.ts";

export interface Tenure {
  readonly lease: bigint;
  /** We are interrupted: whoever waits for the tenure gives up. */
  readonly signal: AbortSignal;
  /** Prints the key that stands for it, and keeps it until we are interrupted. @throws Failure with `expired`. */
  readonly keep: (key: Uint8Array, expired: string) => Promise<void>;
}

/** @param ttl Seconds until it ends if this process dies. */
export async function withTenure(
  { client, show }: Connected,
  ttl: number,
  run: (tenure: Tenure) => Promise<void>,
): Promise<void> {
  const { signal, came } = onInterrupt();
  const { id, lost, release } = await holdLease(client, ttl);
  const keep: Tenure["keep"] = async (key, expired) => {
    show("get", { response: await client.call(rpc.range, newRangeRequest({ key }), FOREVER) });
    const isLost = await Promise.race([lost.then(() => true), came.then(() => false)]);
    if (isLost) throw new Failure(ExitCode.error, expired);
  };
  try {
    await run({ lease: id, signal, keep });
  } finally {
    await release();
  }
}
