/** `quorate pki init`: makes an authority. */
import { duration, text } from "../lib/flags/flags.ts";
import { createAuthority } from "../wire/pki/authority.ts";
import { dayOf } from "../wire/pki/certificate-faults.ts";
import { DIR, tellPerson } from "./pki-issue.ts";
import type { Command } from "./run.ts";
import { toolCommand } from "./tool.ts";

const FLAGS = {
  Authority: {
    dir: DIR,
    name: text("what certificates say of who signed them", "etcd authority", "NAME"),
    validity: duration("how long it may sign and be trusted", "3650d", 3_600_000, 100 * 365 * 86_400_000),
  },
};

const HELP = `quorate pki init: make an authority, which signs the certificates of a cluster

Usage: quorate pki init [--dir DIR] [FLAGS]

It writes ca.pem, which everybody has to trust, its key ca.key, and crl.der, the list of certificates that count no
more. Who has the key can make certificates that your cluster accepts: keep it on one machine, and a copy in a safe.
An authority that you have already needs no init: put it into the folder as ca.pem and ca.key.
`;

export const pkiInit: Command = toolCommand({
  flags: FLAGS,
  help: HELP,
  argumentsMax: 0,
  run({ dir, name, validity }) {
    const { caFile, certificate } = createAuthority(dir, name, validity, new Date());
    tellPerson(
      `${caFile} is an authority until ${dayOf(certificate.validToDate)}; keep ${dir}/ca.key to yourself`,
    );
    return 0;
  },
});
