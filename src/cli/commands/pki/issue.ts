/** `quorate pki server`, `peer` and `client`: make a certificate and print the flags that use it. */

import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { type Command, defineCommand, printNote } from "#cli/support/command.ts";
import { isHostLabel } from "#discovery/rules/dns/domain-name.ts";
import { UsageError } from "#lib/errors.ts";
import { adviseAsciiDomain } from "#lib/flags/ascii-domain.ts";
import { duration, list, text, withoutVariable } from "#lib/flags/flags.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { type Authority, getKeyPairFiles, issuePair, openAuthority } from "#net/pki/authority.ts";
import { formatUtcDay } from "#net/pki/certificate-faults.ts";
import type { KeyPairFiles } from "#net/pki/key-pair.ts";
import { readCertificates } from "#net/pki/key-pair.ts";

export const DIR = text("directory for the CA and its certificates", "pki", "DIR");

interface CertificateKind {
  readonly name: "server" | "peer" | "client";
  readonly summary: string;
  /** The help text below the usage line. */
  readonly explanation: string;
  readonly usages: readonly ("server" | "client")[];
  /** The hosts that are always added to `--hosts`. */
  readonly hosts: readonly string[];
  readonly flags: (files: KeyPairFiles, authority: Authority) => readonly string[];
}

const listCrlFlag = (name: string, { crlFile }: Authority): readonly string[] =>
  existsSync(crlFile) ? [`${name}=${quoteForShell(crlFile)}`] : [];

const SERVER: CertificateKind = {
  name: "server",
  summary: "create a member's certificate for client connections",
  explanation: `--hosts must include every host in --advertise-client-urls. localhost, 127.0.0.1 and ::1 are added.
The certificate also allows client authentication, which etcd's JSON gateway needs.
Set --discovery-srv if clients find the members in DNS.

\`quorate serve\` takes the same flags, with an https:// address in --listen-http.
Give it only --cert-file and --key-file if members use --discovery, which sends no client certificate.
`,
  usages: ["server", "client"],
  hosts: ["localhost", "127.0.0.1", "::1"],
  flags: ({ certFile, keyFile }, authority) => [
    `--cert-file=${quoteForShell(certFile)}`,
    `--key-file=${quoteForShell(keyFile)}`,
    "--client-cert-auth",
    `--trusted-ca-file=${quoteForShell(authority.caFile)}`,
    ...listCrlFlag("--client-crl-file", authority),
  ],
};

const PEER: CertificateKind = {
  name: "peer",
  summary: "create a member's certificate for peer connections",
  explanation: `--hosts must include every host in --initial-advertise-peer-urls.
Also include the source address of the member's connections, which its peers verify.
They match a wildcard only against the PTR record of that address.

For a member of a DNS token that is listed with its IP address, --name and --discovery-srv are enough.
`,
  usages: ["server", "client"],
  hosts: [],
  flags: ({ certFile, keyFile }, authority) => [
    `--peer-cert-file=${quoteForShell(certFile)}`,
    `--peer-key-file=${quoteForShell(keyFile)}`,
    "--peer-client-cert-auth",
    `--peer-trusted-ca-file=${quoteForShell(authority.caFile)}`,
    ...listCrlFlag("--peer-crl-file", authority),
  ],
};

const CLIENT: CertificateKind = {
  name: "client",
  summary: "create a client certificate",
  explanation: `If authentication is enabled, --name is the user that the client logs in as.
`,
  usages: ["client"],
  hosts: [],
  flags: ({ certFile, keyFile }, { caFile }) => [
    `--cacert=${quoteForShell(caFile)}`,
    `--cert=${quoteForShell(certFile)}`,
    `--key=${quoteForShell(keyFile)}`,
  ],
};

/** RFC 5280 appendix A.1, `ub-common-name`. */
const NAME_CHARS_MAX = 64;

