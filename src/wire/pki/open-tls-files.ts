/** Creates a tool's TLS client settings from the files that the user named. */

import { silentLogger } from "#lib/log/logger.ts";
import { openClientTls } from "./client-tls.ts";
import type { ClientTls, TlsFiles } from "./tls.ts";

/** Loads the files. @throws EnvironmentError naming the unreadable or unusable file. */
export function openTlsFiles({ caFile, certFile, keyFile }: TlsFiles, skipVerification = false): ClientTls {
  return openClientTls(
    {
      files: certFile === "" ? undefined : { certFile, keyFile },
      trustedCaFile: caFile === "" ? undefined : caFile,
      skipVerification,
      allowed: { commonNames: [], hostnames: [] },
    },
    silentLogger,
  );
}
