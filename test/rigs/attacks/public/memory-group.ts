/** A real memory limit for one program: a new cgroup below the one that this process is in. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { toError, UsageError } from "#lib/errors.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";

/** Where each version of cgroups keeps its settings. Swap would hide an excess, so the group gets none. */
const VERSIONS = [
  {
    membership: /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m,
    root: "/sys/fs/cgroup/memory",
    limit: "memory.limit_in_bytes",
    swap: "memory.swappiness",
    events: "memory.oom_control",
  },
  {
    membership: /^0::(.*)$/m,
    root: "/sys/fs/cgroup",
    limit: "memory.max",
    swap: "memory.swap.max",
    events: "memory.events",
  },
];

export interface MemoryGroup extends Place {
  /** How many processes the kernel has killed in the group for lack of memory. */
  countKills(): number;
}

/**
 * Creates a group that is removed with the lab. No existing group is changed.
 * @throws UsageError if this machine or this user cannot create one.
 */
export function openMemoryGroup(lab: Lab, limitMib: number): MemoryGroup {
  try {
    const memberships = readFileSync("/proc/self/cgroup", "utf8");
    const version = VERSIONS.find(({ membership }) => membership.test(memberships));
    if (version === undefined) throw new Error("this process is in no memory cgroup");
    const parent = join(version.root, version.membership.exec(memberships)?.[1] ?? "");
    const group = mkdtempSync(join(parent, "quorate-soak-"));
    lab.onClose(() => rmdirSync(group));
    // In version 2, only the root group can both contain processes and pass the controller on to its children.
    if (!existsSync(join(group, version.limit)))
      throw new Error(`${parent} does not pass the memory controller on to its children`);
    writeFileSync(join(group, version.limit), String(limitMib * 1024 * 1024));
    if (existsSync(join(group, version.swap))) writeFileSync(join(group, version.swap), "0");
    const enter = ["-ec", 'echo $$ > "$0"; exec "$@"', join(group, "cgroup.procs")];
    return {
      wrap: (command, args) => ["sh", [...enter, command, ...args]],
      countKills: () =>
        Number(/^oom_kill (\d+)/m.exec(readFileSync(join(group, version.events), "utf8"))?.[1]),
    };
  } catch (error) {
    throw new UsageError(`cannot limit the service's memory: ${toError(error).message}`, {
      advice:
        "run the soak as root, and with cgroup v2 from the root group (`echo $$ > /sys/fs/cgroup/cgroup.procs`), or pass --memory-limit 0 to run it without a limit",
    });
  }
}
