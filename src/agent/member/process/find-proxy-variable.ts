/** Says whether a member would call a peer through an HTTP proxy, as etcd does by Go's rules. */

import { chooseProxyLikeGo } from "#wire/client/choose-proxy.ts";
import { parseDialTarget } from "#wire/client/dial-target.ts";
import type { MemberLaunch } from "../settings/etcd-command.ts";

/**
 * Returns the name of the proxy variable that applies to `url`, spelled as it is set. It never returns the value, which
 * may hold a password.
 */
export function findProxyVariable({ argv, environment }: MemberLaunch, url: string): string | undefined {
  const target = parseDialTarget(url);
  // `quorate node` always calls its peers directly. If the word `node` follows a flag, it is that flag's value and not
  // the command.
  const isNode = argv.some((word, at) => word === "node" && argv[at - 1]?.startsWith("-") === false);
  if (isNode || target === undefined || target.socketPath !== undefined) return undefined;
  const variable = target.secure ? "HTTPS_PROXY" : "HTTP_PROXY";
  if (chooseProxyLikeGo(target.host, target.port, environment, variable) === undefined) return undefined;
  return environment[variable] ? variable : variable.toLowerCase();
}
