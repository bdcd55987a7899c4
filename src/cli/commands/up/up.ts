/** `quorate up`: runs a local cluster until Ctrl-C or for one command. */

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Destroyer, Drill, Keyboard, SignedAccess } from "#agent/entrance.ts";
import { REVISION_FLAG, sourceFlag } from "#backup/backup-flags.ts";
import { defineCommand, printNote } from "#cli/support/command.ts";
import { withSubcommands } from "#cli/support/command-group.ts";
import { loadAgent } from "#cli/support/load-agent.ts";
import { JOIN_URL_FLAGS } from "#cli/support/open-signed-token.ts";
import { waitForStopSignal } from "#cli/support/stop-signal.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { findProgram } from "#lib/files/find-program.ts";
import {
  boolean,
  type FlagValues,
  integer,
  type MergedGroups,
  text,
  withoutVariable,
} from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { type LiveLines, openLiveLines } from "#lib/terminal/live-lines.ts";
import { describeChanges } from "#local-cluster/changes.ts";
import {
  type ControlRequest,
  checkNotRunning,
  DEFAULT_FOLDER,
  FOLDER_VARIABLE,
  serveControlSocket,
  shortenPath,
} from "#local-cluster/control-socket.ts";
import { ClusterFolder } from "#local-cluster/folder.ts";
import { listOpenTokenHints, listRestoredHints, listSignedHints } from "#local-cluster/hints.ts";
import { HIDDEN_VARIABLES } from "#local-cluster/inherited-variables.ts";
import { LocalCluster } from "#local-cluster/local-cluster.ts";
import { LAUNCHER } from "#local-cluster/local-supervisor.ts";
import { getFounders, HEALING_SIZE_MIN, MEMBERS_MAX, type Plan } from "#local-cluster/plan.ts";
import type { ProcessStatus } from "#local-cluster/process-state.ts";
import { runCommand, signalToExitCode } from "#local-cluster/run-command.ts";
import { assessLocalCluster, formatStatusTable } from "#local-cluster/table.ts";
import { CONTROL_COMMANDS } from "./control.ts";

const POLL_MS = 500;
const DONE = { kill: "killed", pause: "paused", resume: "resumed", start: "started" };

const FLAGS = {
  Cluster: {
    size: integer("number of members; 1 with --restore", 3, 1, MEMBERS_MAX),
    extra: integer(
      "number of extra members, which become proxies; 0 with --signed, --restore, --exec or --json",
      1,
      0,
      MEMBERS_MAX,
    ),
    signed: withoutVariable(
      boolean("run the members under `quorate join`, with mutual TLS and self-healing"),
    ),
    dns: boolean("bootstrap with DNS SRV records instead of a discovery URL"),
    etcd: text("etcd binary to run instead of `quorate node`", "", "PROGRAM"),
    port: integer(
      "first client port; the peer port is one higher, and each additional member adds 10. Without this " +
        "flag, ports in use are skipped; 0 takes any free ports",
      2379,
      0,
      65_534,
    ),
  },
  Data: {
    "data-dir": withoutVariable(
      text("directory for data and logs; reuse it to restart the same cluster", DEFAULT_FOLDER, "DIR"),
    ),
    rm: boolean("delete the data on exit; without --data-dir, use a temporary directory"),
  },
  "Open a backup": {
    restore: withoutVariable(
      text(
        "start a temporary cluster with a real cluster's keys as of this moment, such as '10m ago'",
        "",
        "TIME|latest",
      ),
    ),
    revision: REVISION_FLAG,
    "backup-from": sourceFlag("directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH to read the backup from"),
    ...JOIN_URL_FLAGS,
  },
  "For tests and scripts": {
    exec: withoutVariable({
      ...text(
        "run a shell command with ETCDCTL_ENDPOINTS and ETCD_DISCOVERY set, then stop the cluster and exit with " +
          "the command's code; the data is temporary without --data-dir",
        "",
        "COMMAND",
      ),
      isCommand: true,
    }),
    json: withoutVariable(
      boolean(
        "print only one line of JSON when the cluster is ready; the data is temporary without --data-dir",
      ),
    ),
  },
};

type Values = FlagValues<MergedGroups<typeof FLAGS>>;

