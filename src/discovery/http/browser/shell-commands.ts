/**
 * The text of the commands on a token's page, for sh, bash and zsh. Every word that a client chose is quoted here.
 * People read a command before they paste it, so each is written as they would type it themselves. Pure.
 */
import { FNV_OFFSET_BASIS, fnvHashText } from "#lib/bytes/fnv.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import {
  formatListedMember,
  formatPlannedClientUrl,
  formatPlannedPeerUrl,
  type PlannedMember,
} from "./planned-members.ts";

/** The folder for the data of members on the user's own machine. The README uses it too. */
export const DEMO_FOLDER = "quorate-demo";
const FOLDER_NAME_MAX = 32;
/** The maximum number of endpoints in a command. */
const ENDPOINTS_MAX = 7;

/** curl saves the response's headers here, because the owner key is among them. */
export const HEADERS_FILE = "token-headers.txt";

const PEER_TLS_FLAGS = [
  "--peer-cert-file peer.pem --peer-key-file peer.key",
  "--peer-client-cert-auth --peer-trusted-ca-file peer-ca.pem",
];
/** Clients have their own CA, because a certificate from the peers' CA would let them pose as members. */
const CLIENT_TLS_FLAGS = [
  "--cert-file server.pem --key-file server.key",
  "--client-cert-auth --trusted-ca-file ca.pem",
];

function listTlsFlags({ peerScheme, clientScheme }: PlannedMember): readonly string[] {
  return [
    ...(peerScheme === "https" ? PEER_TLS_FLAGS : []),
    ...(clientScheme === "https" ? CLIENT_TLS_FLAGS : []),
  ];
}

/** Joins the lines of one command with backslashes. */
function joinContinuationLines(flags: readonly string[]): string {
  return flags.join(" \\\n  ");
}

/**
 * Returns the command that runs one of several members on the user's own machine. Its data directory depends on the
 * token, because a member that finds data from an earlier token would ignore this one.
 */
export function formatLocalStartCommand(
  program: string,
  flags: readonly string[],
  member: PlannedMember,
  token: string,
): string {
  const { name = "" } = member;
  const quotedPeerUrl = quoteForShell(formatPlannedPeerUrl(member));
  const quotedClientUrl = quoteForShell(formatPlannedClientUrl(member));
  return joinContinuationLines([
    `${program} ${formatLocalFlags(name, token)}`,
    ...flags,
    `--initial-advertise-peer-urls ${quotedPeerUrl}`,
    `--listen-peer-urls ${quotedPeerUrl}`,
    `--advertise-client-urls ${quotedClientUrl}`,
    `--listen-client-urls ${quotedClientUrl}`,
    ...listTlsFlags(member),
  ]);
}

function formatLocalFlags(name: string, token: string): string {
  // A stored name could contain a path, or be too long for a file name.
  const folder = `${name.slice(0, FOLDER_NAME_MAX).replaceAll(/\W/g, "_")}-${fnvHashText(token + name, FNV_OFFSET_BASIS).toString(16)}`;
  return `--data-dir ${DEMO_FOLDER}/${quoteForShell(folder)} --name ${quoteForShell(name)}`;
}

/** Returns the command that runs a proxy. One without a name has its own machine, and uses the host name. */
export function formatProxyCommand(
  program: string,
  flags: readonly string[],
  proxy: PlannedMember,
  token: string,
): string {
  return joinContinuationLines([
    `${program} --proxy on ${proxy.name === undefined ? "--name $(hostname)" : formatLocalFlags(proxy.name, token)}`,
    ...flags,
    `--listen-client-urls ${quoteForShell(formatPlannedClientUrl(proxy))}`,
    ...listTlsFlags(proxy),
  ]);
}

/**
 * Returns the command that runs one member on its own machine. A member without a name uses the machine's host name and
 * first address.
 */
export function formatStartCommand(
  program: string,
  flags: readonly string[],
  member: PlannedMember,
  advertisedHost: string,
): string {
  const { name, host } = member;
  // etcd does not listen on a host name.
  const isAddress = name === undefined || host.startsWith("[") || /^[\d.]+$/.test(host);
  const listen = { ...member, host: isAddress ? host : "0.0.0.0" };
  const advertised = { ...member, host: advertisedHost };
  const loopback =
    isAddress && host !== "127.0.0.1" ? `,${formatPlannedClientUrl({ ...member, host: "127.0.0.1" })}` : "";
  const quoteWord = (text: string): string => (name === undefined ? text : quoteForShell(text));
  const command = joinContinuationLines([
    `${program} --name ${quoteWord(name ?? "$(hostname)")}`,
    ...flags,
    `--initial-advertise-peer-urls ${quoteWord(formatPlannedPeerUrl(advertised))}`,
    `--listen-peer-urls ${quoteWord(formatPlannedPeerUrl(listen))}`,
    `--advertise-client-urls ${quoteWord(formatPlannedClientUrl(advertised))}`,
    `--listen-client-urls ${quoteWord(formatPlannedClientUrl(listen) + loopback)}`,
    ...listTlsFlags(member),
  ]);
  return name === undefined ? `IP=$(hostname -I | cut -d' ' -f1)\n${command}` : command;
}

/** Returns the command that creates a DNS token with the given members, or an open token if there are none. */
export function formatNewTokenCommand(
  service: { readonly base: string; readonly needsKey: boolean; readonly isProtected: boolean },
  size: number,
  members: readonly PlannedMember[],
): string {
  const url = `${service.base}/new${members.length === 0 ? `?size=${size}` : ""}`;
  const quotedKey = service.needsKey ? '-H "Authorization: Bearer $KEY" ' : "";
  const quotedHeaders = service.isProtected ? `-D ${HEADERS_FILE} ` : "";
  const command = joinContinuationLines([
    `curl ${quotedKey}${quotedHeaders}${quoteForShell(url)}`,
    ...members.map((member) => `-d ${quoteForShell(`member=${formatListedMember(member)}`)}`),
  ]);
  return service.isProtected ? `(umask 077; ${command})` : command;
}

/**
 * Returns commands that check a cluster and store a key. etcdctl rejects `--endpoints` in a shell that has exported the
 * variable, so they neither use the flag nor export the variable.
 * @param checked The client URLs of all voters.
 * @param urls Those of them that are expected to work.
 */
export function formatCheckCommands(
  program: string,
  checked: readonly string[],
  urls: readonly string[],
): string {
  const tls =
    urls[0]?.startsWith("https:") === true ? " --cacert ca.pem --cert client.pem --key client.key" : "";
  const formatClient = (endpoints: readonly string[]): string =>
    joinContinuationLines([
      `ETCDCTL_ENDPOINTS=${quoteForShell(endpoints.slice(0, ENDPOINTS_MAX).join(","))}`,
      program + tls,
    ]);
  const others = checked.length > ENDPOINTS_MAX ? " --cluster" : "";
  return `${formatClient(checked)} endpoint health${others}\n${formatClient(urls)} put greeting hello`;
}
