/** The parts of a TLS context that servers and clients have in common. */
import type { SecureContextOptions } from "node:tls";
import { messageOf } from "#lib/errors.ts";
import { nodeTls } from "#lib/node-tls.ts";
import { unusable } from "./reloading.ts";

/** TLS versions and cipher suites. Undefined values select Node's defaults. */
export interface TlsProtocol {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion?: "TLSv1.2" | "TLSv1.3" | undefined;
  /** A list of OpenSSL's names. */
  readonly ciphers?: string | undefined;
}

export const DEFAULT_PROTOCOL: TlsProtocol = { minVersion: "TLSv1.2" };

let trustStore: string[] | undefined;

/** Returns the system's CAs, as Go does, or Node's own list if the system has no CAs. Loading them is slow. */
export function systemAuthorities(): string[] {
  trustStore ??= nodeTls().getCACertificates("system");
  if (trustStore.length === 0) trustStore = nodeTls().getCACertificates("default");
  return trustStore;
}

/** Returns the CAs for a discovery service. Node's default ignores the system's store and `SSL_CERT_FILE`, which etcd uses. */
export function discoveryAuthorities(): string[] | undefined {
  // In a clone, the public API may run under Node 18 or 20. They cannot list CAs, and use their default ones.
  if (!Object.hasOwn(nodeTls(), "getCACertificates")) return undefined;
  return [...systemAuthorities(), ...nodeTls().getCACertificates("extra")];
}

/** @throws EnvironmentError naming `paths` if OpenSSL rejects the options. */
export function checkContext(options: SecureContextOptions, paths: readonly string[]): void {
  try {
    nodeTls().createSecureContext(options);
  } catch (error) {
    throw unusable(paths.join(", "), messageOf(error), error);
  }
}
