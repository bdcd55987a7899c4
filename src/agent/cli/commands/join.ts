/** `quorate join`: one command for a machine's first start, its restarts and its replacement. */

import { existsSync } from "node:fs";
import { constants } from "node:os";
import type { Logger } from "pino";
import { Agent } from "#agent/agent.ts";
import { readStateFile } from "#agent/member/data/state-file.ts";
import { createJoinWording } from "#agent/member/join-wording.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import {
  type JoinCommand,
  readJoinCommand,
  WATCHDOG_MS_MIN,
} from "#agent/member/settings/read-join-command.ts";
import type { MemberFailure } from "#agent/rules/machine-status.ts";
import type { AgentOutcome } from "#agent/supervisor.ts";
import { createTokenReader } from "#agent/system/real-machine.ts";
import { writeRevocationFile } from "#agent/tls/revocation-file.ts";
import { followReports } from "#agent/token/follow-reports.ts";
import { type Command, defineCommand, EXIT_FULL, printNote } from "#cli/support/command.ts";
import { endBySignal, waitForStopSignal } from "#cli/support/stop-signal.ts";
import { readWatchdogMs, SystemdNotifier } from "#cli/support/systemd-notify.ts";
import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import { JOIN_URL_VARIABLE } from "#discovery-api/signed/secret-flags.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { formatProblem, RefusedError, UsageError } from "#lib/errors.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { ignoreOutputErrors } from "#lib/log/ignore-output-errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { selectLineFormat } from "#lib/log/log-format.ts";
import { createLogger } from "#lib/log/logger.ts";
import { plural } from "#lib/plural.ts";
import { useNameServers } from "#lib/resolver.ts";
import { type ClusterSource, toFirstPeers } from "#node/bootstrap/cluster-source.ts";
import { registerProxy } from "#node/bootstrap/register-proxy.ts";

/** A separate exit code lets a service manager stop restarting the command. */
const EXIT_REMOVED = 4;
/** It is not 0, because many service managers only start a command again after a failure. */
const EXIT_RESTART = 5;

const HELP = `quorate join: run etcd as a member of a secure, self-healing cluster

Usage: quorate join [FLAGS]
       quorate join [FLAGS] -- etcd [ETCD FLAGS]
       quorate join [FLAGS] -- quorate node [ETCD FLAGS]

Runs the etcd on the PATH as a member of the cluster whose join URL is in QUORATE_JOIN_URL. You need
no other setting: the command gives etcd a name, URLs, certificates for mutual TLS, and hourly
compaction, and etcd's own settings override each of these. To get a join URL, run
\`quorate new --signed\`, or \`quorate adopt\` if the cluster is already running.

Use the same command on every machine and at every start. If the machine has usable data, etcd
starts with it. If it has none, the machine helps to bootstrap the cluster, replaces a dead member,
or fills a vacancy. The command keeps running as the member's agent and parent process, and passes
signals on to it. If the member exits, the agent starts it again, and \`quorate status\` shows its
last error.

If a member comes back at a new address, the agent updates its peer URL. It does not start a member
whose data is damaged, or belongs to another cluster or to a removed member. With --rejoin, it moves
that data to \`DATA_DIR/aside-…\` and joins as a new member instead. It only does so while the
cluster has a quorum without this machine, and never after \`quorate leave\`.

With an open token or etcd's --discovery-srv, the command only bootstraps and starts the member,
and exits with the member's exit code. It looks up the SRV records itself, at --name-server if you
set that flag.

The flags under "Member API" use etcdctl's variables, such as ETCDCTL_USER. --log-format only
applies to quorate's own log lines, because etcd formats its log itself.

Exit codes: 1 failure, 2 bad usage, ${EXIT_FULL} the cluster is full, ${EXIT_REMOVED} the member has left or has been removed,
${EXIT_RESTART} \`quorate restart\` has ended the command, because it has --exit-to-restart.
`;

/**
 * On a new machine, tell systemd that the unit has started after this long, even if it is still waiting as a founder or
 * a spare. Wrong settings make it fail before then. A member with data only counts as started once it serves or has
 * failed, because a rolling restart relies on that.
 */
const UNIT_START_MS_MAX = 10_000;

const FORWARDED_SIGNALS = ["SIGHUP", "SIGQUIT"] as const;

