/** The name that identifies a certificate's holder. Source: Go `crypto/x509/pkix` `FillFromRDNSequence`. */

/** The part of Node's legacy certificate object that holds the name. */
interface NamedCertificate {
  readonly subject?: { readonly CN?: string | readonly string[] | undefined };
}

/**
 * Returns a certificate's common name. If it has several, the last one counts, as in Go. Allow lists and authentication
 * must agree on this.
 */
export function getCommonName({ subject }: NamedCertificate): string | undefined {
  const name = subject?.CN;
  return typeof name === "string" ? name : name?.at(-1);
}
