/** The parts of a TLS context that servers and clients have in common. */
import type { SecureContextOptions } from "node:tls";
import { getErrorMessage } from "#lib/errors.ts";
import { loadNodeTls } from "#lib/node-tls.ts";
import { unusableFileError } from "./reloading.ts";

/** TLS versions and cipher suites. Undefined values select Node's defaults. */
export interface TlsProtocol {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion?: "TLSv1.2" | "TLSv1.3" | undefined;
  /** A list of OpenSSL's names. */
  readonly ciphers?: string | undefined;
}

export const DEFAULT_PROTOCOL: TlsProtocol = { minVersion: "TLSv1.2" };

/** Returns `ciphers` with OpenSSL's security level 1, because etcd accepts RSA keys of 1,024 bits. Node's default is level 2. */
export function allowShortKeys(ciphers = loadNodeTls().DEFAULT_CIPHERS): string {
  return `${ciphers}:@SECLEVEL=1`;
}

/** Checks that OpenSSL accepts the options. @throws EnvironmentError naming `paths` if it does not. */
export function checkContext(options: SecureContextOptions, paths: readonly string[]): void {
  try {
    loadNodeTls().createSecureContext(options);
  } catch (error) {
    throw unusableFileError(paths.join(", "), getErrorMessage(error), error);
  }
}
