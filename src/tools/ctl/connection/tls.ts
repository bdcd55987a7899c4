/** Builds the TLS configuration for connections to members from flags. */
import { messageOf } from "#lib/errors.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { refuse } from "../exit.ts";

/** The paths name PEM files and are empty if unset. */
export interface ClientTlsFlags {
  readonly cert: string;
  readonly key: string;
  /** The CA of the members. The default is the system's trust store. */
  readonly cacert: string;
  readonly insecureSkipTlsVerify: boolean;
  /** A name to accept in certificates besides the endpoint's host, or empty. */
  readonly serverName: string;
}

/** @throws Failure */
export async function openTls({
  cert,
  key,
  cacert,
  insecureSkipTlsVerify,
  serverName,
}: ClientTlsFlags): Promise<ClientTls> {
  if ((cert === "") !== (key === ""))
    refuse(
      `KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`,
      "--cert and --key must be set together",
    );
  const { acceptingName } = await import("#wire/pki/client-tls.ts");
  const { openTlsFiles } = await import("#wire/pki/open-tls-files.ts");
  try {
    const tls = openTlsFiles({ caFile: cacert, certFile: cert, keyFile: key }, insecureSkipTlsVerify);
    return serverName === "" ? tls : acceptingName(serverName, tls);
  } catch (error) {
    return refuse(messageOf(error));
  }
}
