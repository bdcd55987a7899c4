/**
 * A clean Debian server without Node, with systemd as PID 1 and a network of its own. It boots the root that
 * scripts/fetch-debian.sh installs, and keeps all changes in memory.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { type Found, findProgram } from "./binaries.ts";
import { eventually } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";
import type { Machine } from "./machine.ts";

const DEBIAN = join(import.meta.dirname, "../../../.cache/debian");
const ENVIRONMENT = [
  "PATH=/usr/local/bin:/usr/sbin:/usr/bin",
  "DEBIAN_FRONTEND=noninteractive",
  "HOME=/root",
];

/** The exit code with which systemd-nspawn asks to be started again. */
const EXIT_REBOOT = 133;
const BOOTED = /Reached target .*Multi-User System/;

/** systemd-nspawn gets its own /run and cgroup tree, so that it needs no systemd outside. Docker needs the system calls. */
const BOOT = `set -e
mount -t tmpfs tmpfs /run
mkdir /run/upper /run/work /run/server
mount -t overlay -o "lowerdir=$DEBIAN,upperdir=/run/upper,workdir=/run/work" overlay /run/server
umount --lazy /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
until systemd-nspawn --boot --directory=/run/server --register=no --keep-unit --link-journal=no \\
  --resolv-conf=off --console=read-only --tmpfs=/var/lib/docker --system-call-filter='bpf @keyring' "$@"
do [ $? = ${EXIT_REBOOT} ]; done`;
/** Killing `unshare` ends every process of the server. */
const ISOLATE = `echo $$ > "$CGROUP/cgroup.procs" && exec unshare --cgroup --pid --kill-child --mount-proc "$@"`;

function findCgroup(): Found<string> {
  const nspawn = findProgram("systemd-nspawn");
  if (nspawn.type === "missing") return nspawn;
  if (process.getuid?.() !== 0)
    return { type: "missing", reason: "only root can boot a server", isOptional: true };
  const mount = /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync("/proc/mounts", "utf8"))?.[1];
  const own = /^0::(.+)/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
  if (mount === undefined || own === undefined || spawnSync("unshare", ["--cgroup", "true"]).status !== 0)
    return { type: "missing", reason: "control groups cannot be made here", isOptional: true };
  if (!existsSync(DEBIAN)) return { type: "missing", reason: "run scripts/fetch-debian.sh" };
  return { type: "found", value: join(mount, own) };
}

/** This process's control group, if servers can boot under it. */
export const servers = findCgroup();

export interface Server extends Place {
  /**
   * Reboots the server. End your own programs on it first, because the shutdown suspends their `nsenter` and then waits
   * for it.
   */
  reboot(): Promise<void>;
  /** Kills all its processes at once, and discards its disk. */
  destroy(): Promise<void>;
}

/**
 * Boots a server.
 * @param mounts Folders to show read-only under /mnt, by name. The lab's folder keeps its path.
 * @param machine Provides the server's network. Without it, the server has only loopback.
 */
export async function bootServer(
  lab: Lab,
  parentCgroup: string,
  mounts: Readonly<Record<string, string>>,
  machine?: Machine,
): Promise<Server> {
  const name = machine?.name ?? "server";
  const CGROUP = join(parentCgroup, `${basename(lab.dir)}-${name}`);
  mkdirSync(CGROUP);
  lab.onClose(() =>
    eventually("the server is gone", () => lab.ok("find", [CGROUP, "-type", "d", "-delete"])),
  );
  const binds = Object.entries(mounts).map(([target, folder]) => `--bind-ro=${folder}:/mnt/${target}`);
  // systemd stops printing its status once a login prompt has the console.
  const boot = [
    "sh",
    "-c",
    BOOT,
    "boot",
    `--bind=${lab.dir}`,
    ...binds,
    ...(machine === undefined ? ["--private-network"] : []),
    "systemd.mask=console-getty.service",
  ];
  const options = { env: { CGROUP, DEBIAN }, place: machine };
  const program = lab.start(name, "sh", ["-c", ISOLATE, "isolate", ...boot], options);
  await program.waitForOutput(BOOTED);
  const findInit = (): number =>
    Number.parseInt(readFileSync(join(CGROUP, "payload/init.scope/cgroup.procs"), "utf8"), 10);
  let init = findInit();
  return {
    wrap: (command, args) => [
      "nsenter",
      [`--target=${init}`, "--all", "env", "--ignore-environment", ...ENVIRONMENT, command, ...args],
    ],
    async reboot() {
      const mark = program.mark();
      // systemd takes this signal as Ctrl-Alt-Del.
      process.kill(init, "SIGINT");
      await program.waitForOutput(BOOTED, mark);
      init = findInit();
    },
    async destroy() {
      await program.stop("SIGKILL");
    },
  };
}
