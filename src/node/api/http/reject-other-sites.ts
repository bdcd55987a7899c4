/** Puts the `BrowserPolicy` of a node's settings in front of a listener. */
import type { RequestListener } from "node:http";
import { hostname } from "node:os";
import type { Logger } from "pino";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { BrowserPolicy } from "./browser-policy.ts";
import { isEncrypted } from "./request.ts";
import { sendResponse } from "./send.ts";

/** @param port As in etcd, `--cors` only applies to the client URLs. */
export function rejectOtherSites(
  listener: RequestListener,
  port: "client" | "peer" | "metrics",
  config: NodeConfig,
  logger: Logger,
): RequestListener {
  const cors = port === "client" ? config.cors : undefined;
  const policy = new BrowserPolicy({ cors, names: listOwnNames(config) });
  const warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
  return (incoming, outgoing) => {
    const rejection = policy.check(incoming.headers, isEncrypted(incoming.socket));
    if (rejection === undefined) {
      listener(incoming, outgoing);
      return;
    }
    // The browser hides this response from the page, so its author can only find the reason here.
    warn(
      { error: rejection.body.trimEnd().slice(0, LOGGED_LENGTH_MAX) },
      "rejected a request from a browser",
    );
    sendResponse(outgoing, rejection, []);
  };
}

/** The reason quotes a header, which may have a megabyte. The log cuts off the rest. */
const LOGGED_LENGTH_MAX = 500;

function listOwnNames(config: NodeConfig): string[] {
  const machine = hostname();
  const short = machine.replace(/\..*/, "");
  const urls = [
    ...[...config.advertiseClientUrls, ...config.advertisePeerUrls].map(parseUrl),
    ...config.listenClientUrls,
    ...config.listenClientHttpUrls,
    ...config.listenPeerUrls,
    ...config.listenMetricsUrls,
  ];
  return [machine, short, `${short}.local`, ...urls.map(({ host }) => host), ...config.hostWhitelist];
}
