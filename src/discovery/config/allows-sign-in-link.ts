/** Decides whether a service prints a link that signs in to its console. */
import { isLoopbackHost, type ServeOptions } from "./serve-flags.ts";

/** @param isTerminal Whether the log goes to a terminal. A file or a journal would show the link to its other readers. */
export function allowsSignInLink(options: ServeOptions, isTerminal: boolean): boolean {
  const { access, listenHttp, logFormat, logLevel, publicUrl, trustProxy } = options;
  const printsBanner = ["auto", "pretty"].includes(logFormat) && ["debug", "info"].includes(logLevel);
  const hasProxy = publicUrl !== undefined || trustProxy.length > 0;
  const isLocal = listenHttp.every(({ host }) => isLoopbackHost(host)) && !hasProxy;
  return isTerminal && printsBanner && isLocal && access.adminKeyFile === undefined;
}
