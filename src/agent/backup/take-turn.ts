/** Lets one member at a time take a backup. */
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";

const CALL_TIMEOUT_MS = 5000;
/** Another member takes over this long after the death of one that is taking a backup. */
const TURN_TTL_SECONDS = 10;

/**
 * The turn is a lease with a fixed ID. Unlike a lock, it leaves no key in the backup and does not raise the revision.
 * The ID depends on the cluster's, so the lease inside a backup does not delay the cluster that is restored from it.
 * @returns a function that ends the turn, or undefined if another member has it.
 */
export async function takeTurn(
  member: MemberConnection,
  clusterId: bigint,
): Promise<(() => Promise<void>) | undefined> {
  const caller: Parameters<typeof holdLease>[0] = {
    call: (method, request, { timeoutMs }) => member.call(method, request, performance.now() + timeoutMs),
  };
  const grant = holdLease(caller, TURN_TTL_SECONDS, CALL_TIMEOUT_MS, (clusterId >> 1n) | 1n);
  try {
    const { lost, release } = await grant;
    // After its expiry, the ID may be another member's.
    return () => (lost.aborted ? Promise.resolve() : release());
  } catch (error) {
    if (error instanceof EtcdError && error.is("leaseExists")) return undefined;
    // A full database grants no lease, and needs its backup all the more.
    if (error instanceof EtcdError && error.is("noSpace")) return () => Promise.resolve();
    throw error;
  }
}
