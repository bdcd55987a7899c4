/** Decides which of etcd's settings the agent supplies, and their values. */

import { isIP } from "node:net";
import type { MemberCredentials } from "#etcd-api/client/member-credentials.ts";
import { findOpenListener } from "#etcd-core/config/lend-certificate.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { UsageError } from "#lib/errors.ts";
import { type ListenUrl, parseUrls } from "#lib/flags/go-url.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { getTlsPaths, type TlsPaths } from "../data/data-location.ts";
import { type MemberSettings, toMemberSettings } from "./agent-settings.ts";
import type { EtcdCommand, SuppliedSettings } from "./etcd-command.ts";
import type { JoinCommand } from "./read-join-command.ts";

type Given = Pick<EtcdCommand, "readSetting" | "hasCertificate">;

export interface Placement {
  /** The host to advertise. */
  readonly address: string;
  /** Whether the member listens only on `address`, and not on all addresses. */
  readonly isExclusive: boolean;
}

export interface DefaultSettings {
  /** The operator may have set some of these already, and those values win. */
  readonly settings: SuppliedSettings;
  readonly derivedTls: MemberSettings["derivedTls"];
}

const PEER = {
  listen: "listen-peer-urls",
  advertise: "initial-advertise-peer-urls",
  prefix: "peer-",
  port: 2380,
};
const CLIENT = { listen: "listen-client-urls", advertise: "advertise-client-urls", prefix: "", port: 2379 };
type Side = typeof PEER;

const WILDCARDS: ReadonlySet<string> = new Set(["", "0.0.0.0", "::"]);

/**
 * Whether the agent should supply defaults. It does so if there are no peer URLs, or if they are all https but have no
 * certificate, because etcd could not start with those.
 */
export function wantsDefaults(given: Given): boolean {
  const urls = listPeerUrls(given);
  return urls.length === 0 || (urls.every(isHttps) && !given.hasCertificate(PEER.prefix));
}

/** Returns the operator's peer URLs, the advertised ones first. */
export function listPeerUrls(given: Given): readonly ListenUrl[] {
  return [...readUrls(given, PEER.advertise), ...readUrls(given, PEER.listen)];
}

/** Returns the host in the operator's peer URLs. If there is one, the agent need not choose an address. */
export function findGivenHost(given: Given): string | undefined {
  return listPeerUrls(given).find(({ host }) => !WILDCARDS.has(host))?.host;
}

/**
 * Chooses the URLs, the certificates and the compaction.
 * @throws UsageError if the operator's TLS settings for peers or for clients are incomplete.
 */
function chooseSettings(given: Given, placement: Placement, paths: TlsPaths): DefaultSettings {
  const { address, isExclusive } = placement;
  const everywhere = isIP(address) === 6 ? "::" : "0.0.0.0";
  const listenHost = isExclusive ? address : (readUrls(given, PEER.listen)[0]?.host ?? everywhere);
  const advertisedHost = findGivenHost(given) ?? address;
  const peerTls = chooseTls(given, PEER, paths.peer, paths.peerCa);
  const clientTls = chooseTls(given, CLIENT, paths.server, paths.clientCa);
  const countsRevisions = given.readSetting("auto-compaction-mode") === "revision";
  return {
    settings: {
      ...chooseUrls(given, PEER, listenHost, advertisedHost),
      ...chooseUrls(given, CLIENT, listenHost, advertisedHost),
      ...peerTls,
      ...clientTls,
      ...(!countsRevisions && { "auto-compaction-mode": "periodic", "auto-compaction-retention": "1h" }),
    },
    derivedTls: { peer: peerTls !== undefined, client: clientTls !== undefined },
  };
}

/** If only the listen URLs or only the advertised URLs are given, the others get the same scheme and port. */
function chooseUrls(given: Given, side: Side, listenHost: string, advertisedHost: string): SuppliedSettings {
  const urls = listUrls(given, side).filter(({ scheme }) => scheme.startsWith("http"));
  const reachable = urls.filter(({ host }) => !isLoopbackHost(host));
  const [model] = [...reachable.filter(isHttps), ...reachable, ...urls.filter(isHttps), ...urls];
  const { scheme = "https", port = side.port, host = "" } = model ?? {};
  const toUrl = (each: string): string => `${scheme}://${joinHostPort(each.replace("%", "%25"), port)}`;
  // Plain text is served only where the operator has asked for it.
  const staysThere = isLoopbackHost(host) || (scheme === "http" && isIP(host) !== 0);
  return {
    [side.listen]: toUrl(staysThere ? host : listenHost),
    [side.advertise]: toUrl(WILDCARDS.has(host) ? advertisedHost : host),
  };
}

