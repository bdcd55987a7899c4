/** `quorate join`: one command for a machine's first start, its restarts and its replacement. */
import { accessSync, constants, existsSync, readdirSync, rmdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { EtcdCommand } from "#agent/member/etcd-command.ts";
import { JOIN_FLAGS, type JoinValues, joiningConfig } from "#agent/member/join-flags.ts";
import { joinWording } from "#agent/member/join-wording.ts";
import type { JoinerOptions } from "#agent/member/joiner-options.ts";
import {
  findEtcd,
  runEtcd,
  runSideProcess,
  type SideTask,
  START_AGAIN,
  sideProcess,
} from "#agent/member/run-etcd.ts";
import { srvSettings } from "#agent/member/srv-settings.ts";
import { tryEtcd } from "#agent/member/try-etcd.ts";
import { checkRestart, explainRestart } from "#agent/membership/check-restart.ts";
import { Joiner, type Start } from "#agent/membership/joiner.ts";
import { OpenJoiner } from "#agent/membership/open-joiner.ts";
import { refuseUnusedToken } from "#agent/membership/refuse-unused-token.ts";
import { RecoveryGuard } from "#agent/recovery/recovery-guard.ts";
import { signedTokenOf } from "#agent/token/signed-token-of.ts";
import { accompanyMember } from "#agent/upkeep/accompany-member.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { forgetProxy, inaccessible } from "#etcd/data-dir/data-dir.ts";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import { removeRegistrationMark } from "#etcd/data-dir/registration-mark.ts";
import { messageOf, UsageError } from "#lib/errors.ts";
import { filesEnding } from "#lib/files/files-ending.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { lineFormat } from "#lib/log/log-format.ts";
import { createLogger } from "#lib/log/logger.ts";
import { useNameServers } from "#lib/resolver.ts";
import { hasMemberData } from "#node/member/data/has-member-data.ts";
import { type Command, defineCommand, EXIT_FULL, printNote } from "../support/command.ts";
import { endBySignal, STOP_SIGNALS } from "../support/stop-signal.ts";

const HELP = `quorate join: run etcd, and replace a dead member if this machine is new

Usage: quorate join --discovery JOIN_URL [FLAGS] -- etcd [ETCD FLAGS]

Use the same command on every machine and for every start. With usable data, etcd starts.
Without data, the machine helps to bootstrap the cluster, replaces a dead member, or fills a vacancy.
Get the join URL from \`quorate new --signed\`, or from \`quorate adopt\` for a running cluster.

A member that returns at a new address updates its peer URL. If its data is damaged, foreign or a removed
member's, it exits with code 1. With --rejoin, it moves that data to DATA_DIR/aside-… and joins as a new member,
but only while the cluster has a quorum without it.

With an open token or etcd's --discovery-srv, it only bootstraps and restarts. It looks up SRV
records itself, at --name-server if that is set.

The flags for the member API use etcdctl's variables, such as ETCDCTL_USER.
\`--log-format\` applies to quorate's own lines. etcd writes its log directly, as its own flags say.

Exit codes: etcd's own once it runs. Before that: 1 failure, 2 bad usage, ${EXIT_FULL} the cluster is full.
`;

const WAL_POLL_MS = 100;

const command = defineCommand({
  flags: JOIN_FLAGS,
  help: HELP,
  examples: [
    '# Start a member\nquorate join --discovery "$JOIN_URL" -- etcd --name infra1 \\\n  --listen-peer-urls http://10.0.1.11:2380 --initial-advertise-peer-urls http://10.0.1.11:2380 \\\n  --listen-client-urls http://10.0.1.11:2379 --advertise-client-urls http://10.0.1.11:2379',
    '# See what a start would do, with the settings in ETCD_ variables\nquorate join --dry-run --discovery "$JOIN_URL" -- etcd',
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
    const task = config.hasJoinUrl ? sideTask(options) : undefined;
    const side = sideProcess();
    if (side !== undefined && task !== undefined) return runSideProcess(side, task);
    if (values.dryRun) return dryRun(options);
    const program = findEtcd(name);
    const start = await stoppable(prepareUnlessRecovered(options, () => tryEtcd(program, etcd)));
    if (start === undefined) {
      // A secret on standard input must be read now. The side process logs any problem with it.
      secretProblems(options);
      if (!config.hasJoinUrl) await stoppable(refuseUnusedToken(options));
      logger.info("starting etcd with its data", { "data-dir": config.dataDir });
      return runEtcd(program, etcd.forRestart(markDir), task);
    }
    if (start.type === "full") {
      removeIfEmpty(markDir);
      printNote(start.reason);
      const isProxy = given.has("discovery-fallback")
        ? values.discoveryFallback === "proxy"
        : etcd.wantsProxy;
      return isProxy || config.proxy !== "off" ? runProxy(config, start.cluster.text) : EXIT_FULL;
    }
    const cluster = { "initial-cluster-state": start.type, "initial-cluster": start.cluster.text };
    logger.info("starting etcd", cluster);
    const identity = {
      "initial-cluster-token": start.cluster.token,
      "initial-advertise-peer-urls": config.advertisePeerUrls.join(","),
    };
    return runEtcd(program, etcd.withSettings({ ...cluster, ...identity }, markDir), task);
  },
});

export const join: Command = {
  ...command,
  async run(argv, warnings) {
    const side = sideProcess();
    let code = await (side === undefined ? command.run(argv, warnings) : command.run(side.argv, []));
    while (code === START_AGAIN) code = await command.run(side?.argv ?? argv, []);
    return code;
  },
};

function optionsOf(values: JoinValues, config: NodeConfig): JoinerOptions {
  const format = lineFormat(values.logFormat, process.stderr, { wording: joinWording() });
  return {
    config: joiningConfig(values, config, process.env),
    credentials: values,
    // etcd does not remove the mark, so it must disappear together with the member's data.
    markDir: dataPaths(config).member,
    listens: false,
    logger: createLogger("info", undefined, (...line) => hideSecrets(format(...line))).named("agent"),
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
    return runEtcd(findEtcd(name), etcd.forRestart(markDir));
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

function joinerOf(options: JoinerOptions): Joiner | OpenJoiner {
  return options.config.hasJoinUrl ? new Joiner(options) : new OpenJoiner(options);
}

/** @returns undefined if the member has data, which a recovery may have given it meanwhile. */
async function prepareUnlessRecovered(
  options: JoinerOptions,
  tryStart: () => Promise<void>,
): Promise<Start | undefined> {
  const guard = options.config.hasJoinUrl ? new RecoveryGuard(options) : undefined;
  try {
    for (;;) {
      await guard?.settle();
      const chosen = new AbortController();
      void guard?.watch().then((mustStop) => mustStop && chosen.abort());
      const attempt = async (each: JoinerOptions): Promise<Start | undefined> =>
        (guard ? await checkRestart(each, guard) : hasMemberData(each.config))
          ? undefined
          : prepare(each, tryStart);
      const start = await attempt({ ...options, signal: chosen.signal }).catch((error: unknown) => {
        if (!chosen.signal.aborted) throw error;
        return undefined;
      });
      if (!chosen.signal.aborted) return start;
    }
  } finally {
    guard?.close();
  }
}

async function prepare(options: JoinerOptions, tryStart: () => Promise<void>): Promise<Start> {
  const joiner = joinerOf(options);
  // A machine that cannot store data must find that out before it changes the cluster.
  checkWritable(options.markDir);
  forgetProxy(options.config.dataDir);
  try {
    return await joiner.prepare(tryStart);
  } catch (error) {
    removeIfEmpty(options.markDir);
    throw error;
  }
}

/** etcd and nodes take a directory with a member folder for a member's. */
function removeIfEmpty(folder: string): void {
  if (readdirSync(folder).length === 0) rmdirSync(folder);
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
  try {
    return await work;
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, endBySignal);
  }
}

function sideTask(options: JoinerOptions): SideTask {
  return async (signal) => {
    // Neither a bug nor a closed log may end the reports, or the parent of etcd.
    process.on("uncaughtException", (error) => logBug(options.logger, "work beside etcd", error));
    process.stderr.on("error", () => undefined);
    await removeMarkOnceStarted(options, signal).catch((error: unknown) =>
      options.logger.warn("cannot remove the registration mark", { error }),
    );
    const [guard, stopping] = [new RecoveryGuard(options), new AbortController()];
    signal.addEventListener("abort", () => guard.close());
    void accompanyMember({ ...options, signal: stopping.signal });
    const mustStop = !signal.aborted && (await guard.watch());
    stopping.abort();
    const restart = mustStop ? { isDue: guard.markStopped() } : undefined;
    guard.close();
    return restart;
  };
}

async function removeMarkOnceStarted({ config, markDir }: JoinerOptions, signal: AbortSignal): Promise<void> {
  const hasWal = (): boolean => filesEnding(".wal", dataPaths(config).wal).length > 0;
  while (!hasWal() && !signal.aborted) await sleep(WAL_POLL_MS);
  if (hasWal()) removeRegistrationMark(markDir);
}

async function dryRun(options: JoinerOptions): Promise<number> {
  const restart = await explainRestart(options);
  const lines =
    restart === undefined ? (await joinerOf(options).explain()).lines : [restart, ...secretProblems(options)];
  process.stdout.write(hideSecrets(`Decision: ${lines.join("\n  ")}\n`));
  return 0;
}

function secretProblems({ config, signal }: JoinerOptions): readonly string[] {
  try {
    if (config.hasJoinUrl) signedTokenOf(config, signal);
    return [];
  } catch (error) {
    return [`this member cannot report: ${messageOf(error)}`];
  }
}

/** The proxy is quorate's, because etcd has none since 3.6. */
async function runProxy(config: NodeConfig, initialCluster: string): Promise<number> {
  const [{ runNode }, { NodeLog }] = await Promise.all([import("./node.ts"), import("#node/node-log.ts")]);
  const proxy: NodeConfig = {
    ...config,
    proxy: config.proxy === "off" ? "on" : config.proxy,
    discovery: "",
    hasJoinUrl: false,
    discoveryV3: undefined,
    initialCluster,
  };
  return runNode(proxy, new NodeLog(proxy));
}
