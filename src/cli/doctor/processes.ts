/** Finds the processes that hold a port or a data directory, using Linux's /proc. Only root sees other users' processes. */

import { readdirSync, readlinkSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { getAgentLockPath } from "#etcd-core/data-dir/data-paths.ts";
import { readOrEmpty } from "#lib/files/read-or-empty.ts";
import type { ListenAddress } from "#net/server/listen.ts";

export interface Process {
  readonly pid: number;
  readonly name: string;
  readonly isQuorateNode: boolean;
  /** The TCP ports and socket files that it listens on. */
  readonly listensOn: readonly (number | string)[];
  /** Whether it has `member/snap/db` or `member/lock` of the examined data directory open. */
  readonly holdsData: boolean;
  /** Whether it is the `quorate join` of the examined data directory. */
  readonly isAgent: boolean;
}

const TCP_LISTEN = "0A";

export const isListeningOn = (process: Process, address: ListenAddress): boolean =>
  process.listensOn.includes("path" in address ? address.path : address.port);

/**
 * Lists the processes with the ports and data files that they hold.
 * @param dataDir Undefined if it is not visible on this machine.
 */
export function listProcesses(dataDir: string | undefined): readonly Process[] {
  const sockets = readListeningSockets();
  // A running etcd keeps its database open, and a quorate node keeps its lock file open. Compare inodes, because they
  // also match across containers.
  const dataFiles =
    dataDir === undefined
      ? []
      : ["member/snap/db", "member/lock"].flatMap((name) => readInode(join(dataDir, name)) ?? []);
  const agentLock = dataDir === undefined ? undefined : readInode(getAgentLockPath(dataDir));
  return (ignoreErrors(() => readdirSync("/proc")) ?? [])
    .filter((pid) => /^\d+$/.test(pid))
    .map((pid) => {
      const files = (ignoreErrors(() => readdirSync(`/proc/${pid}/fd`)) ?? [])
        .map((fd) => `/proc/${pid}/fd/${fd}`)
        .map((path) => ({ path, target: ignoreErrors(() => readlinkSync(path)) ?? "" }));
      const words = readProc(`${pid}/cmdline`).split("\0");
      const isQuorateNode = runsQuorateNode(words);
      return {
        pid: Number(pid),
        name: isQuorateNode ? "quorate node" : basename(words[0] ?? ""),
        isQuorateNode,
        listensOn: files.flatMap(({ target }) => sockets.get(target) ?? []),
        holdsData: files.some(
          ({ path, target }) => target.includes("/member/") && dataFiles.includes(readInode(path) ?? ""),
        ),
        isAgent:
          agentLock !== undefined &&
          files.some(({ path, target }) => target.endsWith("/lock") && readInode(path) === agentLock),
      };
    });
}

/**
 * Whether a command line is `quorate node`. Node's own options may precede the script. A process whose command line
 * contains a secret replaces it with its title.
 */
function runsQuorateNode(words: readonly string[]): boolean {
  const script = words.findIndex((word) => /^main\.[jt]s$/.test(basename(word)));
  return script === -1 ? words[0] === "quorate node" : words[script + 1] === "node";
}

/** Maps each listening socket to its port or path. Source: proc_net(5). */
function readListeningSockets(): ReadonlyMap<string, number | string> {
  const readRows = (table: string): string[][] =>
    readProc(`net/${table}`)
      .split("\n")
      .map((row) => row.trim().split(/\s+/));
  const sockets = new Map<string, number | string>();
  for (const row of [...readRows("tcp"), ...readRows("tcp6")])
    if (row[3] === TCP_LISTEN)
      sockets.set(`socket:[${row[9]}]`, Number.parseInt(row[1]?.split(":")[1] ?? "", 16));
  for (const row of readRows("unix")) if (row[7] !== undefined) sockets.set(`socket:[${row[6]}]`, row[7]);
  return sockets;
}

const readProc = (path: string): string => readOrEmpty(`/proc/${path}`);

function readInode(path: string): string | undefined {
  const stats = ignoreErrors(() => statSync(path, { bigint: true }));
  return stats && `${stats.dev}:${stats.ino}`;
}

/** Returns undefined if a read fails, because a process may end at any moment, or belong to another user. */
function ignoreErrors<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
