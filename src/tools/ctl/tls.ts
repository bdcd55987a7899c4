/** TLS to members, as flags say. */
import { messageOf } from "../../lib/errors.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";
import { refuse } from "./exit.ts";

/** Files are PEM; empty for none. */
export interface TlsFlags {
  readonly cert: string;
  readonly key: string;
  /** Authority of the members; without it the system's. */
  readonly cacert: string;
  readonly insecureSkipTlsVerify: boolean;
  /** Certificates may also be for this name; empty for none. */
  readonly serverName: string;
}

/** @throws Failure */
export async function openTls({
  cert,
  key,
  cacert,
  insecureSkipTlsVerify,
  serverName,
}: TlsFlags): Promise<ClientTls> {
  if ((cert === "") !== (key === ""))
    refuse(
      `KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`,
      "--cert and --key go together",
    );
  const { openClientTls } = await import("../../wire/pki/client-tls.ts");
  const { silentLogger } = await import("../../lib/logger.ts");
  const files = cert === "" ? undefined : { certFile: cert, keyFile: key };
  const allowed = { commonNames: [], hostnames: [] };
  try {
    const tls = openClientTls(
      {
        files,
        trustedCaFile: cacert === "" ? undefined : cacert,
        skipVerification: insecureSkipTlsVerify,
        allowed,
      },
      silentLogger,
    );
    return serverName === "" ? tls : alsoFor(serverName, tls);
  } catch (error) {
    return refuse(messageOf(error));
  }
}

function alsoFor(name: string, tls: ClientTls): ClientTls {
  return {
    options() {
      const options = tls.options();
      const check = options.checkServerIdentity;
      return {
        ...options,
        checkServerIdentity: (host, certificate) =>
          check?.(name, certificate) === undefined ? undefined : check(host, certificate),
      };
    },
  };
}
