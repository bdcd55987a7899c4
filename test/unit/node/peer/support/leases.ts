/** A lease keeper without leases. */
import type { LeaseKeeper } from "#node/peer/interfaces.ts";

export const NO_LEASES: LeaseKeeper = {
  renew: () => Promise.resolve({ type: "notFound" }),
  timeToLive: () => Promise.resolve({ type: "notFound" }),
};
