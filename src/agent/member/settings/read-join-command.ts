/** Combines the flags of `quorate join` with the settings of the command that it wraps. */
import { existsSync } from "node:fs";
import { describeMistake } from "#agent/backup/schedule-flags.ts";
import { NO_BACKUPS } from "#backup/backup-flags.ts";
import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { checkUrlKinds, PREVIOUS_JOIN_URL_VARIABLE } from "#discovery-api/signed/secret-flags.ts";
import type { MemberCredentials } from "#etcd-api/client/member-credentials.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { UsageError } from "#lib/errors.ts";
import { mergeFlagGroups } from "#lib/flags/flags.ts";
import { type Environment, type ParsedFlags, resolveFlagValues } from "#lib/flags/parse.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import type { HostPort } from "#lib/host-port.ts";
import { type AgentSettings, toMemberSettings } from "./agent-settings.ts";
import type { EtcdCommand } from "./etcd-command.ts";
import { JOIN_FLAGS, type JoinValues } from "./join-flags.ts";
import { listSharedSettings } from "./shared-settings.ts";

export interface JoinCommand {
  readonly etcd: EtcdCommand;
  readonly settings: AgentSettings;
  /** False with an open token or SRV records, which only serve to bootstrap. */
  readonly hasJoinUrl: boolean;
  /** `--address`, or empty. */
  readonly address: string;
  /** The settings for a bootstrap without a join URL, and for the proxy. */
  readonly config: NodeConfig;
  /** Whether the machine becomes a proxy if the cluster is full. */
  readonly fallsBackToProxy: boolean;
  /** A member that hangs for this long is killed. 0 means never. */
  readonly watchdogMs: number;
  /** `--listen-status`, if it is set. */
  readonly statusAddress: HostPort | undefined;
}

/** The shortest `--watchdog`. A healthy member under load can take a good part of a second to respond. */
export const WATCHDOG_MS_MIN = 3000;

/**
 * Builds the command. It neither reads nor checks the secret, because a member with data starts even with a wrong one.
 * @throws UsageError
 */
export function readJoinCommand(
  flags: Pick<ParsedFlags<typeof JOIN_FLAGS>, "values" | "given" | "typed">,
  wrapped: EtcdCommand,
  environment: Environment,
): JoinCommand {
  const { address, discovery } = flags.values;
  checkUrlKinds("quorate join", flags.typed.has("discovery") ? discovery : "", flags.values.joinUrl);
  if (hasJoinSecret(discovery))
    throw new UsageError("QUORATE_DISCOVERY is for a discovery URL, but it holds a join URL", {
      advice: "rename the variable to QUORATE_JOIN_URL",
    });
  const etcd = wrapped.supply({ name: flags.values.name, "data-dir": flags.values.dataDir });
  // A machine with data leaves this error to its member. The agent then stays, so that `quorate restart` can show the
  // error, and can restart the machine once it is corrected.
  const hasData = existsSync(getDataPaths(etcd.config).snapshots);
  if (etcd.spaceError && !hasData) throw etcd.spaceError;
  const inherited = Object.entries(mergeFlagGroups(JOIN_FLAGS)).filter(
    ([name]) => etcd.agentFlags.has(name) && !flags.given.has(name),
  );
  const values: JoinValues = {
    ...flags.values,
    ...resolveFlagValues(Object.fromEntries(inherited), etcd.agentFlags),
  };
  if (values.watchdog > 0 && values.watchdog < WATCHDOG_MS_MIN)
    throw new UsageError(`--watchdog ${values.watchdog / 1000}s would kill a member that is only busy`, {
      advice: `set it to at least ${WATCHDOG_MS_MIN / 1000}s, or to 0s to turn it off`,
    });
  const tls = getDiscoveryTlsFiles(values);
  const config: NodeConfig = {
    ...etcd.config,
    ...((tls.caFile || tls.certFile) && { discoveryTls: tls }),
    ...(flags.given.has("name-server") && { nameServers: values.nameServer }),
    logFormat: values.logFormat,
    proxyLendsCert: values.proxyLendCert,
  };
  const { text: joinUrl, hasJoinUrl } = etcd.discovery;
  const { secretFile } = values;
  const previousJoinUrl = environment[PREVIOUS_JOIN_URL_VARIABLE] || undefined;
  const hasPort = flags.given.has("agent-port") || etcd.agentFlags.has("agent-port");
  const declinesBackups = values.backupTo.location === NO_BACKUPS;
  const backupTo = declinesBackups ? "" : values.backupTo.location;
  const backupMistake = describeMistake(values.backupTo);
  if (backupMistake !== undefined && !hasData) throw new UsageError(backupMistake);
  const member = toMemberSettings(config);
  const settings: AgentSettings = {
    member,
    credentials: toCredentials(values),
    policy: {
      joinOnly: values.joinOnly,
      rejoin: values.rejoin,
      isSpare: values.discoveryFallback === "wait",
      isProxy: config.proxy !== "off",
      replaceAfterMs: values.replaceAfter,
      takesBackups: backupTo !== "",
      declinesBackups,
      managesSpace: values.manageSpace,
      maintenanceWindow: values.maintenanceWindow,
      exitsToRestart: values.exitToRestart,
      quotaBytes: member.quotaBytes,
      retention: config.v3.autoCompaction,
    },
    // For a machine that can only be a proxy, both flags say the same.
    allowsLessProtection: values.allowLessProtection || (config.proxy !== "off" && values.proxyLendCert),
    agentPort: hasPort ? values.agentPort : undefined,
    extraHosts: values.tlsSan,
    revoked: values.revoked,
    shared: listSharedSettings(etcd, values),
    backup: {
      to: backupTo,
      mistake: backupMistake,
      intervalMs: values.backupInterval,
      pieceIntervalMs: values.backupPieceInterval,
      keep: values.backupKeep,
    },
    token: { joinUrl, previousJoinUrl, secretFile, tls: config.discoveryTls, proxy: config.discoveryProxy },
    nameServers: config.nameServers,
  };
  if (joinUrl === "" && config.discoverySrv === "" && config.discoveryV3 === undefined)
    throw new UsageError("the join URL is missing", {
      advice: "set QUORATE_JOIN_URL, --secret-file or --join-url; `quorate new --signed` creates one",
    });
  if (!hasJoinUrl) assertNoSignedOnlyFlags(settings, values);
  assertOwnStatusPort(settings, values);
  const fallsBackToProxy = values.discoveryFallback === "proxy" || settings.policy.isProxy;
  const { watchdog: watchdogMs, listenStatus: statusAddress } = values;
  return { etcd, settings, hasJoinUrl, address, config, fallsBackToProxy, watchdogMs, statusAddress };
}

