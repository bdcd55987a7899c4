/** Says whether a member would call a peer through an HTTP proxy, as etcd does by Go's rules. */
import { dialTarget } from "#wire/client/dial-target.ts";
import { proxyFor } from "#wire/client/proxy-for.ts";
import type { Launch } from "../etcd-command.ts";

/** @returns the variable's name as it is set, and never its value, which may hold a password. */
export function findProxyVariable({ argv, environment }: Launch, url: string): string | undefined {
  const target = dialTarget(url);
  // `quorate node` always calls its peers directly. After a flag, the word is that flag's value.
  const isNode = argv.some((word, at) => word === "node" && argv[at - 1]?.startsWith("-") === false);
  if (isNode || target === undefined || target.socketPath !== undefined) return undefined;
  const variable = target.secure ? "HTTPS_PROXY" : "HTTP_PROXY";
  if (proxyFor(target.host, target.port, environment, variable) === undefined) return undefined;
  return environment[variable] ? variable : variable.toLowerCase();
}
