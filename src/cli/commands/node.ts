/**
 * `quorate node`: runs a member of an etcd cluster, or a proxy to one, until a signal stops it. The exit codes are
 * etcd's. Source: etcd `server/etcdmain/etcd.go`.
 */

import { flushCompileCache } from "node:module";
import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { buildNodeHelpGroups } from "#etcd-core/config/node-help.ts";
import { OWN_FLAGS } from "#etcd-core/config/quorate-variables.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { checkDataOwner } from "#etcd-core/data-dir/check-data-owner.ts";
import { openDataDir } from "#etcd-core/data-dir/data-dir.ts";
import { isExpectedError, RefusedError, UsageError } from "#lib/errors.ts";
import { describeFlags } from "#lib/flags/flags.ts";
import { hideArguments, hideSecrets } from "#lib/hide-secrets.ts";
import { ignoreOutputErrors } from "#lib/log/ignore-output-errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { systemResolver, useNameServers } from "#lib/resolver.ts";
import { logClockJumps } from "#lib/time/wall-clock.ts";
import { VERSION } from "#lib/version.ts";
import { readAssets } from "#net/web/assets.ts";
import { findProxyPeers, loadTokenLookup } from "#node/bootstrap/bootstrap.ts";
import { type ClusterSource, createSrvLookup } from "#node/bootstrap/cluster-source.ts";
import type { StopReason } from "#node/member/engine.ts";
import { createEarlyLogger, createNodeLogger } from "#node/node-log.ts";
import { startProxy } from "#node/proxy/start.ts";
import type { StartedMember } from "#node/start.ts";
import { logStartFailure } from "#node/start-failure.ts";
import { type Command, printHelp } from "../support/command.ts";
import { formatManual } from "../support/manual.ts";
import { endBySignal, logSignal, waitForStopSignal } from "../support/stop-signal.ts";
import { SystemdNotifier } from "../support/systemd-notify.ts";

/** The time that a proxy's requests in flight get to finish at shutdown. */
const PROXY_DEADLINE_MS = 5000;
const CALLER = "cli/commands/node";

/** A running member or proxy. */
type Serving = StartedMember;

const USAGE = "Usage: quorate node [FLAGS]\n";

const HELP = `quorate node: run an etcd-compatible cluster member or proxy

${USAGE}
The flags are those of etcd 3.4 to 3.7. \`quorate node --help=all\` lists them all.
`;

export const node: Command = {
  help: HELP,
  examples: [
    "# Run a cluster of one on localhost:2379\nquorate node",
    '# Form a cluster: run this on each machine, with its own name and address\nquorate node --name infra1 --discovery "${URL:?}" \\\n  --listen-peer-urls http://10.0.1.11:2380 --listen-client-urls http://10.0.1.11:2379',
  ],
  argumentWords: [],
  // A getter, because only the help needs this table, and a start should not build it.
  get flags() {
    return buildNodeHelpGroups();
  },
  // The other flags have ETCD_ variables, which `readNodeConfig` checks.
  variableFlags: { OWN_FLAGS },
  async run(argv, unknown) {
    ignoreOutputErrors();
    const early = createEarlyLogger();
    const config = readConfig(argv, early);
    for (const { warning } of unknown) early.warn(warning);
    if (typeof config === "number") return config;
    // Read these before the bootstrap, which can wait for days.
    readAssets();
    useNameServers(config.nameServers);
    let log: Logger;
    try {
      log = createNodeLogger(config);
    } catch (error) {
      return reportFlagError(error, early);
    }
    const logger = log.child({ caller: CALLER });
    logRuntimeProblems(logger);
    logClockJumps(logger);
    logger.info({ args: ["quorate", "node", ...hideArguments(argv)] }, MSG.running);
    return runUntilStopped(config, log, (signal) => start(config, log, signal));
  },
};

/** Returns the configuration, or an exit code if there is nothing to run. */
function readConfig(argv: readonly string[], early: Logger): NodeConfig | number {
  try {
    const command = readNodeConfig(argv, process.env, early);
    if (command.type === "run") return command.config;
    return printHelp(command.type === "help" ? formatNodeHelp(argv) : formatVersion(command.etcdVersion));
  } catch (error) {
    return reportFlagError(error, early);
  }
}

/** Prints the usage for a usage error, and logs any other error. Returns the exit code. */
function reportFlagError(error: unknown, early: Logger): number {
  if (error instanceof UsageError) {
    process.stderr.write(`${hideSecrets(error.message)}\n${USAGE}\`quorate node --help\` lists the flags.\n`);
    return 2;
  }
  if (!isExpectedError(error)) throw error;
  if (error.code === "variable_shadowed") early.fatal(error.message);
  else early.warn({ error }, MSG.invalidFlags);
  if (error.code === "advertise_client_urls") early.warn({ error }, MSG.noClientUrls);
  return 1;
}

/**
 * Runs the proxy that `quorate join` falls back to. It never starts a member, even if the directory has a member's data.
 * @param source If it has no `findPeers`, the proxy finds its cluster as it does under `quorate node`.
 */