const HELP = `quorate up: run a local cluster for development

Usage: quorate up [FLAGS] [-- MEMBER FLAGS]
       quorate up [FLAGS] --exec -- PROGRAM [ARGUMENT...]
       quorate up --restore TIME|latest --backup-from DIR|URL [FLAGS] [-- MEMBER FLAGS]
       quorate up kill|pause|resume|start|destroy NAME

Starts a discovery service and a cluster on this machine. Flags after -- are passed to every member.
To cause a failure, run the last form in another terminal, where NAME is a member's name or
\`leader\`. \`quorate status\` in the same directory shows the cluster's health.

--exec takes a shell command in quotes. If -- follows it directly, the rest of the line is a program
and its arguments instead. To pass flags to the members as well, use the form with quotes.

With --signed, the cluster heals itself: press a key to destroy a machine, and watch its replacement
join. The command that you give to --exec then gets QUORATE_JOIN_URL instead of ETCD_DISCOVERY, and
a certificate in etcdctl's variables.

With --restore or --revision, the members start from the backups of a real cluster. That cluster's
join URL is only used to decrypt them, so neither the cluster nor its discovery service is contacted.
The command that you give to --exec gets root's certificate in etcdctl's variables, along with
QUORATEUP_BACKUP_TIME, QUORATEUP_BACKUP_AGE (in seconds) and QUORATEUP_BACKUP_REVISION.
`;

const main = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Watch three members and a proxy find each other; Ctrl-C stops them\nquorate up",
    "# In a second terminal, cause an election\nquorate up kill leader",
    "# Watch a cluster with mutual TLS replace a machine that you destroy\nquorate up --signed --rm",
    "# Bootstrap through DNS SRV records, and delete the data afterwards\nquorate up --dns --rm",
    "# Run tests against a temporary cluster of one\nquorate up --size 1 --exec 'go test ./...'",
    "# Check that the newest backup restores, and has a key\nquorate up --restore latest --backup-from s3://backups/etcd --exec 'etcdctl get greeting | grep hello'",
    "# Print the endpoints for another program, and run until stopped\nquorate up --json",
  ],
  wrapsProgram: true,
  async run(values, _args, { given, typed, afterDashes: flags = [] }) {
    const { dataDir, exec, json, rm } = values;
    if (given.has("exec") && exec.trim() === "") throw new UsageError("--exec needs a command");
    if (exec !== "" && json) throw new UsageError("--exec and --json cannot be used together");
    const isNamed = given.has("data-dir");
    const named = new ClusterFolder(shortenPath(dataDir), rm);

    const createDrill = await prepareDrill(values, given, typed);
    if (values.signed && values.dns) {
      throw new UsageError("--signed and --dns cannot be used together", {
        advice: "remove --dns, because the machines find each other through the join URL",
      });
    }
    if (values.signed && given.has("extra") && values.extra > 0) {
      throw new UsageError("--signed and --extra cannot be used together", {
        advice: "remove --extra, because a signed local cluster has no proxies",
      });
    }
    const isScripted = exec !== "" || json;
    const folder = (isScripted || rm || createDrill) && !isNamed ? ClusterFolder.temporary() : named;
    const extra = (isScripted || values.signed) && !given.has("extra") ? 0 : values.extra;
    await checkNotRunning(folder.socket);
    let cluster: LocalCluster | undefined;
    const stopping = new AbortController();
    const signalled = Promise.race([
      waitForStopSignal(() => {
        if (exec === "") void cluster?.supervisor.kill();
      }),
      // A reader such as `head` may close the pipe early.
      new Promise<"SIGPIPE">((end) => void process.stdout.on("error", () => end("SIGPIPE"))),
    ]).finally(() => stopping.abort());
    const isSigned = values.signed || folder.read()?.bootstrap === "signed";
    const access = isSigned ? new (await loadAgent("upSigned")).SignedAccess(folder) : undefined;
    const drill = createDrill?.(folder);
    const options = { ...values, extra, folder, given, flags, access };
    cluster = await LocalCluster.open(drill?.adaptOptions(options) ?? options);
    const destroyer = access?.createDestroyer(cluster);
    const run = { cluster, folder, access, destroyer, drill, signalled, signal: stopping.signal };
    if (exec !== "") return runForCommand(run, exec);
    return json ? runForProgram(run) : runForPerson(run, folder === named && !isNamed);
  },
});

export const up = withSubcommands(main, CONTROL_COMMANDS);

