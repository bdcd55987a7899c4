/** How the doctor itself connects, by the files that the person has named. */

import { silentLogger } from "../../lib/logger.ts";
import type { ClientTls as TlsFiles } from "../../wire/net/http-client.ts";
import { openClientTls } from "../../wire/pki/client-tls.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";

export function openFiles({ caFile, certFile, keyFile }: TlsFiles): ClientTls {
  return openClientTls(
    {
      files: certFile === "" ? undefined : { certFile, keyFile },
      trustedCaFile: caFile === "" ? undefined : caFile,
      skipVerification: false,
      allowed: { commonNames: [], hostnames: [] },
    },
    silentLogger,
  );
}
