/** How well a member's ports are protected. Pure. */

/**
 * `plain`: no TLS. `tls`: TLS that lets in callers without a certificate. `own-ca`: mutual TLS with the operator's
 * certificates. `derived`: mutual TLS with certificates from the join URL. The last two are equally strong.
 */
export const PROTECTION_LEVELS = ["plain", "tls", "own-ca", "derived"] as const;
export type ProtectionLevel = (typeof PROTECTION_LEVELS)[number];

export const SIDES = ["peer", "client"] as const;
export type Side = (typeof SIDES)[number];

/** The protection of a member's peer side and client side. Each side has the level of its weakest URL. */
export interface Protection extends Readonly<Record<Side, ProtectionLevel>> {
  /** The levels without loopback addresses and Unix sockets. Absent if they are the same. */
  readonly remote?: Readonly<Record<Side, ProtectionLevel>> | undefined;
  /** `--allow-less-protection` */
  readonly allowsLess?: boolean | undefined;
}

export function isSameProtection(a: Protection | undefined, b: Protection): boolean {
  const isSame = (side: Side): boolean => a?.[side] === b[side] && a.remote?.[side] === b.remote?.[side];
  return SIDES.every(isSame) && Boolean(a?.allowsLess) === Boolean(b.allowsLess);
}