export function runProxy(config: NodeConfig, source: Partial<ClusterSource>): Promise<number> {
  useNameServers(config.nameServers);
  const log = createNodeLogger(config);
  return runUntilStopped(config, log, (signal) => startAsProxy(config, source, log, signal));
}

/**
 * Runs a member or a proxy. If a signal stops it, the process ends by that signal. Otherwise this returns the exit
 * code.
 */
async function runUntilStopped(
  config: NodeConfig,
  log: Logger,
  open: (signal: AbortSignal) => Promise<Serving>,
): Promise<number> {
  const logger = log.child({ caller: CALLER });
  const starting = new AbortController();
  const signalled = waitForStopSignal((second) => {
    logger.warn({ signal: second }, "received a second signal; exiting immediately");
    endBySignal(second);
  });
  void signalled.then((signal) => starting.abort(new Error(`stopped by ${signal} while starting`)));

  let serving: Serving;
  try {
    serving = await open(starting.signal);
  } catch (error) {
    if (starting.signal.aborted) return abandonStart(await signalled, logger);
    if (!isExpectedError(error)) throw error;
    logStartFailure(error, config, logger.child({ caller: "node/start-failure" }));
    return 1;
  }
  const systemd = new SystemdNotifier(process.env, logger.child({ caller: "cli/support/systemd-notify" }));
  await systemd.notify("READY=1");
  // Otherwise the compile cache is written only if the process exits normally.
  flushCompileCache();

  const first = await Promise.race([signalled, serving.stopped]);
  await systemd.notify("STOPPING=1");
  if (typeof first === "string") {
    logSignal(first, logger);
    await serving.stop();
    endBySignal(first);
  }
  return toExitCode(first, logger);
}

function abandonStart(signal: NodeJS.Signals, logger: Logger): never {
  logSignal(signal, logger);
  endBySignal(signal);
}

function toExitCode(reason: StopReason, logger: Logger): number {
  if (reason.type !== "failed") return 0;
  logger.fatal({ error: reason.error }, "the node cannot continue");
  return 1;
}

/** Chooses between member and proxy: first by the data directory, then by the flags, then by discovery. */
async function start(config: NodeConfig, log: Logger, signal: AbortSignal): Promise<Serving> {
  const logger = log.child({ caller: CALLER });
  checkDataOwner(config);
  const kind = openDataDir(config.dataDir, logger);
  if (kind === "proxy" || (kind === "empty" && config.proxy !== "off")) {
    return startAsProxy(config, {}, log, signal);
  }
  // A proxy needs none of this code. A member loads it before its bootstrap, during which quorate may be upgraded.
  const { startMember } = await import("#node/start.ts");
  const member = await startMember(config, log, signal);
  if (!("peerUrls" in member)) return member;
  if (kind === "member") {
    throw new RefusedError(
      "cluster_full",
      `discovery: cluster is full, and ${config.dataDir} belongs to a member; to run as a proxy, use an ` +
        "empty --data-dir",
    );
  }
  return startAsProxy(config, { findPeers: () => Promise.resolve(member) }, log, signal);
}

async function startAsProxy(
  config: NodeConfig,
  given: Partial<ClusterSource>,
  log: Logger,
  signal: AbortSignal,
): Promise<Serving> {
  const tools = { names: systemResolver, logger: log.child({ caller: "node/bootstrap" }), signal };
  const source: ClusterSource = {
    findPeers: () => findProxyPeers(config, tools),
    lookUpSrv: createSrvLookup(config),
    lookUpToken: given.readReport === undefined ? await loadTokenLookup(config, signal) : undefined,
    ...given,
  };
  const proxy = await startProxy(config, source, log.child({ caller: "node/proxy" }));
  // A proxy has no log or store that an exception could corrupt, so it keeps running after a bug.
  process.removeAllListeners("uncaughtException");
  process.on("uncaughtException", (error) => logBug(log.child({ caller: CALLER }), "unknown", error));
  log.child({ caller: CALLER }).info({ "client-urls": proxy.clientUrls }, MSG.proxyReady);
  return { stopped: new Promise(() => {}), stop: () => proxy.close(PROXY_DEADLINE_MS) };
}

/** Routes Node's warnings and uncaught exceptions to the log, so that standard error holds only log lines. */
function logRuntimeProblems(logger: Logger): void {
  process.removeAllListeners("warning");
  process.on("warning", ({ name, message }) => logger.warn({ name, error: message }, "Node.js warning"));
  process.on("uncaughtException", (error) => {
    logger.fatal(
      { error: error.message, stacktrace: error.stack },
      "a bug stopped the node; please report it",
    );
    process.exit(2);
  });
}

function formatNodeHelp(argv: readonly string[]): string {
  const groups = Object.entries(node.flags);
  const shown = argv.some((word) => /^--?h(?:elp)?=all$/.test(word)) ? groups : groups.slice(0, 1);
  return formatManual(node, describeFlags(Object.fromEntries(shown), undefined, true));
}

function formatVersion(etcdVersion: string): string {
  const { platform, arch, version } = process;
  return (
    `etcd Version: ${etcdVersion}\nquorate Version: ${VERSION}\n` +
    `Node.js Version: ${version}\nNode.js OS/Arch: ${platform}/${arch}\n`
  );
}
