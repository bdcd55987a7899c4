/** Decides whether a service prints a link that signs in to its console. */
import { isLoopbackHost } from "#lib/local-host.ts";
import { type ServeOptions } from "./serve-flags.ts";

/**
 * The link is printed only for a local service without `--admin-key`.
 * @param isTerminal Whether the log goes to a terminal. In a file or a journal, other users could read the link.
 */
export function allowsSignInLink(options: ServeOptions, isTerminal: boolean): boolean {
  const { access, listenHttp, logFormat, logLevel, publicUrl, trustProxy } = options;
  const printsBanner = ["auto", "pretty"].includes(logFormat) && ["debug", "info"].includes(logLevel);
  const hasProxy = publicUrl !== undefined || trustProxy.length > 0;
  const isLocal = listenHttp.every(({ host }) => isLoopbackHost(host)) && !hasProxy;
  return isTerminal && printsBanner && isLocal && access.generatesAdminKey;
}
