/** A CA of the operator's, for either the client ports or the peer ports of a fleet. */
import { type Certificate, makeAuthority } from "#test/support/lab/certificates.ts";
import type { Lab } from "#test/support/lab/lab.ts";

export interface OwnAuthority {
  /** With these flags, a member demands a certificate from this CA. */
  readonly etcdFlags: readonly string[];
  /** The operator's files. */
  readonly caller: Certificate & { readonly ca: string };
  /** Overwrites the certificate that the members share. With 0 days, it expires at once. */
  readonly reissue: (days: number) => Promise<Certificate>;
}

/** @param names The subject alternative names of all machines, including the operator's. */
export async function openOwnAuthority(
  lab: Lab,
  side: "client" | "peer",
  names: readonly string[],
): Promise<OwnAuthority> {
  const authority = await makeAuthority(lab, `${side}-ca`);
  const { ca } = authority;
  const reissue = (days: number): Promise<Certificate> =>
    authority.issue(`${side}-member`, names, "/CN=member", days);
  const { cert, key } = await reissue(2);
  // Once users are enabled, etcd's gateway rejects a certificate that has a common name.
  const caller = await authority.issue(`${side}-caller`, names, "/O=operator");
  const prefix = side === "peer" ? "--peer-" : "--";
  const flags = [`cert-file=${cert}`, `key-file=${key}`, `trusted-ca-file=${ca}`, "client-cert-auth"];
  return { etcdFlags: flags.map((flag) => prefix + flag), caller: { ca, ...caller }, reissue };
}
