/**
 * The commands that start a cluster's next members, for each program that can join it. Pure. They are meant to be pasted as
 * they are: a machine that was not declared takes its own name and address.
 */

import { type Cluster, hasCome, isSealed, type Member, type Scheme, votersOf } from "../../cluster.ts";
import type { RRset } from "../../dns/records.ts";
import { v3NameOf } from "../../v3-name.ts";

export interface StartCommand {
  /** `etcd 3.6 and newer`. */
  readonly program: string;
  readonly note?: string;
  /** One that fits every machine, without a name; or one for each member that was declared. */
  readonly commands: readonly { readonly name: string | undefined; readonly text: string }[];
}

export interface CommandContext {
  /** The service, without a final slash. */
  readonly base: string;
  /** What members are started with. */
  readonly discoveryUrl: string;
  /** All that the DNS has of the cluster. */
  readonly records: readonly RRset[];
}

/** Commands for declared members; the others start in the same way, and follow as these have come. */
const DECLARED_SHOWN_MAX = 9;

const PEER_URL = /^(https?):\/\/(.+):(\d+)\/?$/i;

/** Who is to be started. */
interface Newcomer {
  /** Undefined: whoever runs the command. */
  readonly name: string | undefined;
  readonly scheme: Scheme;
  /** As others reach it, brackets around IPv6. */
  readonly host: string;
  /** The address it listens on: etcd takes no names there. */
  readonly listen: string;
  readonly port: string;
}

/** Nothing when everybody is there: further machines would become proxies. */
export function startCommands(cluster: Cluster, context: CommandContext): readonly StartCommand[] {
  const declared = votersOf(cluster).filter((member) => !hasCome(member));
  if (declared.length === 0 && isSealed(cluster)) return [];
  const newcomers = declared.length === 0 ? [anybody(cluster)] : declared.map(declaredOne);
  const offer = (
    program: string,
    binary: string,
    discovery: string,
    who: readonly Newcomer[] = newcomers,
    note?: string,
  ): StartCommand => ({
    program,
    ...(note === undefined ? {} : { note }),
    commands: who.slice(0, DECLARED_SHOWN_MAX).map((each) => ({
      name: each.name,
      text: commandOf(binary, discovery, each),
    })),
  });

  const byUrl = `--discovery ${quoted(context.discoveryUrl)}`;
  const v3Name = v3NameOf(cluster.token);
  const byToken = `--discovery-token ${quoted(v3Name ?? "")} --discovery-endpoints ${context.base}`;
  const { domain } = cluster;
  const byDns =
    domain === undefined || !isSealed(cluster)
      ? []
      : [
          offer(
            "DNS, any etcd",
            "etcd",
            `--discovery-srv ${domain}`,
            newcomers.map((each) => ({ ...each, host: dnsNameOf(each.host, domain, context.records) })),
            newcomers.some(({ scheme }) => scheme === "http")
              ? "etcd 3.4 finds only members that use https; 3.5 and newer find these, too."
              : undefined,
          ),
        ];
  const first = cluster.members.find(hasCome)?.protocol;
  if (first === "v3")
    return [offer("etcd 3.6 and newer", "etcd", byToken), offer("quorate node", "quorate node", byToken)];
  if (first === "v2" || v3Name === undefined || declared.length > 0) {
    return [...byDns, offer("etcd 2 to 3.6", "etcd", byUrl), offer("quorate node", "quorate node", byUrl)];
  }
  return [
    offer("etcd 2 to 3.5", "etcd", byUrl),
    offer("etcd 3.6 and newer", "etcd", byToken),
    offer("quorate node", "quorate node", byUrl),
  ];
}

function anybody(cluster: Cluster): Newcomer {
  const isSecure = cluster.members[0]?.peerUrls[0]?.toLowerCase().startsWith("https:") ?? false;
  return { name: undefined, scheme: isSecure ? "https" : "http", host: "$IP", listen: "$IP", port: "2380" };
}

function declaredOne({ name, peerUrls: [url = ""] }: Member): Newcomer {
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

/** By which the records of the domain call a host: etcd looks for itself among them. */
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
  { name, scheme, host, listen, port }: Newcomer,
): string {
  const local = listen === "0.0.0.0" ? "" : ",http://127.0.0.1:2379";
  const url = (at: string): string => (name === undefined ? at : quoted(at));
  const lines = [
    `${binary} --name ${name === undefined ? "$(hostname)" : quoted(name)}`,
    discovery,
    `--initial-advertise-peer-urls ${url(`${scheme}://${host}:${port}`)}`,
    `--listen-peer-urls ${url(`${scheme}://${listen}:${port}`)}`,
    `--advertise-client-urls ${url(`http://${host}:2379`)}`,
    `--listen-client-urls ${url(`http://${listen}:2379${local}`)}`,
    ...(scheme === "https"
      ? [
          "--peer-cert-file peer.pem --peer-key-file peer.key",
          "--peer-client-cert-auth --peer-trusted-ca-file ca.pem",
        ]
      : []),
  ];
  const command = lines.join(" \\\n  ");
  return name === undefined ? `IP=$(hostname -I | cut -d' ' -f1)\n${command}` : command;
}

/** For a shell: names, of members and of tokens, are free text, and so is the URL that a member says it was started with. */
export function quoted(text: string): string {
  return /^[\w.,:=/%-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
