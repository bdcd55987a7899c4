/** `quorate pki`: selects a subcommand. The two small ones, `init` and `revoke`, are defined here. */

import { UsageError } from "../lib/errors.ts";
import { duration, flagsOf, text } from "../lib/flags/flags.ts";
import {
  createAuthority,
  openAuthority,
  readCertificates,
  revocationFiles,
  revoke,
} from "../wire/pki/authority.ts";
import { dayOf } from "../wire/pki/certificate-faults.ts";
import { type Command, defineCommand, expandHelp, needsHelp, printHelp, printNote } from "./command.ts";
import { pkiInspect } from "./pki-inspect.ts";
import { DIR, pkiClient, pkiPeer, pkiServer } from "./pki-issue.ts";
import { pkiRenew } from "./pki-renew.ts";

const INIT_FLAGS = {
  Authority: {
    dir: DIR,
    name: text("what certificates say of who signed them", "etcd authority", "NAME"),
    validity: duration("how long it may sign and be trusted", "3650d", 3_600_000, 100 * 365 * 86_400_000),
  },
};

const INIT_HELP = `quorate pki init: make an authority, which signs the certificates of a cluster

Usage: quorate pki init [--dir DIR] [FLAGS]

It writes ca.pem, which everybody has to trust, its key ca.key, and crl.der, the list of revoked certificates.
Anyone with the key can make certificates that your cluster accepts: keep it on one machine, and a copy in a safe.
An authority that you have already needs no init: put it into the folder as ca.pem and ca.key.
`;

const pkiInit: Command = defineCommand({
  flags: INIT_FLAGS,
  help: INIT_HELP,
  run({ dir, name, validity }) {
    const { caFile, certificate } = createAuthority(dir, name, validity, new Date());
    printNote(
      `created CA ${caFile}, valid until ${dayOf(certificate.validToDate)}; keep ${dir}/ca.key secret`,
    );
    return 0;
  },
});

const REVOKE_HELP = `quorate pki revoke: make certificates invalid, because a key was lost or a person has left

Usage: quorate pki revoke [--dir DIR] FILE…

It adds them to crl.der of the folder. Members that run with --client-crl-file (clients) and --peer-crl-file (members)
read it for every new connection; connections that stand stay. Copy it to every member.
`;

const pkiRevoke: Command = defineCommand({
  flags: { Certificates: { dir: DIR } },
  help: REVOKE_HELP,
  argumentsMax: Number.POSITIVE_INFINITY,
  run({ dir }, files) {
    if (files.length === 0) throw new UsageError("missing FILE; usage: quorate pki revoke FILE…");
    const authority = openAuthority(dir);
    // Any further certificates in a file are the issuers of the first.
    revoke(
      authority,
      files.flatMap((file) => readCertificates(file).slice(0, 1)),
      new Date(),
    );
    for (const file of files) printNote(`revoked ${file}; copy ${revocationFiles(authority).join(" and ")} to every member`);
    return 0;
  },
});

interface Tool {
  readonly summary: string;
  readonly command: Command;
}

const TOOLS: Readonly<Record<string, Tool>> = {
  init: { summary: "make an authority, which signs all others", command: pkiInit },
  server: { summary: "make a certificate that a member shows to clients", command: pkiServer },
  peer: { summary: "make a certificate that a member shows to other members", command: pkiPeer },
  client: { summary: "make a certificate for a client; its name is its user", command: pkiClient },
  renew: { summary: "give certificates a new date, without a restart", command: pkiRenew },
  revoke: { summary: "make certificates invalid", command: pkiRevoke },
  inspect: { summary: "say what certificates are for, how long, and what is wrong", command: pkiInspect },
};

const LIST = Object.entries(TOOLS)
  .map(([name, { summary }]) => `  ${name.padEnd(7)}  ${summary}\n`)
  .join("");

const HELP = `quorate pki: make and look after the certificates of a cluster

Usage: quorate pki TOOL [FLAGS]

Tools:
${LIST}
\`quorate pki TOOL --help\` says more of each.

A cluster with TLS needs an authority, and for each member a certificate for its clients and one for its peers:

  quorate pki init
  quorate pki server --name infra1 --hosts infra1.example.com,10.0.1.11
  quorate pki peer --name infra1 --hosts infra1.example.com,10.0.1.11
  quorate pki client --name root

Each of the last three prints the flags that use what it made. A member gets its own files and ca.pem; ca.key stays
where it is.
`;

export const pki: Command = {
  flags: Object.fromEntries(
    Object.entries(TOOLS).map(([name, { command }]) => [name, flagsOf(command.flags)]),
  ),
  async run(argv, warnings) {
    const [first, ...rest] = expandHelp(argv);
    if (needsHelp(first)) return printHelp(HELP, first);
    const tool = Object.hasOwn(TOOLS, first) ? TOOLS[first] : undefined;
    if (tool === undefined)
      throw new UsageError(`unknown command ${JSON.stringify(first)}; \`quorate pki --help\` lists the commands`);
    return tool.command.run(rest, warnings);
  },
};
