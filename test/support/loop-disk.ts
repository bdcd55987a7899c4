/**
 * A real ext4 file system on a loop device, which can hang, run full and lose its power. Unlike `kill -9`, a power cut
 * loses every write that was not synced.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, realpathSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Found, findProgram } from "./lab/binaries.ts";
import type { Lab } from "./lab/lab.ts";

/** Runs until its input closes, so that even a test process that is killed leaves no frozen or mounted disk behind. */
const CLEAN_UP = `cat
if mountpoint -q "$0"; then fsfreeze --unfreeze "$0"; umount --lazy "$0"; fi`;

function probe(): Found<undefined> {
  if (process.getuid?.() !== 0 || !existsSync("/dev/loop-control"))
    return { type: "missing", reason: "loop devices need root and /dev/loop-control" };
  const missing = ["mkfs.ext4", "fsfreeze", "xfs_io"]
    .map((name) => findProgram(name))
    .find(({ type }) => type === "missing");
  return missing?.type === "missing" ? missing : { type: "found", value: undefined };
}

/** Whether this machine allows mounting such disks. */
export const loopDisks = probe();

export class LoopDisk {
  /** The mount point. It contains `lost+found`, so put data in a folder below it. */
  readonly dir: string;
  /** The file behind the loop device. It has only what the file system has written out. */
  readonly image: string;
  readonly #lab: Lab;
  readonly #options: string;

  private constructor(lab: Lab, name: string, options: readonly string[]) {
    this.#lab = lab;
    this.dir = join(realpathSync(lab.dir), name);
    this.image = `${this.dir}.img`;
    this.#options = ["loop", ...options].join(",");
  }

  /**
   * Mounts a new disk, which is thawed and unmounted when the lab closes.
   * @param size Such as `300m`. The image is a sparse file.
   * @param options Mount options of ext4.
   */
  static async open(
    lab: Lab,
    name: string,
    size: string,
    options: readonly string[] = [],
  ): Promise<LoopDisk> {
    const disk = new LoopDisk(lab, name, options);
    mkdirSync(disk.dir);
    await lab.ok("mkfs.ext4", ["-q", "-m", "0", "-b", "4096", disk.image, size]);
    const cleaner = spawn("sh", ["-c", CLEAN_UP, disk.dir], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    });
    const cleaned = once(cleaner, "exit");
    // A program that waits for a frozen disk cannot be killed.
    lab.beforeClose(() => disk.#isMounted() && lab.run("fsfreeze", ["--unfreeze", disk.dir]));
    lab.onClose(async () => {
      cleaner.stdin.end();
      await cleaned;
    });
    await disk.powerOn();
    return disk;
  }

  /** Makes every write hang until `thaw`. Reads still work. */
  async freeze(): Promise<void> {
    await this.#lab.ok("fsfreeze", ["--freeze", this.#verifyOwnDevice()]);
  }

  async thaw(): Promise<void> {
    await this.#lab.ok("fsfreeze", ["--unfreeze", this.#verifyOwnDevice()]);
  }

  /** Uses up all free space. */
  async fill(): Promise<void> {
    // dd exits with an error when the disk is full.
    await this.#lab.run("dd", ["if=/dev/zero", `of=${join(this.#verifyOwnDevice(), "filler")}`, "bs=64k"]);
  }

  /** Frees the space that `fill` took. */
  async empty(): Promise<void> {
    await this.#lab.ok("rm", [join(this.dir, "filler")]);
  }

  /**
   * Drops everything that has not reached the device, including ext4's own journal (`EXT4_GOING_FLAGS_NOLOGFLUSH`).
   * Every later access fails. Kill the programs that use the disk, and then call `powerOn`.
   */
  async cutPower(): Promise<void> {
    await this.#lab.ok("xfs_io", ["-x", "-c", "shutdown", this.#verifyOwnDevice()]);
  }

  /** Mounts the disk again, which replays ext4's journal. No program may still use it. */
  async powerOn(): Promise<void> {
    if (this.#isMounted()) {
      await this.#lab.ok("umount", [this.dir]);
      // Any mount namespace that was created meanwhile, even by another test, keeps the dead file system alive, and
      // mounting the same file would return it.
      await this.#lab.ok("cp", ["--sparse=always", this.image, `${this.image}.new`]);
      renameSync(`${this.image}.new`, this.image);
    }
    await this.#lab.ok("mount", ["-t", "ext4", "-o", this.#options, this.image, this.dir]);
  }

  /** Returns how many writes the device has completed, or undefined while one is under way. */
  countWrites(): number | undefined {
    // The fields are described in Linux's Documentation/block/stat.rst.
    const fields = readFileSync(join(this.#deviceFolder, "stat"), "utf8").trim().split(/\s+/).map(Number);
    return fields[8] === 0 ? fields[4] : undefined;
  }

  get #deviceFolder(): string {
    // Without `bigint`, a call from an async hook would overwrite the result of a `stat` that awaits its callback.
    const dev = Number(statSync(this.dir, { bigint: true }).dev);
    // The encoding of device numbers is that of makedev(3).
    return `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
  }

  /** Whether the folder is on a loop device with this disk's own image behind it. */
  #isMounted(): boolean {
    const backingFile = join(this.#deviceFolder, "loop/backing_file");
    return existsSync(backingFile) && readFileSync(backingFile, "utf8").trim() === this.image;
  }

  /** Returns the mount point. If the mount had failed, a freeze or a shutdown would hit this machine's own disk. */
  #verifyOwnDevice(): string {
    if (!this.#isMounted()) throw new Error(`${this.dir} is not on the loop device of ${this.image}`);
    return this.dir;
  }
}
