/** Lets one member at a time take a backup. */
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";

const CALL_TIMEOUT_MS = 5000;
/** If a member dies while it takes a backup, another member can take over after this time. */
const TURN_TTL_SECONDS = 10;

/**
 * Tries to take the turn, which is a lease with a fixed ID. Unlike a lock, a lease leaves no key in the backup and does
 * not raise the revision. The ID depends on the cluster ID, so the lease inside a backup does not delay a cluster that
 * is restored from it.
 * @returns a function that ends the turn, or undefined if another member holds it.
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
    // Do not revoke a lease that has expired, because another member may have taken the same ID since.
    return () => (lost.aborted ? Promise.resolve() : release());
  } catch (error) {
    if (error instanceof EtcdError && error.is("leaseExists")) return undefined;
    // A full database grants no leases, but urgently needs a backup, so go ahead without the turn.
    if (error instanceof EtcdError && error.is("noSpace")) return () => Promise.resolve();
    throw error;
  }
}
