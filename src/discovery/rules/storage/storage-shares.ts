/** How much of the registry one network may hold. "The storage limit" in docs/internals/registry.md explains the numbers. Pure. */

const KIB = 1024;
/** This fraction of the registry is reserved for clients with a key. */
export const KEYED_FRACTION = 1 / 16;
/** An address may hold at least this much, which is a few tokens. With less free space, the registry is full. */
export const ADDRESS_BYTES_MIN = 32 * KIB;
/** The addresses of a network may together hold at least this much. */
const NETWORK_BYTES_MIN = 128 * KIB;
/** A network may hold this fraction of the space that is still free, so its share shrinks as the registry fills. */
const NETWORK_FRACTION = 1 / 8;
/**
 * Addresses that hold little may exceed their network's share by this factor, so that one heavy address cannot lock out
 * the rest of its network.
 */
const QUIET_ADDRESSES_FACTOR = 1.25;
const ADDRESSES_PER_NETWORK = 256;
/** Pinned bytes have no separate limit until they take up this fraction of the registry. */
const PINNED_FREELY_UNTIL = 1 / 8;
/** After that, a network may pin this fraction of the space that is not pinned yet. */
const PINNED_FRACTION = 1 / 80;
/** Enough for a signed token and a few bootstraps, even in a store that keeps old versions. */
const PINNED_BYTES_MIN = 96 * KIB;
/**
 * Permanent tokens without a key may take this fraction of the registry. Neither time nor eviction frees them, so
 * without a total, an attacker with enough networks could fill the registry for good.
 */
export const PERMANENT_FRACTION = 1 / 2;
/**
 * Eviction starts when the free fraction of the registry falls below `EVICT_BELOW`, and frees space up to
 * `EVICT_UNTIL`.
 */
const EVICT_BELOW = 1 / 4;
const EVICT_UNTIL = 1 / 3;
const ORDINARY_FRACTION = 1 / 4096;
const ORDINARY_BYTES_MIN = 64 * KIB;

/** The bytes that a client's network and its address would hold after a change. */
export interface Holding {
  readonly network: number;
  readonly address: number;
}

/**
 * Returns the bytes that one network may hold.
 * @param free The bytes that clients without a key can still use.
 */
export function getShare(free: number): number {
  return free * NETWORK_FRACTION;
}

/**
 * Returns a network's share of the bytes that eviction may be unable to free. See `forEachCharge` in stored-size.ts.
 * @param room The size of the registry without the part for clients with a key.
 * @param pinned The pinned bytes of all clients, including the change.
 */
export function getPinnedShare(room: number, pinned: number): number {
  if (pinned <= room * PINNED_FREELY_UNTIL) return Number.POSITIVE_INFINITY;
  return Math.max(PINNED_BYTES_MIN, (room - pinned) * PINNED_FRACTION);
}

export function fitsShare({ network, address }: Holding, share: number): boolean {
  if (network <= share) return true;
  const isQuiet = address <= Math.max(ADDRESS_BYTES_MIN, share / ADDRESSES_PER_NETWORK);
  return isQuiet && network <= Math.max(NETWORK_BYTES_MIN, share * QUIET_ADDRESSES_FACTOR);
}

/** Returns the bytes that eviction should free, which is 0 unless room is short. */
export function getShortage(room: number, charged: number): number {
  const free = room - charged;
  return free < room * EVICT_BELOW ? Math.ceil(room * EVICT_UNTIL - free) : 0;
}

/**
 * Returns how many bytes count as ordinary use. A network whose own tokens take no more than this loses nothing to
 * eviction.
 */
export function getOrdinaryBytes(room: number): number {
  return Math.max(ORDINARY_BYTES_MIN, Math.floor(room * ORDINARY_FRACTION));
}
