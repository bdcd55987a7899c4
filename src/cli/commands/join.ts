/** `quorate join`: one command for a machine's first start, its restarts and its replacement. */
import { constants } from "node:os";
import { Agent } from "#agent/agent.ts";
import { EtcdCommand } from "#agent/member/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/join-flags.ts";
import { joinWording } from "#agent/member/join-wording.ts";
import { type JoinCommand, readJoinCommand, WATCHDOG_MS_MIN } from "#agent/member/read-join-command.ts";
import type { Outcome } from "#agent/supervisor.ts";
import { UsageError } from "#lib/errors.ts";
import { hideArguments, hideSecrets } from "#lib/hide-secrets.ts";
import { ignoreOutputErrors } from "#lib/log/ignore-output-errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { lineFormat } from "#lib/log/log-format.ts";
import { createLogger, type Logger } from "#lib/log/logger.ts";
import { useNameServers } from "#lib/resolver.ts";
import { type Command, defineCommand, EXIT_FULL, printNote } from "../support/command.ts";
import { endBySignal, stopSignal } from "../support/stop-signal.ts";
import { readWatchdogMs, SystemdNotifier } from "../support/systemd-notify.ts";

const HELP = `quorate join: run etcd, and replace a dead member if this machine is new

Usage: quorate join --discovery JOIN_URL [FLAGS] -- etcd [ETCD FLAGS]
       quorate join --discovery JOIN_URL [FLAGS] -- quorate node [ETCD FLAGS]

Use the same command on every machine and for every start. With usable data, etcd starts.
Without data, the machine helps to bootstrap the cluster, replaces a dead member, or fills a vacancy.
Get the join URL from \`quorate new --signed\`, or from \`quorate adopt\` for a running cluster.
The command keeps running as the member's agent and parent process, and passes signals on to it.

A member that returns at a new address updates its peer URL. If its data is damaged, foreign or a removed
member's, it exits with code 1. With --rejoin, it moves that data to DATA_DIR/aside-… and joins as a new member,
but only while the cluster has a quorum without it.

With an open token or etcd's --discovery-srv, it only bootstraps and restarts. It looks up SRV
records itself, at --name-server if that is set.

The flags for the member API use etcdctl's variables, such as ETCDCTL_USER.
\`--log-format\` applies to quorate's own lines. etcd writes its log directly, as its own flags say.

Exit codes: etcd's own once it runs. Before that: 1 failure, 2 bad usage, ${EXIT_FULL} the cluster is full.
`;

const FORWARDED_SIGNALS = ["SIGHUP", "SIGQUIT"] as const;

export const join: Command = defineCommand({
  flags: JOIN_FLAGS,
  help: HELP,
  examples: [
    '# Start a member\nquorate join --discovery "$JOIN_URL" -- etcd --name infra1 \\\n  --listen-peer-urls http://10.0.1.11:2380 --initial-advertise-peer-urls http://10.0.1.11:2380 \\\n  --listen-client-urls http://10.0.1.11:2379 --advertise-client-urls http://10.0.1.11:2379',
    '# See what a start would do, with the settings in ETCD_ variables\nquorate join --dry-run --discovery "$JOIN_URL" -- etcd',
  ],
  wrapsProgram: true,
  async run(values, _args, { afterDashes: argv = [], given }) {
    if (argv.length === 0)
      throw new UsageError("the command is missing: end with `-- etcd` and etcd's flags");
    const etcd = new EtcdCommand({ argv, environment: process.env }, values.discovery);
    const watchdog = given.has("watchdog") ? values.watchdog : readUnitWatchdogMs();
    const command = readJoinCommand({ values: { ...values, watchdog }, given }, etcd, process.env);
    useNameServers(command.settings.nameServers);
    const format = lineFormat(values.logFormat, process.stderr, { wording: joinWording() });
    const logger = createLogger("info", undefined, (...line) => hideSecrets(format(...line))).named("agent");
    const agent = new Agent(command, logger);
    if (values.dryRun) {
      const lines = await agent.explain();
      process.stdout.write(hideSecrets(`Decision: ${lines.join("\n  ")}\n`));
      return 0;
    }
    hideCommandLine();
    const stopping = handleSignals(agent, logger);
    const outcome = await runAgent(agent, logger, stopping);
    return outcome.type === "exit" ? outcome.code : fallBack(command, outcome, stopping);
  },
});

function readUnitWatchdogMs(): number {
  const unitMs = readWatchdogMs(process.env);
  return unitMs === undefined ? 0 : Math.max(unitMs, WATCHDOG_MS_MIN);
}

/** The agent runs for years, and every user of the machine can read its arguments with `ps`. */
function hideCommandLine(): void {
  const { argv } = process;
  if (hideArguments(argv).some((word, at) => word !== argv[at])) process.title = "quorate join";
}

/** @returns a signal that aborts at the first SIGTERM or SIGINT. */
function handleSignals(agent: Agent, logger: Logger): AbortSignal {
  const stopping = new AbortController();
  const signalled = stopSignal((second) => {
    logger.warn("received a second signal; exiting immediately", { signal: second });
    agent.forward("SIGKILL");
    endBySignal(second);
  });
  void signalled.then((signal) => stopping.abort(new Error(`stopped by ${signal}`)));
  for (const signal of FORWARDED_SIGNALS) {
    process.on(signal, () => {
      if (!agent.forward(signal)) process.exit(128 + constants.signals[signal]);
    });
  }
  return stopping.signal;
}

/** The member dies with its agent, so neither a bug in the background nor a broken log may end this process. */
async function runAgent(agent: Agent, logger: Logger, stopping: AbortSignal): Promise<Outcome> {
  ignoreOutputErrors();
  new SystemdNotifier(process.env, logger).startWatchdog();
  const onBug = (error: unknown): void => logBug(logger, "work beside the member", error);
  process.on("uncaughtException", onBug);
  try {
    return await agent.run(stopping);
  } finally {
    process.off("uncaughtException", onBug);
  }
}

/** The proxy is quorate's, because etcd has none since 3.6. */
async function fallBack(
  { config, fallsBackToProxy }: JoinCommand,
  { reason, cluster }: Extract<Outcome, { type: "full" }>,
  stopping: AbortSignal,
): Promise<number> {
  printNote(reason);
  if (!fallsBackToProxy) return EXIT_FULL;
  const { runProxy } = await import("./node.ts");
  return stopping.aborted ? 0 : runProxy(config, [...cluster.members.values()].flat().toSorted());
}
