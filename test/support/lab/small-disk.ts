/** A disk that can be filled: a file system in memory, mounted where only the programs on it see it. */
import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Found } from "./binaries.ts";
import type { Lab, Place } from "./lab.ts";

/** Users other than root need a user namespace to mount. */
const AS_ROOT: readonly string[] = process.getuid?.() === 0 ? [] : ["--user", "--map-root-user"];
const UNSHARE: readonly string[] = [...AS_ROOT, "--mount", "--propagation", "private"];

const SETUP = `set -e
mount -t tmpfs -o "size=$SIZE" tmpfs "$DIR"
echo the disk is ready
exec sleep infinity`;

function probe(): Found<undefined> {
  const tried = spawnSync("unshare", [...UNSHARE, "mount", "-t", "tmpfs", "tmpfs", "/mnt"], {
    encoding: "utf8",
  });
  if (tried.status === 0) return { type: "found", value: undefined };
  const why = tried.error?.message ?? tried.stderr.trim();
  return { type: "missing", reason: `file systems cannot be mounted here (${why})`, isOptional: true };
}

/** Whether this machine allows mounting such disks. */
export const smallDisks = probe();

export interface SmallDisk {
  /** The namespace in which the disk is visible. */
  readonly place: Place;
  /** The mount point. */
  readonly dir: string;
  /** Uses up all free space. */
  fill(): Promise<void>;
  /** Frees the space that `fill` took. */
  empty(): Promise<void>;
}

/**
 * Mounts a new disk.
 * @param size In mount's syntax, such as `90m`.
 */
export async function openSmallDisk(lab: Lab, size: string): Promise<SmallDisk> {
  const dir = join(lab.dir, "small-disk");
  mkdirSync(dir);
  const holder = lab.start("disk", "unshare", [...UNSHARE, "sh", "-c", SETUP], {
    env: { SIZE: size, DIR: dir },
  });
  await holder.waitForOutput(/the disk is ready/);
  const enter = ["--target", String(holder.pid), "--mount", "--root"];
  if (AS_ROOT.length > 0) enter.push("--user", "--preserve-credentials");
  const place: Place = { wrap: (command, args) => ["nsenter", [...enter, "--", command, ...args]] };
  const filler = join(dir, "filler");
  return {
    place,
    dir,
    // dd exits with an error when the disk is full.
    fill: async () => void (await lab.run("dd", ["if=/dev/zero", `of=${filler}`, "bs=4096"], { place })),
    empty: async () => void (await lab.ok("rm", [filler], { place })),
  };
}
