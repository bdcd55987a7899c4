/** SeaweedFS with TLS from a private CA, and a registry to back up to it. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import type { Finished, Lab } from "#test/support/lab/lab.ts";
import { startS3 } from "#test/support/lab/s3.ts";
import { getFreePort } from "#test/support/ports.ts";
import { clearOutgoingVariables } from "#test/unit/backup/s3/fake-aws.ts";

export type Variables = Readonly<Record<string, string>>;

/** Only a recording proxy resolves the `.test` names. */
const NAMES = ["IP:127.0.0.1", "DNS:s3.test", "DNS:*.s3.test", "DNS:discovery.test"];

export async function startSecureS3(lab: Lab, weed: string) {
  clearOutgoingVariables();
  const authority = await makeAuthority(lab);
  const certificate = await authority.issue("server", NAMES);
  const tlsPort = await getFreePort();
  const flags = [
    `-s3.port.https=${tlsPort}`,
    `-s3.cert.file=${certificate.cert}`,
    `-s3.key.file=${certificate.key}`,
    "-s3.domainName=s3.test",
  ];
  const s3 = await startS3(lab, weed, { flags });

  const data = join(lab.dir, "data");
  const serve = ["serve", "--listen-http=http://127.0.0.1:0", "--listen-dns=", "--data-dir", data];
  await lab.start("quorate", QUORATE, serve).waitForOutput(/ready to serve/);
  const secret = randomBytes(32).toString("hex");
  /** Stores a backup, which includes reading it back and listing it. */
  const backUp = (prefix: string, variables: Variables): Promise<Finished> =>
    lab.run(QUORATE, ["registry", "backup", "--data-dir", data, "--to", `${s3.bucket}/${prefix}`], {
      env: { HOME: lab.dir, QUORATE_SECRET: secret, ...variables },
    });
  return { ...s3, tls: { ...certificate, ca: authority.ca }, tlsPort, backUp };
}
