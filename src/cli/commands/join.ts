/** `quorate join`: one command for a machine's first start, its restarts and its replacement. */
import { accessSync, constants, existsSync, readdirSync, rmdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { founderKey } from "#client/registration/founder-key.ts";
import { UsageError } from "#lib/errors.ts";
import { filesEnding } from "#lib/files/files-ending.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { lineFormat } from "#lib/log/log-format.ts";
import { createLogger } from "#lib/log/logger.ts";
import { useNameServers } from "#lib/resolver.ts";
import { removeRegistrationMark } from "#node/bootstrap/registration-mark.ts";
import type { NodeConfig } from "#node/config/node-config.ts";
import { forgetProxy, inaccessible } from "#node/data-dir.ts";
import { dataPaths } from "#node/member/data/data-paths.ts";
import { hasMemberData } from "#node/member/data/has-member-data.ts";
import { finishJoin, Joiner, type JoinerOptions } from "#node/replace/joiner.ts";
import { EtcdCommand } from "#tools/join/etcd-command.ts";
import { JOIN_FLAGS, type JoinValues, joiningConfig } from "#tools/join/join-flags.ts";
import { joinWording } from "#tools/join/join-wording.ts";
import { findEtcd, runEtcd, runIfSideProcess, type SideTask } from "#tools/join/run-etcd.ts";
import { srvSettings } from "#tools/join/srv-settings.ts";
import { defineCommand, EXIT_FULL, printNote } from "../support/command.ts";
import { endBySignal } from "../support/stop-signal.ts";

const HELP = `quorate join: run etcd, and replace a dead member if this machine is new

Usage: quorate join --discovery URL [FLAGS] -- etcd [ETCD FLAGS]

Use the same command on every machine and for every start. With data, etcd starts at once.
Without data, the machine helps to bootstrap the cluster, replaces a dead member, or fills a vacancy.

With etcd's --discovery-srv instead of a URL, it only bootstraps: it looks up the members, at
--name-server if that is set, and passes them to etcd.

The flags for the member API use etcdctl's variables, such as ETCDCTL_USER.
\`--log-format\` applies to quorate's own lines. etcd writes its log directly, as its own flags say.

Exit codes: etcd's own once it runs. Before that: 1 failure, 2 bad usage, ${EXIT_FULL} the cluster is full.
`;

const WAL_POLL_MS = 100;
const STOP_SIGNALS = ["SIGTERM", "SIGINT"] as const;

export const join = defineCommand({
  flags: JOIN_FLAGS,
  help: HELP,
  examples: [
    '# Start a member\nquorate join --discovery "$URL" -- etcd --name infra1 \\\n  --listen-peer-urls http://10.0.1.11:2380 --initial-advertise-peer-urls http://10.0.1.11:2380 \\\n  --listen-client-urls http://10.0.1.11:2379 --advertise-client-urls http://10.0.1.11:2379',
    '# See what a start would do, with the settings in ETCD_ variables\nquorate join --dry-run --discovery "$URL" -- etcd',
  ],
  wrapsProgram: true,
  async run(values, _args, { afterDashes: argv = [], given }) {
    const [name] = argv;
    if (name === undefined)
      throw new UsageError("the command is missing: end with `-- etcd` and etcd's flags");
    const etcd = new EtcdCommand({ argv, environment: process.env }, values.discovery);
    const options = optionsOf(values, etcd.config);
    const { config, markDir, logger } = options;
    useNameServers(config.nameServers);
    if (config.discoverySrv !== "") return joinBySrv(name, etcd, options, values.dryRun);
    if (await runIfSideProcess(sideTask(options))) return 0;
    if (values.dryRun) return dryRun(options);
    const program = findEtcd(name);
    if (hasMemberData(config)) {
      logger.info("starting etcd with its data", { "data-dir": config.dataDir });
      return runEtcd(program, etcd.forRestart(), sideTask(options), founderKey());
    }
    const start = await prepare(options);
    if (start.type === "full") {
      if (readdirSync(markDir).length === 0) rmdirSync(markDir);
      printNote(start.reason);
      const isProxy = given.has("discovery-fallback")
        ? values.discoveryFallback === "proxy"
        : etcd.wantsProxy;
      return isProxy ? runProxy(config, start.cluster.text) : EXIT_FULL;
    }
    const cluster = { "initial-cluster-state": start.type, "initial-cluster": start.cluster.text };
    logger.info("starting etcd", cluster);
    const identity = {
      "initial-cluster-token": start.cluster.token,
      "initial-advertise-peer-urls": config.advertisePeerUrls.join(","),
    };
    return runEtcd(
      program,
      etcd.withSettings({ ...cluster, ...identity }, markDir),
      sideTask(options),
      founderKey(),
    );
  },
});

function optionsOf(values: JoinValues, config: NodeConfig): JoinerOptions {
  const { discoveryCacert: caFile, discoveryCert: certFile, discoveryKey: keyFile } = values;
  const format = lineFormat(values.logFormat, process.stderr, { wording: joinWording() });
  return {
    config: joiningConfig(values, config),
    credentials: values,
    serviceTls: { caFile, certFile, keyFile },
    // etcd does not remove the mark, so it must disappear together with the member's data.
    markDir: dataPaths(config).member,
    listens: false,
    logger: createLogger("info", undefined, format).named("node/replace"),
    signal: new AbortController().signal,
  };
}

/** SRV records only list the founders, so there is nothing to replace, promote or report. */
async function joinBySrv(
  name: string,
  etcd: EtcdCommand,
  options: JoinerOptions,
  isDry: boolean,
): Promise<number> {
  const { config, markDir, logger, signal } = options;
  const isProxy = config.proxy !== "off";
  if (isDry && hasMemberData(config)) return dryRun(options);
  if (hasMemberData(config) || (isProxy && !isDry && existsSync(`${config.dataDir}/proxy/cluster`)))
    return runEtcd(findEtcd(name), etcd.forRestart());
  const settings = await stoppable(srvSettings(config, logger, signal));
  if (isDry) {
    process.stdout.write(`Decision: start with the members in DNS: ${settings["initial-cluster"]}\n`);
    return 0;
  }
  const program = findEtcd(name);
  logger.info("starting etcd", settings);
  // etcd takes a directory with a member folder for a member's.
  const folder = isProxy ? config.dataDir : markDir;
  checkWritable(folder);
  return runEtcd(program, etcd.withSettings(settings, folder));
}

function prepare(options: JoinerOptions): ReturnType<Joiner["prepare"]> {
  const joiner = new Joiner(options);
  // A machine that cannot store data must find that out before it changes the cluster.
  checkWritable(options.markDir);
  forgetProxy(options.config.dataDir);
  return stoppable(joiner.prepare());
}

function checkWritable(folder: string): void {
  try {
    makeDirectory(folder);
    accessSync(folder, constants.W_OK);
  } catch (error) {
    throw inaccessible(error);
  }
}

/** Process 1 of a container ignores the signals that it does not handle. */
async function stoppable<T>(work: Promise<T>): Promise<T> {
  for (const signal of STOP_SIGNALS) process.on(signal, endBySignal);
  const result = await work;
  for (const signal of STOP_SIGNALS) process.off(signal, endBySignal);
  return result;
}

function sideTask(options: JoinerOptions): SideTask {
  return async (key, signal) => {
    const hasWal = (): boolean => filesEnding(".wal", dataPaths(options.config).wal).length > 0;
    while (!hasWal() && !signal.aborted) await sleep(WAL_POLL_MS);
    if (hasWal()) removeRegistrationMark(options.markDir);
    await finishJoin({ ...options, signal }, key);
  };
}

async function dryRun(options: JoinerOptions): Promise<number> {
  const { config } = options;
  const lines = hasMemberData(config)
    ? [`start with the data in ${config.dataDir}`]
    : (await new Joiner(options).explain()).lines;
  process.stdout.write(`Decision: ${lines.join("\n  ")}\n`);
  return 0;
}

/** The proxy is quorate's, because etcd has none since 3.6. */
async function runProxy(config: NodeConfig, initialCluster: string): Promise<number> {
  const [{ runNode }, { NodeLog }] = await Promise.all([import("./node.ts"), import("#node/node-log.ts")]);
  const proxy: NodeConfig = { ...config, proxy: "on", discovery: "", discoveryV3: undefined, initialCluster };
  return runNode(proxy, new NodeLog(proxy));
}
