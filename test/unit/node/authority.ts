/** A CA for tests of TLS flags. It uses quorate's own code, because that is much faster than starting openssl. */

import { createAuthority, getKeyPairFiles, issuePair } from "#net/pki/authority.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const DAY_MS = 86_400_000;

export async function createTestAuthority() {
  const folder = createTemporaryFolder();
  const authority = await createAuthority(folder, "test authority", 2 * DAY_MS, new Date());
  const issue = async (commonName: string, host = "127.0.0.1"): Promise<TlsFiles> => {
    const files = getKeyPairFiles(folder, commonName);
    await issuePair(
      authority,
      files,
      { commonName, hosts: [host], usages: ["server", "client"] },
      DAY_MS,
      new Date(),
    );
    return { ...files, caFile: authority.caFile };
  };
  return { authority, issue };
}

export function listTlsFlags(prefix: "--" | "--peer-", { certFile, keyFile, caFile }: TlsFiles): string[] {
  return [
    `${prefix}cert-file=${certFile}`,
    `${prefix}key-file=${keyFile}`,
    `${prefix}trusted-ca-file=${caFile}`,
  ];
}
