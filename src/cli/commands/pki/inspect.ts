/** `quorate pki inspect`: describes certificates and their problems. */

import { defineCommand } from "#cli/support/command.ts";
import { boolean } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { listCertificateFiles } from "#net/pki/authority.ts";
import { countDaysUntil, formatUtcDay } from "#net/pki/certificate-faults.ts";
import { type CertificateReport, inspectFile } from "#net/pki/inspect.ts";
import { DIR } from "./issue.ts";

const FLAGS = {
  Certificates: { dir: DIR },
  Output: { json: boolean("print the report as JSON") },
};

const HELP = `quorate pki inspect: show certificates and check them for problems

Usage: quorate pki inspect [FLAGS] [FILE…]

FILE is a PEM certificate from any CA. Without FILE, all certificates in --dir are checked.
The exit code is 1 if a certificate has a problem or expires within 30 days.
`;

export const pkiInspect = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: ["quorate pki inspect", "quorate pki inspect --json /etc/etcd/server.pem"],
  argumentsMax: Number.POSITIVE_INFINITY,
  run({ dir, json }, named) {
    const now = new Date();
    const files = named.length > 0 ? named : listCertificateFiles(dir);
    const found = files.flatMap((file) => inspectFile(file, now));
    process.stdout.write(
      json ? `${JSON.stringify(found, undefined, 2)}\n` : found.map((each) => describe(each, now)).join(""),
    );
    return found.some(({ faults }) => faults.length > 0) ? 1 : 0;
  },
});

function describe(
  { file, subject, issuer, serial, usages, names, notAfter, faults }: CertificateReport,
  now: Date,
): string {
  const kind = usages === "authority" ? "authority" : usages.join(" and ");
  const days = countDaysUntil(notAfter, now);
  const lines = [
    `${file}: ${kind} ${subject}`,
    ...(names.length === 0 ? [] : [`  for ${names.join(", ")}`]),
    `  signed by ${issuer === subject ? "itself" : issuer}`,
    `  serial number ${serial}`,
    `  valid until ${formatUtcDay(notAfter)}${days < 0 ? "" : `, ${plural(days, "day")} left`}`,
    ...faults.map(({ what, fix }) => `  problem: the certificate ${what}\n    fix: ${fix}`),
  ];
  return `${lines.join("\n")}\n`;
}
