/**
 * The TLS flags of the commands that contact only a discovery service. The names that these flags had in 0.1 and 0.2
 * still work.
 */
import { DISCOVERY_TLS_FLAGS } from "#lib/flags/discovery-tls-flags.ts";
import { withAlias, withFormerName } from "#lib/flags/flags.ts";

export const TLS_FLAGS = {
  "discovery-cacert": withFormerName(
    "cacert",
    withFormerName("ca-file", DISCOVERY_TLS_FLAGS["discovery-cacert"]),
  ),
  // These aliases work only as flags, because QUORATE_CERT_FILE and QUORATE_KEY_FILE always name a server's files.
  "discovery-cert": withAlias("cert-file", withFormerName("cert", DISCOVERY_TLS_FLAGS["discovery-cert"])),
  "discovery-key": withAlias("key-file", withFormerName("key", DISCOVERY_TLS_FLAGS["discovery-key"])),
};
