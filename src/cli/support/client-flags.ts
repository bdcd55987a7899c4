/** The TLS flags of the commands that contact only a discovery service. They also accept their names in 0.1 and 0.2. */
import { DISCOVERY_TLS_FLAGS } from "#lib/flags/discovery-tls-flags.ts";
import { formerly, withAlias } from "#lib/flags/flags.ts";

export const TLS_FLAGS = {
  "discovery-cacert": formerly("cacert", formerly("ca-file", DISCOVERY_TLS_FLAGS["discovery-cacert"])),
  // QUORATE_CERT_FILE and QUORATE_KEY_FILE always name a server's files.
  "discovery-cert": withAlias("cert-file", formerly("cert", DISCOVERY_TLS_FLAGS["discovery-cert"])),
  "discovery-key": withAlias("key-file", formerly("key", DISCOVERY_TLS_FLAGS["discovery-key"])),
};
