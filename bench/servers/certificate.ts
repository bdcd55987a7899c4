/** The certificate of the servers that a run starts with TLS. */
import { readFileSync } from "node:fs";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { createAuthority, getKeyPairFiles, issuePair } from "#net/pki/authority.ts";

const LIFETIME_MS = 24 * 3600_000;

export interface Certificate {
  readonly caFile: string;
  /** quorate and etcd take the same flags. */
  readonly flags: { readonly "--cert-file": string; readonly "--key-file": string };
}

/** Issues a certificate for 127.0.0.1 in an empty folder, and lets all clients in this process trust it. */
export async function createCertificate(folder: string): Promise<Certificate> {
  const now = new Date();
  const authority = await createAuthority(folder, `benchmarks in ${folder}`, 2 * LIFETIME_MS, now);
  const files = getKeyPairFiles(folder, "server");
  // grpc-proxy rejects a client certificate with a common name.
  const request = { commonName: "", hosts: ["127.0.0.1"], usages: ["server", "client"] } as const;
  await issuePair(authority, files, request, LIFETIME_MS, now);
  setDefaultCACertificates([...getCACertificates(), readFileSync(authority.caFile, "utf8")]);
  return { caFile: authority.caFile, flags: { "--cert-file": files.certFile, "--key-file": files.keyFile } };
}
