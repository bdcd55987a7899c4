/** `quorate pki renew`: reissues certificates with later dates. */

import { defineCommand, printNote } from "#cli/support/command.ts";
import { duration } from "#lib/flags/flags.ts";
import {
  addDerList,
  isRevoked,
  listCertificateFiles,
  openAuthority,
  renewCertificate,
} from "#net/pki/authority.ts";
import { formatUtcDay } from "#net/pki/certificate-faults.ts";
import { EXPIRES_SOON_DAYS } from "#net/pki/expiry.ts";
import { isSignedBy, readCertificates } from "#net/pki/key-pair.ts";
import { DIR } from "./issue.ts";

const FLAGS = {
  Certificates: {
    dir: DIR,
    within: duration(
      "without FILE, renew the certificates in --dir that expire within this time",
      `${EXPIRES_SOON_DAYS}d`,
      0,
      100 * 365 * 86_400_000,
    ),
  },
};

const HELP = `quorate pki renew: renew certificates

Usage: quorate pki renew [FLAGS] [FILE…]

A renewed certificate keeps its names, key and lifetime. Copy it to the member; no restart is needed.
Without FILE, only certificates that expire soon are renewed, so you can run this command daily.
After renewing the CA, copy ca.pem to all members and clients before the old one expires.
`;

export const pkiRenew = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: ["quorate pki renew --within 60d", "quorate pki renew pki/infra1-server.pem"],
  argumentsMax: Number.POSITIVE_INFINITY,
  async run({ dir, within }, named) {
    const now = new Date();
    const authority = openAuthority(dir);
    await addDerList(authority, now);
    const isDue = (file: string): boolean => {
      const [certificate] = readCertificates(file);
      return (
        certificate !== undefined &&
        certificate.validToDate.getTime() <= now.getTime() + within &&
        isSignedBy(certificate, authority.certificate) &&
        !isRevoked(authority, certificate)
      );
    };
    const files = named.length > 0 ? named : listCertificateFiles(dir).filter(isDue);
    if (files.length === 0) printNote(`nothing to renew in ${dir}`);
    for (const file of files) {
      // Reopen the authority, because the previous file may have been its own certificate.
      const { validToDate } = await renewCertificate(openAuthority(dir), file, now);
      printNote(`${file} is valid until ${formatUtcDay(validToDate)}`);
    }
    return 0;
  },
});
