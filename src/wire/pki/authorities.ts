/** Who is trusted: the certificates of `--trusted-ca-file`, or where it is not given, those that the machine trusts. */
import { getCACertificates } from "node:tls";
import { certificateIn } from "./key-pair.ts";

let machines: string[] | undefined;

/**
 * The certificates that this machine's administrator trusts, as Go takes them; Node's own list is used where the machine
 * has none. Read when first needed: it takes a while.
 */
export function machineAuthorities(): string[] {
  machines ??= getCACertificates("system");
  if (machines.length === 0) machines = getCACertificates("default");
  return machines;
}

/** @throws EnvironmentError when the file holds no certificate. */
export function authoritiesIn(path: string, pem: Buffer): Buffer {
  certificateIn(path, pem);
  return pem;
}
