/**
 * Runs a script of etcdctl commands in a shell and records their output. Empty lines separate the commands, and `#
 * members: 3` at the top requests a cluster. A script can use `$E1 $E2 …` (client URLs in ID order), `$ID1 …`,
 * `$LEADER`, `$FOLLOWER`, `$FOLLOWER_ID`, `$DIRECT` (the leader, bypassing any proxy) and these functions:
 *
 * - `etcdctl …` runs against all members, and records standard error and a failure's exit code. It reads only pipes,
 *   never the script itself.
 * - `later NAME etcdctl …` runs in the background, with its output in the file NAME.
 * - `until_has NAME TEXT [COUNT]` waits until that file has one or COUNT lines with the text.
 * - `until_watched COUNT` waits until the first member has COUNT watches.
 * - `ended NAME` interrupts the background command, waits for its exit even in a pipeline, and prints its file. An
 *   interrupt can cut off a watch's output, so wait for the last line first.
 * - `hex` dumps its input, and `by_rank` sorts lines by member instead of by port.
 */
import { mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { Cluster, STEADY } from "#test/support/lab/cluster.ts";
import { waitForClusterVersion } from "#test/support/lab/etcd.ts";
import { HERE, type Lab } from "#test/support/lab/lab.ts";
import { PIPES, Shell } from "#test/support/lab/shell.ts";
import { Masks } from "./mask.ts";

const WORDS = `
etcdctl() { if [ -p /dev/stdin ]; then ./etcdctl-binary "$@"; else ./etcdctl-binary "$@" </dev/null; fi 2>&1; local code=$?; [ $code -eq 0 ] || echo "(exit $code)"; return $code; }
later() { local name=$1; shift 2; : >$name; env --default-signal=INT ./etcdctl-binary "$@" >$name 2>&1 & eval "pid_$name=$!"; }
until_has() { local tries=0; until [ "$(grep -cF -- "$2" $1)" -ge \${3:-1} ]; do sleep 0.05; tries=$((tries+1)); [ $tries -lt 1200 ] || { echo "$1 has not: $2"; cat $1; return 1; }; done; }
until_watched() { until curl -s $E1/metrics | grep -qx "etcd_debugging_mvcc_watcher_total $1"; do sleep 0.05; done; }
ended() { local pid; eval "pid=\\$pid_$1"; kill -INT $pid 2>/dev/null; wait $pid 2>/dev/null; while kill -0 $pid 2>/dev/null; do sleep 0.02; done; cat $1; }
by_rank() { sed "s#$E1#E1#g; s#$E2#E2#g; s#$E3#E3#g" | sort; }
hex() { od -An -v -tx1 | tr -d ' \\n'; echo; }
set +m
`;

export interface Script {
  readonly name: string;
  readonly members: number;
  readonly flags: readonly string[];
  readonly commands: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
}

export interface CommandOutput {
  readonly command: string;
  readonly printed: string;
}

export const scripts = readScripts("scripts");

export function readScripts(name: string): readonly Script[] {
  const folder = join(import.meta.dirname, name);
  return readdirSync(folder).map((file) => readScript(join(folder, file)));
}

function readScript(file: string): Script {
  const text = readFileSync(file, "utf8");
  const flags = /^# flags: (.*)$/m.exec(text)?.[1]?.split(" ") ?? [];
  const members = Number(/^# members: (\d+)$/m.exec(text)?.[1] ?? 1);
  const blocks = text.split(/\n{2,}/).map((block) => block.replaceAll(/^#.*\n?/gm, "").trim());
  return { name: basename(file, ".sh"), members, flags, commands: blocks.filter((block) => block !== "") };
}

/**
 * Runs a script, and returns the output of each command.
 * @param name The name of the shell's working folder.
 * @param etcdctl The client to run.
 * @param front Starts a proxy for the members' client URLs. All commands then use the URL that it returns.
 */
export async function runScript(
  lab: Lab,
  name: string,
  kind: EtcdBinaries,
  etcdctl: string,
  { members, flags, commands, variables = { ETCDCTL_API: "3" } }: Script,
  front?: (endpoints: readonly string[]) => Promise<string>,
): Promise<readonly CommandOutput[]> {
  const cluster = await Cluster.found(
    lab,
    Array.from({ length: members }, () => kind),
    { flags: members === 1 ? flags : [...STEADY, ...flags] },
  );
  const leader = await cluster.leader();
  const ordered = cluster.members.toSorted((a, b) => (BigInt(`0x${a.id}`) < BigInt(`0x${b.id}`) ? -1 : 1));
  await waitForClusterVersion(leader.clientUrl);
  const urls = ordered.map(({ clientUrl }) => clientUrl);
  const environment: Record<string, string> = {
    ...variables,
    LEADER: leader.clientUrl,
    DIRECT: leader.clientUrl,
  };
  // Logging in must finish within the dial timeout, which is only 2 s by default.
  if (commands.some((command) => command.includes("auth enable")))
    environment["ETCDCTL_DIAL_TIMEOUT"] = "60s";
  const follower = ordered.find((member) => member !== leader) ?? leader;
  environment["FOLLOWER"] = follower.clientUrl;
  environment["FOLLOWER_ID"] = follower.id;
  environment["ETCDCTL_ENDPOINTS"] = urls.join(",");
  const texts = new Map<string, string>();
  const ids = new Map<string, bigint>();
  const answer = await fetch(`${leader.peerUrl}/members`);
  await answer.text();
  ids.set("CLUSTER", BigInt(`0x${answer.headers.get("x-etcd-cluster-id")}`));
  for (const [at, member] of ordered.entries()) {
    environment[`E${at + 1}`] = member.clientUrl;
    environment[`ID${at + 1}`] = member.id;
    for (const [what, url] of [
      ["CLIENT", member.clientUrl],
      ["PEER", member.peerUrl],
    ] as const) {
      texts.set(url, `http://${what}${at + 1}`);
      texts.set(new URL(url).host, `${what}${at + 1}`);
    }
    texts.set(member.name, `NAME${at + 1}`);
    ids.set(`MEMBER${at + 1}`, BigInt(`0x${member.id}`));
  }
  if (front !== undefined) {
    const url = await front(urls);
    for (const one of ["LEADER", "FOLLOWER", "ETCDCTL_ENDPOINTS", ...urls.map((_url, at) => `E${at + 1}`)])
      environment[one] = url;
    texts.set(url, "http://FRONT");
    texts.set(new URL(url).host, "FRONT");
  }
  const folder = join(lab.dir, name);
  mkdirSync(folder);
  symlinkSync(etcdctl, join(folder, "etcdctl-binary"));
  const shell = new Shell(lab, HERE, environment);
  await shell.run(`${PIPES}\ncd ${name}\n${WORDS}`);
  const masks = new Masks(texts, ids);
  const typed: CommandOutput[] = [];
  for (const command of commands) typed.push({ command, printed: masks.apply(await shell.run(command)) });
  return typed;
}
