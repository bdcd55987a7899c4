/**
 * Builds the shell commands that start a cluster's missing members. Pure. They can be pasted unchanged, because an
 * undeclared machine fills in its own name and address.
 */

import {
  type Cluster,
  hasRegistered,
  isSealed,
  type Member,
  type Scheme,
  votersOf,
} from "#discovery/rules/cluster.ts";
import type { RRset } from "#discovery/rules/dns-records.ts";
import { v3NameOf } from "#discovery/rules/v3-name.ts";
import { shellQuoted } from "#lib/shell-quoted.ts";

export interface StartCommand {
  /** A label such as `etcd 3.6 and newer`. */
  readonly program: string;
  readonly note?: string;
  /** One command per declared member, or a single unnamed command that works on any machine. */
  readonly commands: readonly { readonly name: string | undefined; readonly text: string }[];
}

export interface CommandContext {
  /** The service's URL, without a trailing slash. */
  readonly base: string;
  readonly discoveryUrl: string;
  /** The cluster's DNS records. */
  readonly records: readonly RRset[];
  readonly defaultClientPort: number;
}

/** The most declared members shown at once. Further ones appear as these register. */
const DECLARED_SHOWN_MAX = 9;

const IGNORED_BY_37 = "etcd 3.7 ignores ETCD_DISCOVERY and starts a cluster of its own.";

const NEXT_LINE = " \\\n  ";

const PEER_URL = /^(https?):\/\/(.+):(\d+)\/?$/i;

interface MissingMember {
  /** Undefined stands for the host name of the machine that runs the command. */
  readonly name: string | undefined;
  readonly scheme: Scheme;
  /** The advertised host, with brackets around an IPv6 address. */
  readonly host: string;
  /** The listen address. etcd does not accept a host name there. */
  readonly listen: string;
  readonly port: string;
}

/** Returns no commands once all members have registered, because further machines would become proxies. */
export function startCommands(cluster: Cluster, context: CommandContext): readonly StartCommand[] {
  const declared = votersOf(cluster).filter((member) => !hasRegistered(member));
  if (declared.length === 0 && isSealed(cluster)) return [];
  const missing = declared.length === 0 ? [undeclaredMember(cluster)] : declared.map(declaredMember);
  const offer = (
    program: string,
    binary: string,
    discovery: string,
    members: readonly MissingMember[] = missing,
    note?: string,
  ): StartCommand => ({
    program,
    ...(note === undefined ? {} : { note }),
    commands: members.slice(0, DECLARED_SHOWN_MAX).map((each) => ({
      name: each.name,
      text: commandOf(binary, discovery, each, cluster.clientPort ?? context.defaultClientPort),
    })),
  });

  const byUrl = `--discovery ${shellQuoted(context.discoveryUrl)}`;
  const v3Name = v3NameOf(cluster.token);
  const byToken = `--discovery-token ${shellQuoted(v3Name ?? "")}${NEXT_LINE}--discovery-endpoints ${context.base}`;
  const tlsNote = context.base.startsWith("https:")
    ? "If a private CA signed this service’s certificate, add --discovery-cacert FILE."
    : undefined;
  const v3Offer = offer("etcd 3.6 and newer", "etcd", byToken, missing, tlsNote);
  const { domain } = cluster;
  const byDns =
    domain === undefined || !isSealed(cluster)
      ? []
      : [
          offer(
            "DNS SRV",
            "etcd",
            `--discovery-srv ${domain}`,
            missing.map((each) => ({ ...each, host: dnsNameOf(each.host, domain, context.records) })),
            missing.some(({ scheme }) => scheme === "http")
              ? "Use etcd 3.5 or newer. etcd 3.4 finds only members with https peer URLs."
              : undefined,
          ),
        ];
  const first = cluster.members.find(hasRegistered)?.protocol;
  if (first === "v3") return [v3Offer, offer("quorate node", "quorate node", byToken, missing, tlsNote)];
  const isV2Only = first === "v2" || v3Name === undefined || declared.length > 0;
  return [
    ...byDns,
    offer(
      "etcd 2 to 3.6",
      "etcd",
      byUrl,
      missing,
      `${IGNORED_BY_37} ${isV2Only ? "With this token, start 3.7 through quorate discover." : "Use --discovery-token with 3.7."}`,
    ),
    ...(isV2Only ? [] : [v3Offer]),
    offer("quorate node", "quorate node", byUrl),
  ];
}

function undeclaredMember(cluster: Cluster): MissingMember {
  const isSecure = cluster.members[0]?.peerUrls[0]?.toLowerCase().startsWith("https:") ?? false;
  return { name: undefined, scheme: isSecure ? "https" : "http", host: "$IP", listen: "$IP", port: "2380" };
}

function declaredMember({ name, peerUrls: [url = ""] }: Member): MissingMember {
  const [, scheme = "", host = "", port = "2380"] = PEER_URL.exec(url) ?? [];
  const isAddress = host.startsWith("[") || /^[\d.]+$/.test(host);
  return {
    name,
    scheme: scheme.toLowerCase() === "https" ? "https" : "http",
    host,
    listen: isAddress ? host : "0.0.0.0",
    port,
  };
}

/** Returns a host's name in the cluster's domain. etcd must find its own peer URL among the SRV records. */
function dnsNameOf(host: string, domain: string, records: readonly RRset[]): string {
  const address = host.replaceAll(/[[\]]/g, "");
  const named = records.find(
    (set) =>
      (set.type === "A" || set.type === "AAAA") &&
      set.name.endsWith(`.${domain}`) &&
      set.data.includes(address),
  );
  return named?.name ?? host;
}

function commandOf(
  binary: string,
  discovery: string,
  { name, scheme, host, listen, port }: MissingMember,
  clientPort: number,
): string {
  const local = listen === "0.0.0.0" ? "" : `,http://127.0.0.1:${clientPort}`;
  const url = (at: string): string => (name === undefined ? at : shellQuoted(at));
  const lines = [
    `${binary} --name ${name === undefined ? "$(hostname)" : shellQuoted(name)}`,
    discovery,
    `--initial-advertise-peer-urls ${url(`${scheme}://${host}:${port}`)}`,
    `--listen-peer-urls ${url(`${scheme}://${listen}:${port}`)}`,
    `--advertise-client-urls ${url(`http://${host}:${clientPort}`)}`,
    `--listen-client-urls ${url(`http://${listen}:${clientPort}${local}`)}`,
    ...(scheme === "https"
      ? [
          "--peer-cert-file peer.pem --peer-key-file peer.key",
          "--peer-client-cert-auth --peer-trusted-ca-file ca.pem",
        ]
      : []),
  ];
  const command = lines.join(NEXT_LINE);
  return name === undefined ? `IP=$(hostname -I | cut -d' ' -f1)\n${command}` : command;
}
