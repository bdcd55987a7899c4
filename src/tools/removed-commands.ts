/** The commands and flags that quorate no longer has, and what replaces them. */
import { UsageError } from "#lib/errors.ts";

/** etcd's own programs do the same job against quorate nodes. */
const REPLACEMENTS: ReadonlyMap<string, string> = new Map([
  ["quorate gateway", "etcd gateway"],
  ["quorate grpc-proxy", "etcd grpc-proxy"],
  ["quorate node gateway", "etcd gateway"],
  ["quorate node grpc-proxy", "etcd grpc-proxy"],
  ["quorate ctl backup without --with-v3", "ETCDCTL_API=2 etcdctl backup"],
  ["quorate ctl check", "etcdctl check"],
  ["quorate ctl make-mirror", "etcdctl make-mirror"],
  ["ETCDCTL_API=2 quorate ctl", "ETCDCTL_API=2 etcdctl"],
]);

const FLAG_ADVICE: ReadonlyMap<string, string> = new Map([
  [
    "discover --report",
    "members that run with a join URL report by themselves, and `quorate adopt` creates one",
  ],
  ["discover --take-over", 'use `quorate adopt --discovery "$JOIN_URL" --endpoints URL --yes`'],
  ["join --cluster-id", "a signed token knows the cluster's ID, and `quorate adopt` creates one"],
  ["token --endpoints", "a resize needs only a join URL, which `quorate adopt` creates"],
]);

export class RemovedCommandError extends UsageError {}

/** @throws RemovedCommandError that names the replacement, if the command was removed. */
export function refuseRemoved(command: string): void {
  const replacement = REPLACEMENTS.get(command);
  if (replacement === undefined) return;
  const condition = command.startsWith("ETCDCTL_API=2") ? " nodes that have --enable-v2" : "";
  throw new RemovedCommandError(
    `${command} was removed; use etcd's own \`${replacement}\`, which works with quorate${condition}`,
  );
}

/** @throws RemovedCommandError that names the replacement, if one of the command's flags was removed. */
export function refuseRemovedFlags(command: string, argv: readonly string[]): void {
  for (const argument of argv) {
    const flag = argument.replace(/^--?([^=]*).*/s, "--$1");
    const advice = FLAG_ADVICE.get(`${command} ${flag}`);
    if (advice !== undefined) throw new RemovedCommandError(`${flag} was removed; ${advice}`);
  }
}