interface Run {
  readonly cluster: LocalCluster;
  readonly folder: ClusterFolder;
  /** `access` and `destroyer` are undefined unless the cluster is signed. */
  readonly access: SignedAccess | undefined;
  readonly destroyer: Destroyer | undefined;
  /** Set with `--restore`. */
  readonly drill: Drill | undefined;
  /** Resolves at the first SIGINT, SIGTERM or failed write, which also aborts `signal`. */
  readonly signalled: Promise<NodeJS.Signals>;
  readonly signal: AbortSignal;
}

/**
 * Checks the flags for `--restore`, and returns a function that creates the drill, or undefined without that flag.
 * @throws UsageError, and the errors of `readJoinUrl`.
 */
async function prepareDrill(
  values: Values,
  given: ReadonlySet<string>,
  typed: ReadonlySet<string>,
): Promise<((folder: ClusterFolder) => Drill) | undefined> {
  if (!given.has("restore") && !given.has("revision")) {
    // Only reject flags that were typed. A member's shell has their variables set, and `quorate up` must work there
    // too.
    const stray = Object.keys(FLAGS["Open a backup"]).find((name) => typed.has(name));
    if (stray === undefined) return undefined;
    throw new UsageError(`--${stray} needs --restore`, {
      advice: "a local cluster can open a backup, but it takes none, and joins no other cluster",
    });
  }
  const conflicts = [
    ["signed", values.signed, "remove --signed; a restored cluster has mutual TLS anyway, but no agents"],
    ["dns", values.dns, "remove --dns, because the restored members already know each other"],
    ["extra", given.has("extra") && values.extra > 0, "remove --extra; a restored cluster has no proxies"],
    [
      "data-dir",
      given.has("data-dir"),
      "the decrypted data is always temporary; set TMPDIR to choose its disk",
    ],
  ] as const;
  for (const [name, isSet, advice] of conflicts)
    if (isSet) throw new UsageError(`--restore and --${name} cannot be used together`, { advice });
  const agent = await loadAgent("upRestore");
  const source = agent.readBackupSource(values);
  return (folder) => new agent.Drill(folder, source);
}

