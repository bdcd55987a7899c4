/** `/debug/vars`: what a Go program publishes by `expvar`, as far as it has a meaning here. Source: etcd `server/etcdserver/raft.go`, `etcdhttp/debug.go`. */
import { readFileSync } from "node:fs";
import { goString } from "../../../lib/go-json.ts";
import { methodNotAllowed } from "../http/answer.ts";
import type { Handler } from "../http/exchange.ts";
import type { NodePort, RaftStatus } from "./node-port.ts";

export function createVars(node: NodePort): Handler {
  const commandLine = `[${process.argv.map(goString).join(",")}]`;
  const fileLimit = openFilesMax();
  return ({ method }) => {
    if (method !== "GET") return methodNotAllowed("GET");
    const vars = [
      `"cmdline": ${commandLine}`,
      `"file_descriptor_limit": ${fileLimit}`,
      `"memstats": ${memory()}`,
      `"raft.status": ${encodeRaftStatus(node.raftStatus())}`,
    ];
    return {
      status: 200,
      headers: ["Content-Type", "application/json; charset=utf-8"],
      body: `{\n${vars.join(",\n")}\n}\n`,
    };
  };
}

/** The soft limit of this process; 0 where it cannot be told. */
function openFilesMax(): number {
  try {
    return Number(/^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1] ?? 0);
  } catch {
    return 0;
  }
}

/** In bytes, by the names of Go's `runtime.MemStats`. */
function memory(): string {
  const { rss, heapTotal, heapUsed } = process.memoryUsage();
  return JSON.stringify({
    Alloc: heapUsed,
    Sys: rss,
    HeapAlloc: heapUsed,
    HeapSys: heapTotal,
    HeapInuse: heapUsed,
  });
}

const ROLES: Readonly<Record<RaftStatus["role"], string>> = {
  follower: "StateFollower",
  preCandidate: "StatePreCandidate",
  candidate: "StateCandidate",
  leader: "StateLeader",
};

/** As etcd-io/raft `status.go` MarshalJSON writes it. */
function encodeRaftStatus(status: RaftStatus): string {
  const { id, term, vote, commit, leader, role, applied, progress, transferee } = status;
  const hex = (member: bigint): string => `"${member.toString(16)}"`;
  const members = [...progress].map(
    ([member, { match, next, state }]) =>
      `${hex(member)}:{"match":${match},"next":${next},"state":"${stateName(state)}"}`,
  );
  return (
    `{"id":${hex(id)},"term":${term},"vote":${hex(vote)},"commit":${commit},"lead":${hex(leader)},` +
    `"raftState":"${ROLES[role]}","applied":${applied},"progress":{${members.join(",")}},` +
    `"leadtransferee":${hex(transferee)}}`
  );
}

/** `replicate` is `StateReplicate`. */
function stateName(state: string): string {
  return `State${state.slice(0, 1).toUpperCase()}${state.slice(1)}`;
}