function chooseTls(given: Given, side: Side, identity: string, ca: string): SuppliedSettings | undefined {
  const { prefix } = side;
  const urls = listUrls(given, side);
  if (given.hasCertificate(prefix) || (urls.length > 0 && !urls.some(isHttps))) return undefined;
  const stray = ["key-file", "trusted-ca-file", "client-cert-file"].find(
    (name) => given.readSetting(prefix + name) !== "",
  );
  if (stray !== undefined)
    throw new UsageError(`--${prefix}${stray} is set, but --${prefix}cert-file is not`, {
      advice: "set both to use your own certificates, or neither to use those that quorate issues",
    });
  return {
    [`${prefix}cert-file`]: identity,
    [`${prefix}key-file`]: identity,
    [`${prefix}trusted-ca-file`]: ca,
    [`${prefix}client-cert-auth`]: true,
  };
}

/** Returns a side's listen URLs, or else its advertised ones. */
function listUrls(given: Given, side: Side): readonly ListenUrl[] {
  const listening = readUrls(given, side.listen);
  return listening.length > 0 ? listening : readUrls(given, side.advertise);
}

function readUrls(given: Given, name: string): readonly ListenUrl[] {
  const text = given.readSetting(name);
  return text === "" ? [] : parseUrls(text);
}

function isHttps({ scheme }: ListenUrl): boolean {
  return scheme === "https";
}

interface MachineChoices {
  readonly name: string;
  readonly address: string;
  readonly tlsFolder: string;
}

/**
 * Adds the defaults to a command, after which the rest of the agent treats them like an operator's own settings.
 * @throws UsageError
 */
export function applyDefaults(
  command: JoinCommand,
  { name, address, tlsFolder }: MachineChoices,
): JoinCommand {
  const paths = getTlsPaths(tlsFolder);
  const placement = { address, isExclusive: command.address !== "" };
  const { settings, derivedTls } = chooseSettings(command.etcd, placement, paths);
  // etcd would name the directory after the member, and so lose its data when the host name changes.
  const etcd = command.etcd.supply({ ...settings, name, "data-dir": command.config.dataDir });
  const { discovery, discoveryTls, nameServers, proxyLendsCert, logFormat = "auto" } = command.config;
  const config = { ...etcd.config, discovery, discoveryTls, nameServers, proxyLendsCert, logFormat };
  const member = { ...toMemberSettings(config), derivedTls };
  if (command.fallsBackToProxy && derivedTls.client) assertNoOpenProxy(config);
  const given = command.settings.credentials;
  const credentials = derivedTls.client ? toRootCredentials(given, member, paths) : given;
  const policy = { ...command.settings.policy, retention: config.v3.autoCompaction };
  return { ...command, etcd, config, settings: { ...command.settings, member, credentials, policy } };
}

/**
 * Returns the credentials for the derived root certificate. The shell may have an application's `ETCDCTL_` variables,
 * so the given user and password are only kept if the member does not take the user from the certificate.
 */
function toRootCredentials(
  given: MemberCredentials,
  { clientTls }: MemberSettings,
  paths: TlsPaths,
): MemberCredentials {
  return {
    ...given,
    ...(clientTls.clientCertAuth && { user: "", password: "" }),
    cacert: paths.clientCa,
    cert: paths.root,
    key: paths.root,
    insecureSkipTlsVerify: false,
  };
}

/** Throws if a proxy would withhold its certificate. Members with derived certificates demand one, so it could never work. */
function assertNoOpenProxy(config: NodeConfig): void {
  const open = findOpenListener(config, true);
  if (open !== undefined)
    throw new UsageError(
      `as a proxy, this machine would let anybody who reaches ${open.text} use the cluster without a certificate`,
      {
        advice:
          "remove that URL, use --discovery-fallback wait instead of a proxy, or set --proxy-lend-cert to allow it",
      },
    );
}
