/** Adds the defaults to a command, after which the rest of the agent treats them like an operator's own settings. */
import { UsageError } from "#lib/errors.ts";
import type { MemberCredentials } from "../cluster-access.ts";
import { getTlsPaths, type TlsPaths } from "../data/tls-paths.ts";
import { type MemberSettings, toMemberSettings } from "./agent-settings.ts";
import { chooseSettings } from "./default-settings.ts";
import type { JoinCommand } from "./read-join-command.ts";

export interface MachineChoices {
  readonly name: string;
  readonly address: string;
  readonly tlsFolder: string;
}

/** Returns the command with the defaults filled in. @throws UsageError */
export function applyDefaults(
  command: JoinCommand,
  { name, address, tlsFolder }: MachineChoices,
): JoinCommand {
  const paths = getTlsPaths(tlsFolder);
  const placement = { address, isExclusive: command.address !== "" };
  const { settings, derivedTls } = chooseSettings(command.etcd, placement, paths);
  // etcd would name the directory after the member, and so lose its data when the host name changes.
  const etcd = command.etcd.supply({ ...settings, name, "data-dir": command.config.dataDir });
  const { discovery, discoveryTls, nameServers, logFormat = "auto" } = command.config;
  const config = { ...etcd.config, discovery, discoveryTls, nameServers, logFormat };
  const member = { ...toMemberSettings(config), derivedTls };
  if (command.fallsBackToProxy) assertNoOpenProxy(member);
  const given = command.settings.credentials;
  const credentials = derivedTls.client ? toRootCredentials(given, member, paths) : given;
  return { ...command, etcd, config, settings: { ...command.settings, member, credentials } };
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

/**
 * Throws if a proxy would accept plain HTTP. A proxy presents its own certificate to the members on behalf of all its
 * clients, so it would let everybody in.
 */
function assertNoOpenProxy({ derivedTls, listenClientUrls, listenClientHttpUrls }: MemberSettings): void {
  const plain = [...listenClientUrls, ...listenClientHttpUrls].find(({ scheme }) => scheme === "http");
  if (derivedTls.client && plain !== undefined)
    throw new UsageError(
      `as a proxy, this machine would let anybody who reaches ${plain.text} use the cluster without a certificate`,
      {
        advice: "remove that URL, or use --discovery-fallback wait instead of a proxy",
      },
    );
}
