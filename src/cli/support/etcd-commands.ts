/** The commands of etcd's programs that quorate has under another name, or not at all. */

import { PROXY_COMMANDS } from "#etcd-core/config/etcd-dialect.ts";

const V2_ADVICE =
  "that is a command for v2 keys: use put, get and del of `quorate ctl` for v3 keys, or etcd's own `ETCDCTL_API=2 etcdctl` with members that have --enable-v2";
const V2_COMMANDS = "set setdir mk mkdir update updatedir ls rm rmdir exec-watch".split(" ");

/** Advice by command. Look here before you suggest a similar name, which would do something else. */
export const ETCD_COMMANDS: ReadonlyMap<string, string> = new Map([
  ...PROXY_COMMANDS,
  ...V2_COMMANDS.map((name) => [name, V2_ADVICE] as const),
  ["hashkv", "use `quorate ctl endpoint hashkv`"],
  ["check", "use `quorate doctor`, or etcd's own `etcdctl check` to measure performance"],
  ["make-mirror", "use etcd's own `etcdctl make-mirror`, which works with quorate"],
  ["migrate", "see `quorate docs cluster/migrate`"],
  ["options", "`quorate ctl --help` lists the global flags"],
]);
