/** `quorate pki revoke`: puts certificates on the list that members look at. */
import { UsageError } from "../lib/errors.ts";
import { openAuthority, readCertificates, revocationFiles, revoke } from "../wire/pki/authority.ts";
import { DIR, tellPerson } from "./pki-issue.ts";
import type { Command } from "./run.ts";
import { toolCommand } from "./tool.ts";

const HELP = `quorate pki revoke: make certificates count no more, because a key was lost or a person has left

Usage: quorate pki revoke [--dir DIR] FILE…

It adds them to crl.der of the folder. Members that run with --client-crl-file (clients) and --peer-crl-file (members)
read it for every new connection; connections that stand stay. Copy it to every member.
`;

export const pkiRevoke: Command = toolCommand({
  flags: { Certificates: { dir: DIR } },
  help: HELP,
  argumentsMax: Number.POSITIVE_INFINITY,
  run({ dir }, _first, files) {
    if (files.length === 0) throw new UsageError("which ones? quorate pki revoke FILE…");
    const authority = openAuthority(dir);
    // Any further certificates in a file are the issuers of the first.
    revoke(
      authority,
      files.flatMap((file) => readCertificates(file).slice(0, 1)),
      new Date(),
    );
    for (const file of files)
      tellPerson(`${file} is on the list ${revocationFiles(authority).join(" and ")}`);
    return 0;
  },
});
