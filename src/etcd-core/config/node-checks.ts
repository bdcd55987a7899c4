/** Validates a node's settings against each other, in etcd's order and with etcd's messages. */

import { isIP } from "node:net";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { type AdviceOptions, getErrorMessage, RefusedError } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import type { GivenFlags } from "#lib/flags/parse.ts";
import { formatGoDuration, parseGoDuration } from "#lib/go/duration.ts";
import { hasJoinSecret } from "#lib/hide-secrets.ts";
import { LOG_FORMATS } from "#lib/log/log-format-flag.ts";
import { checkNotJoinUrl } from "./agent-only.ts";
import type { SettingRules } from "./etcd-dialect.ts";
import { checkFormerNameConflicts } from "./former-flags.ts";
import { DEFAULT_LOG_OUTPUT, type NodeSettings } from "./node-flags.ts";

const ELECTION_MAX_MS = 50_000;
const TLS_VERSIONS = ["TLS1.2", "TLS1.3"];
const LOG_LEVELS = ["debug", "info", "warn", "error", "dpanic", "panic", "fatal", ""];
const JOURNAL = "systemd/journal";

/** Validates the settings. Source: etcd `server/embed/config.go` (Validate). @throws RefusedError flags */
export function checkNodeSettings(settings: NodeSettings, given: GivenFlags, rules: SettingRules): void {
  checkNotJoinUrl(settings.discovery);
  checkFormerNameConflicts(given, settings.featureGates);
  checkLog(settings);
  checkListen(settings, rules);
  checkAdvertise("initial-advertise-peer-urls", settings.initialAdvertisePeerUrls);
  checkAdvertise("advertise-client-urls", settings.advertiseClientUrls);
  checkBootstrap(settings);
  checkTimes(settings);
  checkCompaction(settings);
  checkFeatures(settings, given);
  checkTls(settings);
  if (settings.maxLearners < 0) reject(`--max-learners must be >=0 (set to ${settings.maxLearners})`);
  if (settings.enableV2 && settings.v2Deprecation !== "not-yet")
    reject(`--enable-v2 and --v2-deprecation=${settings.v2Deprecation} are mutually exclusive`);
  if (
    !settings.enableV2 &&
    settings.v2Deprecation === "not-yet" &&
    isVersionAtLeast(settings.clusterVersion, "3.6")
  )
    reject(
      `invalid value "not-yet" for flag -v2-deprecation: etcd ${settings.clusterVersion} has no such stage`,
      { advice: "use write-only, or set --enable-v2" },
    );
  if (settings.metrics !== "basic" && settings.metrics !== "extensive")
    reject(`unknown --metrics ${JSON.stringify(settings.metrics)}`, {
      advice: "expected basic or extensive",
    });
}

function reject(problem: string, options?: AdviceOptions): never {
  throw new RefusedError("flags", problem, options);
}

function checkLog(settings: NodeSettings): void {
  const { logger, logOutputs: outputs, logLevel } = settings;
  if (logger === "capnslog") reject("--logger=capnslog is removed in v3.5");
  if (logger !== "zap") reject(`unknown logger option ${JSON.stringify(logger)}`);
  if (!["", ...LOG_FORMATS].includes(settings.logFormat))
    reject(`unknown log format: ${settings.logFormat}, supported values json, console, pretty, auto`);
  if (outputs.length > 1 && outputs.includes(DEFAULT_LOG_OUTPUT))
    reject(`multi logoutput for "${DEFAULT_LOG_OUTPUT}" is not supported yet`);
  if (outputs.includes(JOURNAL) && outputs.length > 1) {
    reject(
      `running with systemd/journal but other '--log-outputs' values (${JSON.stringify(outputs)}) are configured with ` +
        "'default'",
      { advice: "override 'default' value with something else" },
    );
  }
  if (!LOG_LEVELS.includes(logLevel.toLowerCase()))
    reject(`unrecognized level: ${JSON.stringify(logLevel)}`, {
      advice: "expected debug, info, warn, error, panic or fatal",
    });
}

