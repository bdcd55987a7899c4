/**
 * Builds a `NodeConfig` from the command line, the environment or a file, with etcd's defaults and checks.
 * Source: etcd `server/etcdmain/config.go`, `server/embed/config.go` (Validate).
 */

import { readFileSync } from "node:fs";
import type { Logger } from "pino";
import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { ETCD_RELEASES, ETCD_VERSION } from "#etcd-api/proto/etcd-version.ts";
import { EnvironmentError, getErrorCode, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { decodeText } from "#lib/files/decode-text.ts";
import { toVariableName } from "#lib/flags/flags.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import type { Environment, GivenFlags } from "#lib/flags/parse.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { LOG_THRESHOLDS } from "#lib/log/log-entry.ts";
import { LOG_FORMATS } from "#lib/log/log-format-flag.ts";
import { FLAG_WARNINGS, MSG } from "#lib/log/log-messages.ts";
import { advertiseListenUrls, namesOneAddress } from "./advertise-listen-urls.ts";
import { checkNoAgentFlags, checkNoAgentVariables, checkNotJoinUrl } from "./agent-only.ts";
import { findDefaultHost } from "./default-host.ts";
import { buildDiscoveryV3Config } from "./discovery-v3.ts";
import {
  ETCD_PREFIX,
  type LogNote,
  readEtcdFlags,
  type SettingRules,
  withEtcdVariables,
} from "./etcd-dialect.ts";
import { FEATURE_GATES, FEATURES } from "./feature-gates.ts";
import { checkNodeSettings } from "./node-checks.ts";
import { type NodeConfig, pickUnchangedSettings, type TlsFlags } from "./node-config.ts";
import { type FileOnly, NO_FILE, readNodeFile } from "./node-file.ts";
import {
  DEFAULT_CLIENT_URL,
  DEFAULT_LOG_OUTPUT,
  DEFAULT_NAME,
  DEFAULT_PEER_URL,
  FLAGS_BY_RULES,
  NODE_FLAGS,
  type NodeSettings,
  resolveNodeSettings,
} from "./node-flags.ts";
import { withQuorateVariables } from "./quorate-variables.ts";
import { buildV3Config } from "./v3-config.ts";

export type NodeCommand =
  | { readonly type: "help" }
  | { readonly type: "version"; readonly etcdVersion: string }
  | { readonly type: "run"; readonly config: NodeConfig };

export interface EarlyLogger extends Logger {
  /** Receives the unchecked value of `--log-format` as soon as it is known, so that later errors have that format. */
  readonly useFormat?: (name: string) => void;
}

/** A shorter timeout would close peer connections between two heartbeats. */
const RAFT_TIMEOUT_MIN_MS = 5000;

/**
 * Reads and validates a node's configuration, unless the command line asks for the help or the version.
 * @param early The logger to use until the configured log is open.
 * @param defaultHost Finds the address to advertise if the node listens on all addresses.
 * @param rules Whether to reject what only a node accepts.
 * @throws UsageError (exit code 2) for an invalid flag or value; RefusedError (exit code 1) for anything else.
 */
export function readNodeConfig(
  argv: readonly string[],
  environment: Environment,
  early: EarlyLogger,
  defaultHost: () => string | undefined = findDefaultHost,
  readFile: (path: string) => string = readConfigFile,
  rules: SettingRules = "quorate",
): NodeCommand {
  checkNoAgentFlags(argv.map((word) => /^--?([^=]+)/.exec(word)?.[1]));
  const commandLine = readEtcdFlags(FLAGS_BY_RULES[rules], argv);
  if (commandLine === "help") return { type: "help" };
  const flags = resolveNodeSettings(commandLine);
  if (flags.version) {
    const pinned = commandLine.has("cluster-version")
      ? flags.clusterVersion
      : environment["ETCD_CLUSTER_VERSION"];
    const [, etcdVersion = ETCD_VERSION] =
      Object.entries(ETCD_RELEASES).find(([minor]) => minor === pinned) ?? [];
    return { type: "version", etcdVersion };
  }
  if (commandLine.has("log-format")) early.useFormat?.(flags.logFormat);
  const file = flags.configFile === "" ? (environment["ETCD_CONFIG_FILE"] ?? "") : flags.configFile;
  const log = ({ level, msg, fields }: LogNote): void => early[level](fields, msg);
  const resolveSettings = (given: GivenFlags): NodeSettings =>
    resolveNodeSettings(withQuorateVariables(given, environment, log));

  if (file !== "") {
    const { given, fileOnly, notes } = readNodeFile(readFile(file));
    early.useFormat?.(resolveNodeSettings(given).logFormat);
    early.info(
      { path: file },
      "loaded server configuration, other configuration command line flags and environment variables will be ignored " +
        "if provided",
    );
    checkNoAgentFlags(notes.map(({ fields }) => fields["key"]));
    for (const note of notes) log(note);
    const settings = validateSettings(
      clearDefaultInitialCluster(resolveSettings(given), false),
      given,
      rules,
      early,
    );
    reportEmptyDiscovery(given, {}, early);
    return { type: "run", config: buildNodeConfig(settings, fileOnly, early, defaultHost) };
  }
  // Reject a join URL before the variables are logged. If its secret is malformed, the log might not redact it.
  checkNotJoinUrl(environment["ETCD_DISCOVERY"] ?? "");
  checkNoAgentVariables(environment, ETCD_PREFIX);
  const { given, notes } = withEtcdVariables(NODE_FLAGS, commandLine, environment, rules);
  for (const note of notes) log(note);
  const cleared = clearDefaultInitialCluster(resolveSettings(given), given.has("initial-cluster"));
  const settings = validateSettings(withMinimumTimeouts(cleared, early), given, rules, early);
  checkAdvertised(settings, given, rules);
  reportEmptyDiscovery(given, environment, early);
  return { type: "run", config: buildNodeConfig(settings, NO_FILE, early, defaultHost) };
}

/** @throws RefusedError config_file */
export function readConfigFile(file: string): string {
  try {
    return decodeText(file, readFileSync(file));
  } catch (error) {
    if (error instanceof EnvironmentError)
      throw new RefusedError("config_file", error.problem, { advice: error.advice, cause: error });
    const why = getErrorCode(error) === "ENOENT" ? "no such file or directory" : getErrorMessage(error);
    throw new RefusedError("config_file", `open ${file}: ${why}`, { cause: error });
  }
}

/** Checks the settings, and returns them with the defaults that depend on other settings. */
function validateSettings(
  settings: NodeSettings,
  given: GivenFlags,
  rules: SettingRules,
  early: Logger,
): NodeSettings {
  checkNodeSettings(settings, given, rules);
  reportUnsupported(given, early);
  reportFormerNames(settings, given, early);
  reportIneffectiveGates(settings, early);
  return rules === "quorate" ? advertiseListenUrls(settings, given) : settings;
}

/**
 * Clears the default of `--initial-cluster` if discovery is used. Discovery supplies the initial members, so the two
 * would conflict.
 */
function clearDefaultInitialCluster(settings: NodeSettings, initialClusterGiven: boolean): NodeSettings {
  const { discovery, discoverySrv, discoverySrvName } = settings;
  const discovers =
    discovery !== "" ||
    settings.discoveryEndpoints.length > 0 ||
    discoverySrv !== "" ||
    discoverySrvName !== "";
  const isDefault = settings.initialCluster === `${DEFAULT_NAME}=${DEFAULT_PEER_URL}`;
  return discovers && !initialClusterGiven && isDefault ? { ...settings, initialCluster: "" } : settings;
}

function checkAdvertised(settings: NodeSettings, given: GivenFlags, rules: SettingRules): void {
  if (rules === "quorate" && namesOneAddress(settings.listenClientUrls)) return;
  const mayBeProxy =
    settings.proxy !== "off" ||
    (settings.discovery !== "" && settings.discoveryFallback === "proxy") ||
    (settings.discoveryToken !== "" && given.get("discovery-fallback") === "proxy");
  if (given.has("listen-client-urls") && !given.has("advertise-client-urls") && !mayBeProxy) {
    throw new RefusedError(
      "advertise_client_urls",
      "--advertise-client-urls is required when --listen-client-urls is set explicitly",
    );
  }
}

function withMinimumTimeouts(settings: NodeSettings, early: Logger): NodeSettings {
  const raiseToMinimum = (name: "raft-read-timeout" | "raft-write-timeout", ms: number): number => {
    if (ms < RAFT_TIMEOUT_MIN_MS) early.info(`${name} increased to minimum value: 5s`);
    return Math.max(ms, RAFT_TIMEOUT_MIN_MS);
  };
  return {
    ...settings,
    raftReadTimeout: raiseToMinimum("raft-read-timeout", settings.raftReadTimeout),
    raftWriteTimeout: raiseToMinimum("raft-write-timeout", settings.raftWriteTimeout),
  };
}

/** Warns about or rejects each flag that will not take effect, so that none is ignored silently. */
function reportUnsupported(given: GivenFlags, early: Logger): void {
  for (const [name, flag] of Object.entries(NODE_FLAGS)) {
    const value = given.get(name);
    if (
      value === undefined ||
      (flag.support !== "obsolete" && JSON.stringify(value) === JSON.stringify(flag.fallback))
    )
      continue;
    switch (flag.support) {
      case "extension":
        break;
      case undefined:
        if (flag.note?.startsWith("deprecated")) early.warn(`--${name} is ${flag.note}`);
        break;
      case "noEffect":
        early.warn({ code: FLAG_WARNINGS.noEffect }, `--${name} has no effect: ${flag.note}`);
        break;
      case "defaultOnly":
        throw new RefusedError("not_supported", `--${name} is not supported: ${flag.note}`);
      case "obsolete":
        early.warn({ "flag-name": name }, "flag is no longer supported - ignoring");
        break;
    }
  }
}

/**
 * Warns about flags that etcd 3.6 renamed. A node that is pinned to 3.4 or 3.5 does not warn, because those versions
 * know only the former names.
 */
function reportFormerNames({ clusterVersion }: NodeSettings, given: GivenFlags, early: Logger): void {
  if (clusterVersion === "3.4" || clusterVersion === "3.5") return;
  for (const name of given.keys()) {
    const successor = NODE_FLAGS[name]?.successor;
    if (successor !== undefined)
      early.warn(
        { flag: name, code: FLAG_WARNINGS.renamed },
        `--${name} is deprecated since etcd 3.6: use ${successor}`,
      );
  }
}

/**
 * Warns if a discovery setting is empty and nothing else names the other members, as happens when the command that
 * fetches a token has failed. It is not an error, because etcd accepts it, and templates leave unused settings empty.
 */
function reportEmptyDiscovery(given: GivenFlags, environment: Environment, early: Logger): void {
  const names = ["discovery", "discovery-srv", "discovery-token"];
  if ([...names, "initial-cluster"].some((name) => given.get(name))) return;
  for (const name of names) {
    const variable = toVariableName(name, ETCD_PREFIX);
    if (!given.has(name) && environment[variable] !== "") continue;
    const setting = given.has(name) ? `--${name}` : variable;
    early.warn(
      {
        code: FLAG_WARNINGS.emptyDiscovery,
        advice: "give it a value and use a new data directory, or remove it if you want a single member",
      },
      `${setting} is empty, so a member without data forms a single-member cluster`,
    );
  }
}

function reportIneffectiveGates({ features }: NodeSettings, early: Logger): void {
  for (const name of FEATURES) {
    const { isOn = false, noEffect } = FEATURE_GATES[name];
    if (noEffect !== undefined && features[name] !== isOn)
      early.warn({ code: FLAG_WARNINGS.noEffect }, `feature gate ${name} has no effect: ${noEffect}`);
  }
}

function buildNodeConfig(
  settings: NodeSettings,
  fileOnly: FileOnly,
  early: Logger,
  defaultHost: () => string | undefined,
): NodeConfig {
  const advertised = resolveAdvertisedUrls(settings, early, defaultHost);
  const dataDir = settings.dataDir === "" ? `${settings.name}.etcd` : settings.dataDir;
  if (settings.dataDir === "") early.warn({ "data-dir": dataDir }, MSG.defaultDataDir);
  return {
    ...pickUnchangedSettings(settings),
    dataDir,
    snapshotCountSince36: settings.snapshotCountSince36,
    snapshotCatchUpEntries: settings.snapshotCatchupEntries,
    heartbeatMs: settings.heartbeatInterval,
    electionMs: settings.electionTimeout,
    pinnedVersion: settings.clusterVersion === "auto" ? undefined : settings.clusterVersion,

    advertisePeerUrls: advertised.peers,
    advertiseClientUrls: advertised.clients,

    initialCluster: resolveInitialCluster(settings, advertised.peers),
    nameServers: settings.nameServer,
    discoveryTls: getDiscoveryTlsFiles(settings),
    discoveryV3: buildDiscoveryV3Config(settings, fileOnly.discoveryServerName),

    v3: buildV3Config(settings),

    metrics: settings.metrics === "extensive" ? "extensive" : "basic",

    clientTls: buildClientTls(settings, fileOnly.clientAllowedCommonNames),
    peerTls: buildPeerTls(settings),
    selfSignedCertValidityYears: settings.selfSignedCertValidity,
    tlsMinVersion: toNodeTlsVersion(settings.tlsMinVersion) ?? "TLSv1.2",
    tlsMaxVersion: toNodeTlsVersion(settings.tlsMaxVersion),
    raftReadTimeoutMs: settings.raftReadTimeout,
    raftWriteTimeoutMs: settings.raftWriteTimeout,

    proxyLendsCert: settings.proxyLendCert,
    proxyFailureWaitMs: settings.proxyFailureWait,
    proxyRefreshIntervalMs: settings.proxyRefreshInterval,
    proxyDialTimeoutMs: settings.proxyDialTimeout,
    proxyWriteTimeoutMs: settings.proxyWriteTimeout,
    proxyReadTimeoutMs: settings.proxyReadTimeout,

    logLevel: resolveLogLevel(settings),
    logFormat: LOG_FORMATS.find((format) => format === settings.logFormat) ?? "json",
    logOutputs: resolveLogOutputs(settings),
    enableLogRotation: settings.enableLogRotation,
  };
}

/**
 * Returns the URLs to advertise. If the node listens on all addresses and the URLs are left at their default, it
 * advertises the machine's address instead of localhost.
 */
function resolveAdvertisedUrls(
  settings: NodeSettings,
  early: Logger,
  defaultHost: () => string | undefined,
): { readonly peers: readonly string[]; readonly clients: readonly string[] } {
  const toTexts = (urls: readonly ListenUrl[]): readonly string[] => urls.map(({ text }) => text);
  const needsDefaultHost = (
    listen: readonly ListenUrl[],
    advertised: readonly string[],
    fallback: string,
  ): boolean => listen[0]?.host === "0.0.0.0" && advertised.length === 1 && advertised[0] === fallback;
  const peers = toTexts(settings.initialAdvertisePeerUrls);
  const clients = toTexts(settings.advertiseClientUrls);
  const peersNeedHost = needsDefaultHost(settings.listenPeerUrls, peers, DEFAULT_PEER_URL);
  const clientsNeedHost = needsDefaultHost(settings.listenClientUrls, clients, DEFAULT_CLIENT_URL);
  const host = peersNeedHost || clientsNeedHost ? defaultHost() : undefined;
  if (host === undefined) {
    if (peersNeedHost || clientsNeedHost)
      early.info({ error: "could not find default route" }, "failed to detect default host");
    return { peers, clients };
  }
  early.info({ host }, "detected default host for advertise");
  const toUrl = (listen: ListenUrl | undefined): string => `http://${joinHostPort(host, listen?.port ?? 0)}`;
  return {
    peers: peersNeedHost ? [toUrl(settings.listenPeerUrls[0])] : peers,
    clients: clientsNeedHost ? [toUrl(settings.listenClientUrls[0])] : clients,
  };
}

/** With `--name` but no `--initial-cluster`, the node forms a single-member cluster under that name. */
function resolveInitialCluster(settings: NodeSettings, peerUrls: readonly string[]): string {
  const { name } = settings;
  if (name === DEFAULT_NAME || settings.initialCluster !== `${DEFAULT_NAME}=${DEFAULT_PEER_URL}`)
    return settings.initialCluster;
  return peerUrls.map((url) => `${name === "" ? DEFAULT_NAME : name}=${url}`).join(",");
}

function buildClientTls(settings: NodeSettings, allowedCommonNames: readonly string[]): TlsFlags {
  return {
    certFile: settings.certFile,
    keyFile: settings.keyFile,
    clientCertFile: settings.clientCertFile,
    clientKeyFile: settings.clientKeyFile,
    clientCertAuth: settings.clientCertAuth,
    trustedCaFile: settings.trustedCaFile,
    crlFile: settings.clientCrlFile,
    autoTls: settings.autoTls,
    allowedCommonNames,
    allowedHostnames: settings.clientCertAllowedHostname,
    skipClientSanVerification: false,
  };
}

function buildPeerTls(settings: NodeSettings): TlsFlags {
  return {
    certFile: settings.peerCertFile,
    keyFile: settings.peerKeyFile,
    clientCertFile: settings.peerClientCertFile,
    clientKeyFile: settings.peerClientKeyFile,
    clientCertAuth: settings.peerClientCertAuth,
    trustedCaFile: settings.peerTrustedCaFile,
    crlFile: settings.peerCrlFile,
    autoTls: settings.peerAutoTls,
    allowedCommonNames: settings.peerCertAllowedCn,
    allowedHostnames: settings.peerCertAllowedHostname,
    skipClientSanVerification: settings.peerSkipClientSanVerification,
  };
}

function toNodeTlsVersion(given: string): "TLSv1.2" | "TLSv1.3" | undefined {
  return given === "TLS1.3" ? "TLSv1.3" : given === "TLS1.2" ? "TLSv1.2" : undefined;
}

/**
 * Normalizes the log level. Like etcd's logger, zap, this accepts upper case, `dpanic`, and an empty string for `info`.
 */
function resolveLogLevel({ logLevel: given, debug }: NodeSettings): NodeConfig["logLevel"] {
  if (debug) return "debug";
  const level = given.toLowerCase().replace("dpanic", "panic");
  return LOG_THRESHOLDS.find((each) => each === level) ?? "info";
}

function resolveLogOutputs({ logOutputs: given, logOutput }: NodeSettings): readonly string[] {
  const outputs = logOutput === DEFAULT_LOG_OUTPUT ? given : [logOutput];
  return [...new Set(outputs.map((output) => (output === DEFAULT_LOG_OUTPUT ? "stderr" : output)))];
}