/** Picks the credentials out of the flags, so that the others, including the join URL, are not passed along. */
function toCredentials(values: JoinValues): MemberCredentials {
  const { cacert, cert, key, user, password, insecureTransport, insecureSkipTlsVerify } = values;
  return { cacert, cert, key, user, password, insecureTransport, insecureSkipTlsVerify };
}

/**
 * Throws if a flag is set that only works with a join URL. These flags need one because only a signed report says which
 * cluster to join, and because the keys for backups and for the agent's port come from the secret.
 */
function assertNoSignedOnlyFlags(
  { policy, agentPort, extraHosts, revoked }: AgentSettings,
  { address, listenStatus }: JoinValues,
): void {
  const uses = {
    "--address": address !== "",
    "--join-only": policy.joinOnly,
    "--rejoin": policy.rejoin,
    "--discovery-fallback wait": policy.isSpare,
    "--backup-to": policy.takesBackups,
    "--agent-port": agentPort !== undefined,
    "--listen-status": listenStatus !== undefined,
    "--tls-san": extraHosts.length > 0,
    "--revoked": revoked.length > 0,
    "--maintenance-window": policy.maintenanceWindow !== undefined,
  };
  for (const [flag, isUsed] of Object.entries(uses)) {
    if (isUsed)
      throw new UsageError(`${flag} needs a join URL`, {
        advice: "get one for a running cluster with `quorate adopt`",
      });
  }
}

/**
 * Throws if `--listen-status` has a port of the member or the agent. The status port opens first, so it would take that
 * port away from them.
 */
function assertOwnStatusPort({ member }: AgentSettings, { agentPort, listenStatus }: JoinValues): void {
  if (listenStatus === undefined || listenStatus.port === 0) return;
  const { port } = listenStatus;
  const uses = {
    "--listen-client-urls": member.listenClientUrls,
    "--listen-client-http-urls": member.listenClientHttpUrls,
    "--listen-metrics-urls": member.listenMetricsUrls,
    "--listen-peer-urls": member.listenPeerUrls,
    "--agent-port": [{ port: agentPort }],
  };
  for (const [flag, addresses] of Object.entries(uses)) {
    if (addresses.some((address) => address.port === port))
      throw new UsageError(`--listen-status has the same port as ${flag}, ${port}`, {
        advice: "give it a port of its own, such as 2385",
      });
  }
}
