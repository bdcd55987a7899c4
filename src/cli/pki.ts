/** `quorate pki`: selects a subcommand. The two small ones, `init` and `revoke`, are defined here. */

import { UsageError } from "../lib/errors.ts";
import type { FlagGroups } from "../lib/flags/flags.ts";
import { pkiInit } from "./pki-init.ts";
import { pkiInspect } from "./pki-inspect.ts";
import { pkiClient, pkiPeer, pkiServer } from "./pki-issue.ts";
import { pkiRenew } from "./pki-renew.ts";
import { pkiRevoke } from "./pki-revoke.ts";
import type { Command } from "./run.ts";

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
  revoke: { summary: "make certificates count no more", command: pkiRevoke },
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
  flags: Object.assign({}, ...Object.values(TOOLS).map(({ command }) => command.flags)) as FlagGroups,
  async run(argv, warnings) {
    const [first, ...rest] = argv;
    if (first === undefined || ["help", "--help", "-help", "-h"].includes(first)) {
      (first === undefined ? process.stderr : process.stdout).write(HELP);
      return first === undefined ? 2 : 0;
    }
    const tool = Object.hasOwn(TOOLS, first) ? TOOLS[first] : undefined;
    if (tool === undefined)
      throw new UsageError(`unknown tool ${JSON.stringify(first)}; \`quorate pki --help\` lists the tools`);
    return tool.command.run(rest, warnings);
  },
};