export const join: Command = defineCommand({
  flags: JOIN_FLAGS,
  commonFlags: ["join-url", "data-dir", "name", "address", "backup-to", "dry-run"],
  help: HELP,
  examples: [
    "# Start a member with mutual TLS, with the join URL in QUORATE_JOIN_URL\nquorate join --data-dir /var/lib/etcd",
    "# Use only the private network, and pass a flag to etcd\nquorate join --address 10.0.0.0/8 -- etcd --quota-backend-bytes 8000000000",
    "# See what a start would choose and do\nquorate join --dry-run",
  ],
  wrapsProgram: true,
  async run(values, _args, { afterDashes = [], given, typed }) {
    const argv = afterDashes.length === 0 ? ["etcd"] : afterDashes;
    if (argv[0]?.startsWith("-"))
      throw new UsageError("the program is missing after --", {
        advice: "write `quorate join -- etcd FLAGS`",
      });
    const etcd = new EtcdCommand({ argv, environment: process.env }, values);
    const watchdog = given.has("watchdog") ? values.watchdog : readUnitWatchdogMs();
    const command = readJoinCommand({ values: { ...values, watchdog }, given, typed }, etcd, process.env);
    useNameServers(command.settings.nameServers);
    const format = selectLineFormat(values.logFormat, process.stderr, { wording: createJoinWording() });
    const logger = createLogger("info", undefined, (entry) => hideSecrets(format(entry))).child({
      caller: "agent",
    });
    if (process.env[JOIN_URL_VARIABLE] && etcd.discovery.source === "etcd")
      logger.warn(
        `ignoring ${JOIN_URL_VARIABLE}, because etcd has a discovery setting of its own; to use the variable, remove that setting`,
      );
    const agent = new Agent(command, logger);
    if (values.dryRun) {
      const lines = await agent.explain();
      process.stdout.write(hideSecrets(`Decision: ${lines.join("\n  ")}\n`));
      return 0;
    }
    const stopping = handleSignals(agent, logger);
    const systemd = new SystemdNotifier(process.env, logger);
    systemd.startWatchdog();
    agent.onFailure = (failure) => systemd.notifyFailure(failure && describeFailure(failure));
    const isNew = !existsSync(getDataPaths(command.config).snapshots);
    if (command.hasJoinUrl && isNew) systemd.notifyReadyAfter(UNIT_START_MS_MAX);
    const outcome = await runAgent(agent, logger, stopping);
    if (outcome.type === "restart") return EXIT_RESTART;
    return outcome.type === "exit" ? outcome.code : fallBack(agent.command, outcome, logger, stopping);
  },
});

function describeFailure({ problem, advice, exitCode, attempts }: MemberFailure): string {
  const code = exitCode === undefined ? "" : `, exit code ${exitCode}`;
  return `the member has failed (${plural(attempts, "attempt")}${code}): ${formatProblem({ problem, advice })}`;
}

function readUnitWatchdogMs(): number {
  const unitMs = readWatchdogMs(process.env);
  return unitMs === undefined ? 0 : Math.max(unitMs, WATCHDOG_MS_MIN);
}

/** Installs the signal handlers. Returns an AbortSignal that aborts at the first SIGTERM or SIGINT. */
function handleSignals(agent: Agent, logger: Logger): AbortSignal {
  const stopping = new AbortController();
  const signalled = waitForStopSignal((second) => {
    logger.warn({ signal: second }, "received a second signal; exiting immediately");
    void agent.forward("SIGKILL");
    endBySignal(second);
  });
  void signalled.then((signal) => stopping.abort(new Error(`stopped by ${signal}`)));
  for (const signal of FORWARDED_SIGNALS) {
    process.on(signal, () => {
      // The signal was meant for the whole command, so the agent must not start the member again.
      const exited = agent.forward(signal);
      if (exited === undefined) process.exit(128 + constants.signals[signal]);
      void exited.then(({ code }) => process.exit(code));
    });
  }
  return stopping.signal;
}

/**
 * Runs the agent. The member dies with its agent, so neither a bug in a background task nor a broken log may end this
 * process.
 */
async function runAgent(agent: Agent, logger: Logger, stopping: AbortSignal): Promise<AgentOutcome> {
  ignoreOutputErrors();
  const onBug = (error: unknown): void => logBug(logger, "work beside the member", error);
  process.on("uncaughtException", onBug);
  try {
    return await agent.run(stopping);
  } catch (error) {
    if (!(error instanceof RefusedError) || error.code !== "member_removed") throw error;
    printNote(hideSecrets(error.message));
    return { type: "exit", code: EXIT_REMOVED };
  } finally {
    process.off("uncaughtException", onBug);
  }
}

/** Exits or runs a proxy because the cluster is full. It uses quorate's proxy, because etcd removed its own in 3.6. */
async function fallBack(
  command: JoinCommand,
  { reason, cluster }: Extract<AgentOutcome, { type: "full" }>,
  logger: Logger,
  stopping: AbortSignal,
): Promise<number> {
  const { config, settings, hasJoinUrl, fallsBackToProxy } = command;
  printNote(reason);
  if (!fallsBackToProxy) return EXIT_FULL;
  const { runProxy } = await import("#cli/commands/node.ts");
  if (!hasJoinUrl && config.discoverySrv === "") await registerProxy(config, stopping);
  // A proxy calls the members with its own certificate, so it must reject the revoked ones itself.
  const crlFile =
    config.clientTls.crlFile || (settings.revoked.length > 0 ? await writeRevocationFile(settings) : "");
  if (stopping.aborted) return 0;
  const source = openProxySource(command, cluster, logger, stopping);
  return runProxy({ ...config, clientTls: { ...config.clientTls, crlFile } }, source);
}

/** @param cluster It has no members if the proxy must find them itself, in DNS or in its cluster file. */
function openProxySource(
  { config, settings, hasJoinUrl }: JoinCommand,
  { members, token }: InitialCluster,
  logger: Logger,
  signal: AbortSignal,
): Partial<ClusterSource> {
  if (members.size === 0) return {};
  const findPeers = () => Promise.resolve(toFirstPeers({ members, token }));
  if (!hasJoinUrl) return { findPeers, origin: formatId(foundCluster(members, token).id) };
  const { lineage } = readStateFile(config.dataDir);
  const readReport = followReports(createTokenReader(settings, signal), lineage, logger, signal);
  return { findPeers, origin: token, readReport };
}
