/** `quorate pki`: selects a subcommand. The two small ones, `init` and `revoke`, are defined here. */

import { defineCommand, printNote } from "#cli/support/command.ts";
import { defineCommandGroup } from "#cli/support/command-group.ts";
import { UsageError } from "#lib/errors.ts";
import { duration, text, withoutVariable } from "#lib/flags/flags.ts";
import { createAuthority, listRevocationFiles, openAuthority, revoke } from "#net/pki/authority.ts";
import { formatUtcDay } from "#net/pki/certificate-faults.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import { pkiInspect } from "./inspect.ts";
import { DIR, pkiClient, pkiPeer, pkiServer } from "./issue.ts";
import { pkiRenew } from "./renew.ts";

const INIT_FLAGS = {
  Authority: {
    dir: DIR,
    name: withoutVariable(text("common name of the CA", "etcd authority", "NAME")),
    validity: withoutVariable(
      duration("how long the CA is valid", "3650d", 3_600_000, 100 * 365 * 86_400_000),
    ),
  },
};

const INIT_HELP = `quorate pki init: create a certificate authority (CA)

Usage: quorate pki init [--dir DIR] [FLAGS]

Writes the certificate ca.pem, the private key ca.key and the revocation list crl.der.
Anyone with ca.key can create certificates that your cluster accepts. Keep it secret and back it up.
To use an existing CA instead, copy it into --dir as ca.pem and ca.key.
`;

const pkiInit = defineCommand({
  flags: INIT_FLAGS,
  help: INIT_HELP,
  examples: ["quorate pki init", "# Create a second CA, for the peers\nquorate pki init --dir peers"],
  async run({ dir, name, validity }) {
    const { caFile, certificate } = await createAuthority(dir, name, validity, new Date());
    printNote(
      `created CA ${caFile}, valid until ${formatUtcDay(certificate.validToDate)}; keep ${dir}/ca.key secret`,
    );
    return 0;
  },
});

const REVOKE_HELP = `quorate pki revoke: revoke certificates

Usage: quorate pki revoke [--dir DIR] FILE…

Adds the certificates to crl.der in --dir. Copy that file to every member.
Members with --client-crl-file or --peer-crl-file check new connections against it.
Existing connections stay open.
`;

const pkiRevoke = defineCommand({
  flags: { Certificates: { dir: DIR } },
  help: REVOKE_HELP,
  examples: ["quorate pki revoke pki/alice-client.pem"],
  argumentsMax: Number.POSITIVE_INFINITY,
  async run({ dir }, files) {
    if (files.length === 0)
      throw new UsageError("missing FILE", { advice: "usage: quorate pki revoke FILE…" });
    const authority = openAuthority(dir);
    // Any further certificates in a file are the issuers of the first.
    await revoke(
      authority,
      files.flatMap((file) => readCertificates(file).slice(0, 1)),
      new Date(),
    );
    for (const file of files)
      printNote(
        `revoked ${file}; copy ${listRevocationFiles(authority).join(" and ")} to every member and proxy`,
      );
    return 0;
  },
});

const COMMANDS = {
  init: pkiInit,
  server: pkiServer,
  peer: pkiPeer,
  client: pkiClient,
  renew: pkiRenew,
  revoke: pkiRevoke,
  inspect: pkiInspect,
};

const HELP = `quorate pki: create and manage TLS certificates

Usage: quorate pki COMMAND [FLAGS]

Create separate CAs for clients and peers, so that a client cannot act as a member.
Then create two certificates for each member, and one for each client.
Copy both ca.pem files and each member's own files to that member. Do not copy ca.key.
`;

export const pki = defineCommandGroup("pki", HELP, COMMANDS, [
  "quorate pki init",
  "quorate pki init --dir peers",
  "quorate pki server --name infra1 --hosts infra1.example.com,10.0.1.11",
  "quorate pki peer --dir peers --name infra1 --hosts infra1.example.com,10.0.1.11",
  "quorate pki client --name root",
]);
