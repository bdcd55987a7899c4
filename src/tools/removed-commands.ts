/** The commands that quorate no longer has, and what replaces them. */
import { UsageError } from "#lib/errors.ts";

/** etcd's own programs do the same job against quorate nodes. */
const REPLACEMENTS: ReadonlyMap<string, string> = new Map([
  ["quorate gateway", "etcd gateway"],
  ["quorate grpc-proxy", "etcd grpc-proxy"],
  ["quorate node gateway", "etcd gateway"],
  ["quorate node grpc-proxy", "etcd grpc-proxy"],
  ["quorate ctl check", "etcdctl check"],
  ["quorate ctl make-mirror", "etcdctl make-mirror"],
  ["ETCDCTL_API=2 quorate ctl", "ETCDCTL_API=2 etcdctl"],
]);

/** `ctl` rethrows this error, instead of printing it in etcdctl's format. */
export class RemovedCommandError extends UsageError {}

/** Checks that a command has not been removed. @throws RemovedCommandError that names the replacement. */
export function checkCommandNotRemoved(command: string): void {
  const replacement = REPLACEMENTS.get(command);
  if (replacement === undefined) return;
  const condition = command.startsWith("ETCDCTL_API=2") ? " nodes that have --enable-v2" : "";
  throw new RemovedCommandError(`${command} was removed`, {
    advice: `use etcd's own \`${replacement}\`, which works with quorate${condition}`,
  });
}
