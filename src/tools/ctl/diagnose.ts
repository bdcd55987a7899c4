/** Probes an unreachable endpoint for up to a second and suggests a fix. */

import type { Environment } from "../../lib/flags/parse.ts";
import { isPeerPortResponse, probeConnection } from "../../wire/net/probe-connection.ts";
import { proxyFor } from "../../wire/net/proxy-for.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";

const PROBE_TIMEOUT_MS = 1000;

export interface DiagnoseEndpointOptions {
  readonly tls: ClientTls;
  /** The flags to name in hints: `--cacert=FILE`, `--cert=FILE --key=FILE`. */
  readonly flags: { readonly authority: string; readonly certificate: string };
  readonly environment: Environment;
}

/** @param otherwise The hint for reachable endpoints. @returns the distinct hints, one per line. */
export async function diagnoseAll(
  urls: readonly string[],
  options: DiagnoseEndpointOptions,
  otherwise: string,
): Promise<string> {
  const found = await Promise.all(urls.map(async (url) => diagnose(url, options)));
  return [...new Set(found.map((each) => each ?? otherwise))].join("\nhint: ");
}

/** @param url `http://HOST:PORT`, `https://HOST:PORT`, `unix://PATH` … @returns undefined if it is reachable. */
export async function diagnose(
  url: string,
  { tls, flags, environment }: DiagnoseEndpointOptions,
): Promise<string | undefined> {
  const [, scheme = "", target = ""] = /^(\w+):\/\/(.*?)\/?$/.exec(url) ?? [];
  const isSecure = scheme === "https";
  const [, host = "", port = ""] = /^\[?(.*?)\]?:(\d+)$/.exec(target) ?? [];
  const proxy = proxyFor(host, Number(port), environment);
  if (port !== "" && proxy !== undefined)
    return `${target} is asked through the proxy ${proxy.host} (HTTPS_PROXY): does it let you through? NO_PROXY=HOST leaves it out`;
  const found = await probeConnection(url, tls, PROBE_TIMEOUT_MS);
  switch (found.type) {
    case "refused":
      return scheme.startsWith("unix")
        ? `there is no socket ${target}, or nobody listens there`
        : `nothing listens on ${target}: is the member running, and is that its client port (2379)? --endpoints names others`;
    case "unknownHost":
      return `no such host: ${target} (--endpoints)`;
    case "silent":
      return `${target} does not answer: is the machine up, and does a firewall let you through?`;
    case "unresponsive":
      return `${target} takes connections and says nothing: does the member wait for others, or hang? Its log says more`;
    case "noTls":
      return `${target} speaks no TLS: --endpoints=http://${target}, without ${flags.authority} and ${flags.certificate}`;
    case "tls":
      return `${target} speaks TLS: --endpoints=https://${target}, with ${flags.authority} of its authority`;
    case "wantsCertificate":
      return `${target} wants a certificate that its authority has signed: ${flags.certificate}`;
    case "failed":
      return `${target}: ${found.reason}`;
    case "connected": {
      const refusal = found.shown?.refusal;
      if (isSecure && refusal !== undefined && tls.options().rejectUnauthorized !== false)
        return /UNABLE_TO|SELF_SIGNED/.test(refusal)
          ? `the certificate of ${target} is of an unknown authority: ${flags.authority} names it`
          : `the certificate of ${target} is refused here: ${refusal}`;
      return isSecure ? undefined : hintForPlaintext(target, found.answer);
    }
    default:
      return found satisfies never;
  }
}

function hintForPlaintext(target: string, answer: string): string | undefined {
  if (isPeerPortResponse(answer))
    return `${target} is where members reach each other: clients have another port, mostly 2379`;
  return /^HTTP\/1\.\d /.test(answer) ? undefined : `${target} is no etcd`;
}