type ListenSettings = Pick<NodeSettings, `listen${"Peer" | "Client" | "ClientHttp" | "Metrics"}Urls`>;

/** Whether a listen URL has a host that etcd would not bind, because it is neither an IP address nor `localhost`. */
export function hasHostName({ scheme, host }: ListenUrl): boolean {
  return scheme.startsWith("http") && host !== "localhost" && isIP(host) === 0;
}

/** Returns the listen URLs that etcd rejects. */
export function listNamedListenUrls(settings: ListenSettings): readonly ListenUrl[] {
  const { listenPeerUrls, listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = settings;
  return [...listenPeerUrls, ...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls].filter(
    hasHostName,
  );
}

function checkListen(settings: NodeSettings, rules: SettingRules): void {
  for (const { host, text } of listNamedListenUrls(settings)) {
    const problem = `expected IP in URL for binding (${text})`;
    if (host === "") reject(problem, { advice: "use 0.0.0.0 to listen on all addresses" });
    if (rules === "etcd")
      reject(problem, {
        advice: "etcd and `quorate join` need an IP address there, so keep the name for the advertised URL",
      });
  }
}

function checkAdvertise(flag: string, urls: readonly ListenUrl[]): void {
  const empty = urls.find(({ host }) => host === "");
  if (empty !== undefined) {
    const all = urls.map(({ text }) => text).join(",");
    reject(`--${flag} ${JSON.stringify(all)} must be "host:port" (unexpected empty host (${empty.text}))`);
  }
}

function checkBootstrap(settings: NodeSettings): void {
  const { discovery, initialCluster, discoverySrv, discoveryEndpoints } = settings;
  const isByEndpoints = discoveryEndpoints.length > 0;
  const ways = [discovery, initialCluster, discoverySrv].filter((text) => text !== "").length;
  if (ways + (isByEndpoints ? 1 : 0) > 1) {
    // etcd 3.6 always lists this flag in the message, but 3.5 does not have it. So list it only if it is set.
    const third = isByEndpoints ? ', "discovery-endpoints"' : "";
    reject(
      `multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery"${third} or "discovery-srv"`,
    );
  }
  checkDiscoveryV3(settings);
  if ([settings.discoveryToken, discoverySrv, ...discoveryEndpoints].some(hasJoinSecret))
    reject("a join URL works only with --join-url of `quorate join`");
}

function checkDiscoveryV3(settings: NodeSettings): void {
  const { discoveryToken: token, discoveryEndpoints: endpoints } = settings;
  const given = [
    token,
    ...endpoints,
    settings.discoveryCert,
    settings.discoveryKey,
    settings.discoveryCacert,
    settings.discoveryUser,
    settings.discoveryPassword,
  ].some((text) => text !== "");
  if (settings.discoveryProxy !== "" && given) {
    reject(
      "both v2 discovery settings (discovery, discovery-proxy) and v3 discovery settings (discovery-token, " +
        "discovery-endpoints, discovery-cert, discovery-key, discovery-cacert, discovery-user, discovery-password) are set",
    );
  }
  if ((token !== "") !== endpoints.length > 0)
    reject("both --discovery-token and --discovery-endpoints must be set");
  if (endpoints.some((endpoint) => endpoint.trim() === ""))
    reject("--discovery-endpoints must not contain empty endpoints");
  if (token !== "" && settings.proxy !== "off")
    reject("--proxy cannot be used with --discovery-token", {
      advice: "use --discovery or --initial-cluster",
    });
  if ((settings.discoveryCert === "") !== (settings.discoveryKey === ""))
    reject("--discovery-cert and --discovery-key must be set together");
}

function checkTimes({ heartbeatInterval: heartbeat, electionTimeout: election }: NodeSettings): void {
  if (heartbeat === 0) reject("--heartbeat-interval must be >0 (set to 0ms)");
  if (election === 0) reject("--election-timeout must be >0 (set to 0ms)");
  if (5 * heartbeat > election) {
    reject(
      `--election-timeout[${election}ms] should be at least as 5 times as --heartbeat-interval[${heartbeat}ms]`,
    );
  }
  if (election > ELECTION_MAX_MS)
    reject(`--election-timeout[${election}ms] is too long, and should be set less than ${ELECTION_MAX_MS}ms`);
}

function checkCompaction({
  autoCompactionMode: mode,
  autoCompactionRetention: retention,
}: NodeSettings): void {
  if (!["", "periodic", "revision"].includes(mode))
    reject(`unknown auto-compaction-mode ${JSON.stringify(mode)}`);
  if (retention === "" || /^\+?\d+$/.test(retention)) return;
  try {
    parseGoDuration(retention);
  } catch (error) {
    reject(`error parsing CompactionRetention: ${getErrorMessage(error)}`);
  }
}

/** Checks the settings of features. An error calls a setting by the name that the operator used, former or current. */
function checkFeatures(settings: NodeSettings, given: GivenFlags): void {
  if (settings.features.LeaseCheckpointPersist && !settings.features.LeaseCheckpoint)
    reject(
      given.has("experimental-enable-lease-checkpoint-persist")
        ? "setting experimental-enable-lease-checkpoint-persist requires experimental-enable-lease-checkpoint"
        : "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
    );
  const compactHash = settings.compactHashCheckTime;
  const prefix = given.has("compact-hash-check-time") ? "" : "experimental-";
  if (compactHash <= 0)
    reject(`--${prefix}compact-hash-check-time must be >0 (set to ${formatGoDuration(compactHash)})`);
}

function checkTls(settings: NodeSettings): void {
  const { tlsMinVersion: min, tlsMaxVersion: max } = settings;
  for (const version of [min, max]) {
    if (version !== "" && !TLS_VERSIONS.includes(version))
      reject(`unexpected TLS version ${JSON.stringify(version)} (must be one of: TLS1.2, TLS1.3)`);
  }
  if (max !== "" && min > max) reject(`min version (${min}) is greater than max version (${max})`);
  if (min === "TLS1.3" && settings.cipherSuites.length > 0)
    reject("cipher suites cannot be configured when only TLS1.3 is enabled");
  if (settings.enableDistributedTracing) {
    const rate = settings.distributedTracingSamplingRate;
    if (rate < 0)
      reject("distributed tracing configurition is not valid: (tracing sampling rate must be positive)");
    if (rate > 1_000_000)
      reject(
        "distributed tracing configurition is not valid: (tracing sampling rate must be less than 1000000)",
      );
  }
  checkHttps(settings);
}

/** Every TLS listener needs a certificate. */
function checkHttps(settings: NodeSettings): void {
  const isTls = ({ scheme }: ListenUrl): boolean => scheme === "https" || scheme === "unixs";
  const clientCert = settings.autoTls || (settings.certFile !== "" && settings.keyFile !== "");
  const client = [...settings.listenClientUrls, ...settings.listenClientHttpUrls].find(isTls);
  if (client !== undefined && !clientCert) {
    reject(
      `TLS key/cert (--cert-file, --key-file) must be provided for client url ${client.text} with HTTPS scheme`,
    );
  }
  if (settings.listenMetricsUrls.some(isTls) && !clientCert)
    reject("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url");
  const peer = settings.listenPeerUrls.find(isTls);
  const peerCert = settings.peerAutoTls || (settings.peerCertFile !== "" && settings.peerKeyFile !== "");
  if (peer !== undefined && !peerCert && settings.proxy === "off") {
    reject(
      `cannot listen on TLS for ${peer.text}: KeyFile and CertFile are not presented (--peer-cert-file, --peer-key-file)`,
    );
  }
  const shared = settings.listenClientUrls.find(({ text }) =>
    settings.listenClientHttpUrls.some((other) => other.text === text),
  );
  if (shared !== undefined)
    reject(
      `cannot bind both --client-listen-urls and --client-listen-http-urls on the same url ${shared.text}`,
    );
}
