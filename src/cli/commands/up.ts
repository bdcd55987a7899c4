/** `quorate up`: runs and displays a local cluster until Ctrl-C, or controls one from a second terminal. */
import { existsSync } from "node:fs";
import { delimiter, join, relative, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { UsageError } from "#lib/errors.ts";
import { PACKAGE_FOLDER } from "#lib/files/package-folder.ts";
import { boolean, formerly, integer, text, withoutVariable } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { plural } from "#lib/plural.ts";
import { LiveLines } from "#lib/terminal/live-lines.ts";
import { describeChanges } from "#tools/up/changes.ts";
import {
  CONTROL_ACTIONS,
  refuseIfRunning,
  sendControlRequest,
  serveControlSocket,
} from "#tools/up/control-socket.ts";
import { ClusterFolder } from "#tools/up/folder.ts";
import { hintsFor } from "#tools/up/hints.ts";
import { LocalCluster } from "#tools/up/local-cluster.ts";
import { openPlan } from "#tools/up/open-plan.ts";
import { foundersOf, type Plan } from "#tools/up/plan.ts";
import type { ProcessStatus } from "#tools/up/process-state.ts";
import { tableOf } from "#tools/up/table.ts";
import { defineCommand } from "../support/command.ts";
import { stopSignal } from "../support/stop-signal.ts";

const DEFAULT_FOLDER = "./quorate-up";
/** The polling intervals before and after the cluster is up. */
const [STARTING_POLL_MS, POLL_MS] = [50, 500];
const LAUNCHER = join(PACKAGE_FOLDER, "bin/quorate");

const FLAGS = {
  Cluster: {
    size: integer("number of members", 3, 1, 9),
    extra: integer("number of extra nodes, which run as proxies", 0, 0, 9),
    dns: boolean("bootstrap with DNS SRV records instead of a discovery URL"),
    etcd: text("etcd binary to run instead of `quorate node`", "", "PROGRAM"),
    port: integer(
      "first client port; the peer port is one higher, and each further member adds 10. Without this " +
        "flag, ports in use are skipped",
      2379,
      1,
      65_534,
    ),
  },
  Data: {
    "data-dir": withoutVariable(
      formerly(
        "data",
        text("directory for data and logs; reuse it to restart the same cluster", DEFAULT_FOLDER, "DIR"),
      ),
    ),
    rm: boolean("delete the data directory on exit"),
  },
  "From another terminal": {
    kill: text("kill a member with SIGKILL", "", "NAME"),
    pause: text("pause a member, to simulate a hung machine", "", "NAME"),
    resume: text("resume a paused member", "", "NAME"),
    start: text("restart a stopped member", "", "NAME"),
  },
};

const HELP = `quorate up: run a local cluster for development

Usage: quorate up [FLAGS] [-- MEMBER FLAGS]
       quorate up --kill|--pause|--resume|--start NAME

Flags after -- are passed to every member. NAME is a member's name, or \`leader\`.
`;

export const up = defineCommand({
  flags: FLAGS,
  help: HELP,
  wrapsProgram: true,
  async run(values, _args, { given, afterDashes: moreFlags = [] }) {
    if (values.dataDir === "") throw new UsageError("--data-dir must not be empty");
    if (values.dns && values.etcd !== "") {
      throw new UsageError(
        "--dns cannot be used with --etcd: etcd uses the system resolver, which does not have this cluster's records",
      );
    }
    const folder = new ClusterFolder(shortPath(values.dataDir));
    const actions = CONTROL_ACTIONS.filter((action) => values[action] !== "");
    if (actions.length > 1) throw new UsageError(`--${actions.join(" and --")} cannot be used together`);
    const [action] = actions;
    if (action !== undefined) {
      process.stdout.write(`${await sendControlRequest(folder.socket, action, values[action])}\n`);
      return 0;
    }
    folder.make();
    await refuseIfRunning(folder.socket);
    const plan = await openPlan(folder, values, given);
    const data = given.has("data-dir") ? ` --data-dir ${folder.path}` : "";
    return runCluster(plan, folder, moreFlags, { data, isRemoved: values.rm });
  },
});

interface FolderOptions {
  /** The `--data-dir` flag to repeat in suggested commands, or "". */
  readonly data: string;
  readonly isRemoved: boolean;
}

async function runCluster(
  plan: Plan,
  folder: ClusterFolder,
  moreFlags: readonly string[],
  { data, isRemoved }: FolderOptions,
): Promise<number> {
  const screen = new LiveLines(process.stdout);
  const quorate = ownName();
  printPlan(plan, folder, screen);
  const environment = cleanEnvironment();
  const cluster = new LocalCluster({ plan, folder, quorate: LAUNCHER, environment, moreFlags, isRemoved });
  const stopping = new AbortController();
  const signalled = stopSignal(() => void cluster.kill()).then(() => stopping.abort());
  const closeControlSocket = await serveControlSocket(folder.socket, (action, name) =>
    cluster.perform(action, name),
  );
  try {
    await show(cluster, plan, hintsFor(plan, quorate, data), screen, stopping.signal);
    await signalled;
    screen.note("stopping");
  } finally {
    screen.show([]);
    closeControlSocket();
    await cluster.stop();
    if (isRemoved) folder.remove();
  }
  screen.note(
    isRemoved
      ? `stopped; removed ${folder.path}`
      : `stopped; restart this cluster with \`${quorate} up${data}\`, or delete it with \`rm -r ${folder.path}\``,
  );
  return 0;
}

/** Displays the cluster's state until `signal` is aborted. */
async function show(
  cluster: LocalCluster,
  plan: Plan,
  hints: readonly string[],
  screen: LiveLines,
  signal: AbortSignal,
): Promise<void> {
  const founders = new Set(foundersOf(plan).map(({ name }) => name));
  const began = performance.now();
  let before: readonly ProcessStatus[] = [];
  let isUp = false;
  while (!signal.aborted) {
    const now = await cluster.probe();
    for (const change of describeChanges(before, now, founders)) screen.note(change);
    before = now;
    const table = tableOf(now);
    if (!isUp && (await cluster.advance())) {
      isUp = true;
      screen.note(`up after ${((performance.now() - began) / 1000).toFixed(1)} s`);
      if (!screen.isLive) for (const line of [...table, ...hints]) screen.note(line);
    }
    screen.show([...table, ...(isUp ? hints : [])]);
    await pause(isUp ? POLL_MS : STARTING_POLL_MS, undefined, { signal }).catch(() => {});
  }
}

function printPlan(
  { members, size, servicePort, dnsPort }: Plan,
  { path }: ClusterFolder,
  screen: LiveLines,
): void {
  const ports = members.map(({ clientPort }) => clientPort).join(", ");
  screen.note(
    `${plural(size, "member")}${members.length > size ? ` and ${plural(members.length - size, "proxy", "proxies")}` : ""} ` +
      `for clients on ${ports}; discovery on ${servicePort}, DNS on ${dnsPort}; data and logs in ${path}`,
  );
}

/** Drops the shell's etcd and quorate variables, which are meant for other clusters. */
function cleanEnvironment(): Environment {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(?:ETCD|QUORATE)_/.test(name)));
}

/** Prefers a relative path, which reads better and fits the length limit of a socket's path. */
function shortPath(path: string): string {
  const fromHere = relative("", path) || ".";
  return fromHere.startsWith("..") ? resolve(path) : fromHere;
}

/** Returns the command to show in hints: `quorate` if it is on the PATH, otherwise the launcher's path. */
function ownName(): string {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return folders.some((folder) => existsSync(join(folder, "quorate"))) ? "quorate" : shortPath(LAUNCHER);
}