function defineIssueCommand({
  name: kind,
  summary,
  explanation,
  usages,
  hosts: always,
  flags,
}: CertificateKind): Command {
  const needsHosts = kind !== "client";
  return defineCommand({
    flags: {
      Certificate: {
        hosts: list("host names and IP addresses that the certificate is valid for", {
          placeholder: "HOST",
          each: parseHost,
        }),
        "discovery-srv": withoutVariable({
          ...text(
            "domain of the cluster's SRV records; adds NAME.DOMAIN, DOMAIN and a wildcard for the names directly below it to the hosts",
            "",
            "DOMAIN",
          ),
          parse: parseDomain,
          isHidden: !needsHosts,
        }),
        name: withoutVariable({
          ...text(
            `common name${needsHosts ? " (by default the first host)" : ""}; the files are NAME-${kind}.pem ` +
              `and NAME-${kind}.key`,
            "",
            "NAME",
          ),
          parse: parseName,
        }),
        validity: duration("how long the certificate is valid", "365d", 60_000, 100 * 365 * 86_400_000),
        dir: DIR,
      },
    },
    help: `quorate pki ${kind}: ${summary}

Usage: quorate pki ${kind} ${needsHosts ? "--hosts HOST,… [--name NAME]" : "--name NAME"} [FLAGS]

Prints the flags that make ${kind === "client" ? "etcdctl or quorate ctl" : "etcd or quorate node"} use the certificate.

${explanation}`,
    examples: [
      `quorate pki ${quoteForShell(kind)} --name ${needsHosts ? "infra1 --hosts infra1.example.com,10.0.1.11" : "root"}`,
    ],
    async run({ hosts, discoverySrv, name: given, validity, dir }) {
      const name = given === "" ? (hosts[0] ?? "") : given;
      // Peers accept a connection from the address behind this name, so the member can move without a new certificate.
      const ownNames =
        discoverySrv !== "" && isHostLabel(given) ? [`${given.toLowerCase()}.${discoverySrv}`] : [];
      if (needsHosts && hosts.length + ownNames.length === 0) {
        throw new UsageError("--hosts is missing: list this member's host names and IP addresses");
      }
      if (name === "") throw new UsageError("--name is missing: set it to the user name");
      if (name.startsWith("*")) throw new UsageError("--name is required when the first host is a wildcard");
      const authority = openAuthority(dir);
      const files = getKeyPairFiles(dir, `${name}-${kind}`);
      // etcdctl checks the SRV target, or the domain itself with --insecure-discovery=false.
      const srvHosts = discoverySrv === "" ? [] : [discoverySrv, `*.${discoverySrv}`];
      const all = [...new Set([...hosts, ...ownNames, ...srvHosts, ...always])];
      await issuePair(authority, files, { commonName: name, hosts: all, usages }, validity, new Date());
      const [made] = readCertificates(files.certFile);
      const until = made === undefined ? "" : `, valid until ${formatUtcDay(made.validToDate)}`;
      printNote(`created ${files.certFile} for ${all.length === 0 ? name : all.join(", ")}${until}`);
      if (
        kind === "peer" &&
        ownNames.length === 0 &&
        all.some((host) => host.startsWith("*")) &&
        all.every((host) => isIP(host) === 0)
      )
        printNote(
          "peers reject a member that only the wildcard covers, unless its address has a PTR record; without one, add its name or address to --hosts",
        );
      process.stdout.write(`${flags(files, authority).join(" ")}\n`);
      return 0;
    },
  });
}

export const pkiServer = defineIssueCommand(SERVER);
export const pkiPeer = defineIssueCommand(PEER);
export const pkiClient = defineIssueCommand(CLIENT);

function isName(given: string): boolean {
  return /^[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)*$/i.test(given);
}

function parseHost(given: string): string {
  if (isIP(given) === 0 && !isName(given.replace(/^\*\./, "")))
    throw new Error(
      adviseAsciiDomain(given) ??
        "expected a host name or IP address without scheme, port or brackets, such as 10.0.1.11",
    );
  return withoutZone(given);
}

function parseDomain(given: string): string {
  const domain = given.replace(/\.$/, "");
  if (isIP(domain) !== 0 || !isName(domain))
    throw new Error(adviseAsciiDomain(given) ?? 'expected a domain, as printed by curl "$URL?domain"');
  return domain;
}

function parseName(given: string): string {
  if (!/^[\w.:@+-]+( [\w.:@+-]+)*$/.test(given) || given.length > NAME_CHARS_MAX || given.startsWith("."))
    throw new Error(`expected up to ${NAME_CHARS_MAX} letters, digits and . : @ + - _`);
  return given;
}
