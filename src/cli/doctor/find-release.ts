/**
 * Finds the version of the etcd that a member will run. The binary is read instead of run, because doctor may run as
 * root and the file may be untrusted.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { InspectedLaunch } from "./files/launch.ts";

/** Go lists the modules of a program in its binary. Debian's builds lack the list. */
const API_MODULE = "dep\tgo.etcd.io/etcd/api/v3\tv";
/** A larger file is not read. */
const BINARY_BYTES_MAX = 128 * 1024 * 1024;

/** Returns the minor version, such as `3.7`, or undefined if it is unknown. */
export function findRelease({ executable = "etcd", site, environment }: InspectedLaunch): string | undefined {
  const folders = (environment["PATH"] ?? process.env["PATH"] ?? "").split(delimiter);
  const binary = (executable.includes("/") ? [executable] : folders.map((folder) => join(folder, executable)))
    .map((path) => site.resolvePath(path))
    .find((path) => existsSync(path));
  return (binary === undefined ? undefined : readRelease(binary)) ?? /etcd-?v?(3\.\d+)/.exec(executable)?.[1];
}

function readRelease(binary: string): string | undefined {
  try {
    const stats = statSync(binary);
    if (!stats.isFile() || stats.size > BINARY_BYTES_MAX) return undefined;
    const bytes = readFileSync(binary);
    const at = bytes.indexOf(API_MODULE);
    if (at === -1) return undefined;
    return /^3\.\d+/.exec(bytes.subarray(at + API_MODULE.length).toString("latin1", 0, "3.NN".length))?.[0];
  } catch {
    // A program can be executable without being readable.
    return undefined;
  }
}
