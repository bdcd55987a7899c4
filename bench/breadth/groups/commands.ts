/** The commands, beside etcd's tools or curl. The short ones also run beside an empty script, which is Node's own cost. */
import { globSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { checkAtLeast, checkContains } from "#bench/load/check.ts";
import { ALL_KEYS, formatKey } from "#bench/load/work.ts";
import { findProgram } from "#bench/processes.ts";
import type { Measured } from "#bench/rounds.ts";
import { createServerFolder } from "#bench/run.ts";
import { startQuorate } from "#bench/servers/quorate.ts";
import { MEMBERS } from "#bench/zone.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createEtcdPeer, createPeer, listOurs, requireEtcd, startMember } from "../contenders.ts";
import { type Contender, type Group, lazily, type Row } from "../group.ts";
import { formatCount } from "../requests.ts";
import { fillKeyspace, USUAL_KEYSPACE } from "./large.ts";

/** bash reports the times of a child in milliseconds, and /proc only in steps of ten. */
const TIMING_SCRIPT = 'cd "$1" && shift && TIMEFORMAT="timed %3R %3U %3S" && time "$@" >stdout';
const SHORT_COMMAND_ROUNDS = 7;

interface Command {
  readonly argv: readonly string[];
  /** Throws unless the command has done its work. It has run in `folder`, which was empty. */
  readonly check: (stdout: string, folder: string) => void;
}

type Check = Command["check"];

const EMPTY_SCRIPT = createPeer<Command>("node -e 0", () =>
  Promise.resolve({ argv: [process.execPath, "-e", "0"], check: () => undefined }),
);

const prints =
  (part: string, times?: number): Check =>
  (stdout) =>
    checkContains(stdout, part, times);

export async function compareCommands(group: Group): Promise<void> {
  const compare = (row: Row, contenders: readonly Contender<Command>[]): Promise<void> =>
    group.compare(row, contenders, (command) => timeCommand(group, command));
  const compareShort = (row: Row, contenders: readonly Contender<Command>[]): Promise<void> =>
    compare({ ...row, rounds: SHORT_COMMAND_ROUNDS }, [EMPTY_SCRIPT, ...contenders]);
  const listQuorate = (getArgs: () => Promise<readonly string[]>, check: Check) =>
    listOurs(group, async ({ program }) => ({ argv: [program, ...(await getArgs())], check }));
  /** `quorate ctl` takes the arguments of both tools. */
  const listTools = (
    tool: "etcdctl" | "etcdutl",
    getArgs: () => Promise<readonly string[]>,
    check: Check,
  ) => [...listQuorate(async () => ["ctl", ...(await getArgs())], check), createTool(tool, getArgs, check)];

  const compareSnapshots = async (
    keys: number,
    getUrl: () => Promise<string>,
    aim?: number,
  ): Promise<void> => {
    const getFile = lazily(async () => {
      const file = join(createServerFolder(group.run, group.createName()), "snapshot.db");
      await group.run.processes.run("any", findTool("etcdctl"), await at(getUrl, "snapshot", "save", file)());
      return file;
    });
    const onFile =
      (verb: string, ...flags: string[]) =>
      async () => ["snapshot", verb, await getFile(), ...flags];
    const writes =
      (pattern: string): Check =>
      (_, folder) =>
        checkAtLeast(`bytes in ${pattern}`, sumFileSizes(folder, pattern), keys * USUAL_KEYSPACE.valueBytes);
    const toRow = (verb: string): Row => ({ title: `snapshot ${verb} of ${formatCount(keys)} keys`, aim });
    await compare(
      toRow("save"),
      listTools("etcdctl", at(getUrl, "snapshot", "save", "saved.db"), writes("saved.db")),
    );
    await compare(
      toRow("status"),
      listTools("etcdutl", onFile("status", "-w", "json"), prints('"totalKey":')),
    );
    await compare(
      toRow("restore"),
      listTools("etcdutl", onFile("restore", "--data-dir", "restored"), writes("restored/**")),
    );
  };

  const small = startFilledEtcd(group, 10);
  const firstKey = formatKey(0).toString();
  await compareShort({ title: "version" }, [
    ...listQuorate(() => Promise.resolve(["version"]), prints("quorate")),
    createTool("etcdctl", () => Promise.resolve(["version"]), prints("etcdctl")),
  ]);
  await compareShort(
    { title: "ctl get", aim: 1.6 },
    listTools("etcdctl", at(small, "get", firstKey), prints(firstKey)),
  );
  await compareShort(
    { title: "ctl put" },
    listTools("etcdctl", at(small, "put", "key", "value"), prints("OK")),
  );
  await compareShort(
    { title: "ctl member list" },
    listTools("etcdctl", at(small, "member", "list"), prints("started")),
  );
  await compareShort({ title: "doctor", aim: 3 }, [
    ...listQuorate(async () => ["doctor", await small()], prints("leader")),
    createTool("etcdctl", at(small, "endpoint", "health", "-w", "json"), prints('"health":true')),
  ]);
  const getService = lazily(async () => (await startQuorate(group.run, group.createName())).url);
  const printsUrl = prints("http://127.0.0.1:");
  await compareShort({ title: "new", aim: 1.6 }, [
    ...listQuorate(async () => ["new", "--server", await getService(), "--size", String(MEMBERS)], printsUrl),
    createPeer("curl", async () => ({
      argv: ["curl", "-fsS", "--noproxy", "*", `${await getService()}/new?size=${MEMBERS}`],
      check: printsUrl,
    })),
  ]);
  await compareSnapshots(10, small);

  const keys = group.scale(USUAL_KEYSPACE.keys);
  const large = startFilledEtcd(group, keys);
  const prefix = ALL_KEYS.key.toString();
  const formats = [
    { flags: [], check: prints(prefix, keys) },
    { flags: ["--keys-only"], check: prints(prefix, keys) },
    { flags: ["-w", "json"], check: prints('"value":', keys) },
  ];
  for (const { flags, check } of formats) {
    const title = `${["ctl get", ...flags].join(" ")} of ${formatCount(keys)} keys`;
    await compare({ title }, listTools("etcdctl", at(large, "get", "--prefix", prefix, ...flags), check));
  }
  await compareSnapshots(keys, large, 2.5);
}

/** Returns the arguments of a command that talks to an etcd. */
function at(getUrl: () => Promise<string>, ...args: string[]): () => Promise<readonly string[]> {
  return async () => ["--endpoints", await getUrl(), "--command-timeout", "50s", ...args];
}

function startFilledEtcd(group: Group, keys: number): () => Promise<string> {
  return lazily(async () => {
    const { url } = await startMember(group, requireEtcd("v3"));
    await fillKeyspace(url, { ...USUAL_KEYSPACE, keys });
    return url;
  });
}

/** Returns the path of a tool that belongs to the newest etcd. */
function findTool(tool: string): string {
  return join(dirname(findProgram(requireEtcd("v3").program) ?? ""), tool);
}

function createTool(
  tool: string,
  getArgs: () => Promise<readonly string[]>,
  check: Check,
): Contender<Command> {
  return createEtcdPeer("v3", async () => ({ argv: [findTool(tool), ...(await getArgs())], check }), tool);
}

function sumFileSizes(folder: string, pattern: string): number {
  return globSync(pattern, { cwd: folder }).reduce((sum, file) => sum + statSync(join(folder, file)).size, 0);
}

/** Runs a command once. The CPU time is the command's alone. */
async function timeCommand(group: Group, { argv, check }: Command): Promise<Measured> {
  const [program = ""] = argv;
  if (findProgram(program) === undefined)
    throw new EnvironmentError("program_missing", `${program} is not installed`);
  const folder = createServerFolder(group.run, group.createName());
  const stderr = await group.run.processes.run("any", "bash", ["-c", TIMING_SCRIPT, "bash", folder, ...argv]);
  check(readFileSync(join(folder, "stdout"), "latin1"), folder);
  rmSync(folder, { recursive: true });
  // The decimal separator depends on the locale.
  const [, wall, user, system] = /timed (\S+) (\S+) (\S+)\n$/.exec(stderr.replaceAll(",", ".")) ?? [];
  return { value: Number(wall) * 1000, cpuMicros: (Number(user) + Number(system)) * 1e6 };
}