/** Forms the cluster, calls `use` and stops the cluster. @returns undefined if a signal interrupted the start. */
async function withCluster<T>(
  { cluster, folder, destroyer, drill, signalled, signal }: Run,
  use: () => Promise<T>,
  note?: (line: string) => void,
): Promise<T | undefined> {
  let isFormed = false;
  const perform = async (action: ControlRequest, name: string): Promise<string> => {
    if (action === "status")
      return JSON.stringify(assessLocalCluster(cluster.plan, await cluster.probe(), isFormed));
    if (action !== "destroy") return `${await cluster.perform(action, name)} ${DONE[action]}`;
    if (destroyer !== undefined) return `${await destroyer.destroy(name, note)} destroyed and replaced`;
    throw new RefusedError("wrong_state", "only a signed cluster can replace a destroyed machine", {
      advice: "use `quorate up kill`, or stop this cluster and run `quorate up --signed --rm`",
    });
  };
  let closeControlSocket: (() => void) | undefined;
  try {
    closeControlSocket = await serveControlSocket(folder.socket, perform);
    // Wait for this step even after a signal, or it could write decrypted data after the folder has been removed.
    await drill?.restore(cluster.plan, note ?? printNote, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    if (signal.aborted) return undefined;
    isFormed = (await Promise.race([signalled, cluster.form(note)])) === undefined;
    return isFormed ? await use() : undefined;
  } finally {
    closeControlSocket?.();
    await cluster.supervisor.stop();
  }
}

async function runForCommand(run: Run, command: string): Promise<number> {
  const code = await withCluster(run, () => {
    const { endpoints, url } = run.cluster.describe();
    const forClients = (run.access ?? run.drill)?.getVariables(run.cluster.plan) ?? {
      ...HIDDEN_VARIABLES,
      ETCDCTL_ENDPOINTS: endpoints.join(","),
      ETCD_DISCOVERY: url,
    };
    const variables = { ...forClients, [FOLDER_VARIABLE]: resolve(run.folder.path) };
    return runCommand(command, variables, run.cluster.supervisor.reaper);
  });
  // Print the failure, because the mail from a cron job shows only the output and not the exit code.
  if (code && run.drill !== undefined)
    printNote(`the backup was restored, but the --exec command exited with ${code}`);
  return code ?? signalToExitCode(await run.signalled);
}

async function runForProgram(run: Run): Promise<number> {
  await withCluster(run, () => {
    const description = {
      ...run.cluster.describe(),
      dataDir: resolve(run.folder.path),
      joinUrl: run.access?.joinUrl,
      tls: (run.access ?? run.drill)?.files,
      ...(run.drill && { backup: run.drill.backup }),
    };
    process.stdout.write(`${JSON.stringify(description)}\n`);
    return run.signalled;
  });
  return 0;
}

async function runForPerson(run: Run, isDefaultFolder: boolean): Promise<number> {
  const { cluster, folder } = run;
  const screen = await openLiveLines(process.stdout);
  const command = findProgram("quorate") === undefined ? quoteForShell(shortenPath(LAUNCHER)) : "quorate";
  const quotedFlag = isDefaultFolder ? "" : ` --data-dir ${quoteForShell(folder.path)}`;
  const began = performance.now();
  screen.note(formatSummary(cluster.plan, folder));
  const showCluster = (): Promise<void> => {
    const seconds = ((performance.now() - began) / 1000).toFixed(1);
    const hints = listHints(run, command, quotedFlag);
    const keyboard = bindKeys(run, screen);
    return show(run, screen, [`up after ${seconds} s`, ...hints], keyboard).finally(() =>
      keyboard?.release(),
    );
  };
  await withCluster(run, showCluster, (line) => screen.note(line));
  screen.note(
    folder.isRemoved
      ? `stopped; removed ${existsSync(folder.path) ? "the cluster's files from " : ""}${folder.path}`
      : `stopped; restart this cluster with \`${command} up${quotedFlag}\`, or delete it with \`rm -r ${quoteForShell(folder.path)}\``,
  );
  return 0;
}

function listHints(
  { cluster, folder, access, drill }: Run,
  quorate: string,
  data: string,
): readonly string[] {
  const script = folder.locate("env.sh");
  if (drill !== undefined) return listRestoredHints(quorate, script);
  if (access === undefined) return listOpenTokenHints(cluster.plan, quorate, data);
  return listSignedHints(cluster.plan, quorate, data, { joinUrl: access.joinUrl, script });
}

/**
 * Lets the user destroy a machine by pressing its number. Returns undefined if there is nothing to destroy, or no
 * terminal to watch it on.
 */
function bindKeys({ cluster, destroyer, signal }: Run, screen: LiveLines): Keyboard | undefined {
  if (destroyer === undefined || !screen.isLive || cluster.plan.size < HEALING_SIZE_MIN) return undefined;
  const note = (line: string): void => {
    if (!signal.aborted) screen.note(line);
  };
  return destroyer.bindKeys(note);
}

/**
 * Displays the cluster's state until a signal arrives. The hints are printed as notes, because live lines are truncated
 * to the terminal's width.
 */
async function show(
  { cluster, signal }: Run,
  screen: LiveLines,
  hints: readonly string[],
  keyboard: Keyboard | undefined,
): Promise<void> {
  const founders = new Set(getFounders(cluster.plan).map(({ name }) => name));
  let before: readonly ProcessStatus[] = [];
  while (!signal.aborted) {
    const now = await cluster.probe();
    for (const change of describeChanges(before, now, founders)) screen.note(change);
    const keys = keyboard?.listen()
      ? [`Press a key from 1 to ${founders.size} to destroy that machine and its disk.`]
      : [];
    const table = [...formatStatusTable(now), ...keys, "Press Ctrl-C to stop the cluster."];
    if (before.length === 0)
      for (const line of [...hints, ...(screen.isLive ? [] : table)]) screen.note(line);
    screen.show(table);
    before = now;
    await pause(POLL_MS, undefined, { signal }).catch(() => {});
  }
  screen.show([]);
  screen.note("stopping");
}

function formatSummary(
  { members, size, bootstrap, servicePort, dnsPort }: Plan,
  { path }: ClusterFolder,
): string {
  const ports = members.map(({ clientPort }) => clientPort).join(", ");
  const proxies = members.length > size ? ` and ${plural(members.length - size, "proxy", "proxies")}` : "";
  const service = bootstrap === "restored" ? "" : `discovery on ${servicePort}, DNS on ${dnsPort}; `;
  return `${plural(size, "member")}${proxies} for clients on ${ports}; ${service}data and logs in ${path}`;
}
