/** Probes an unreachable endpoint briefly and suggests a fix. */

import type { Environment } from "#lib/flags/parse.ts";
import { identifyServer } from "#tools/identify-server.ts";
import { probeConnection } from "#wire/client/probe-connection.ts";
import { proxyFor } from "#wire/client/proxy-for.ts";
import type { ClientTls } from "#wire/pki/tls.ts";

const PROBE_TIMEOUT_MS = 1000;
const CA_FLAG = "--cacert=FILE";
const CERTIFICATE_FLAGS = "--cert=FILE --key=FILE";

/** @param url `http://HOST:PORT`, `https://HOST:PORT`, `unix://PATH` … @returns undefined if it may be a member. */
export async function diagnose(
  url: string,
  tls: ClientTls,
  environment: Environment,
): Promise<string | undefined> {
  const [, scheme = "", target = ""] = /^(\w+):\/\/(.*?)\/?$/.exec(url) ?? [];
  if (scheme.startsWith("http") && target.includes("/"))
    return "an endpoint is HOST:PORT without a path; pass a discovery URL with --discovery instead of --endpoints";
  const isSecure = scheme === "https";
  const [, host = "", port = ""] = /^\[?(.*?)\]?:(\d+)$/.exec(target) ?? [];
  const proxy = proxyFor(host, Number(port), environment);
  if (port !== "" && proxy !== undefined)
    return (
      `requests to ${target} go through the proxy ${proxy.host} (HTTPS_PROXY); check the proxy, or ` +
      "bypass it with NO_PROXY=HOST"
    );
  const found = await probeConnection(url, tls, PROBE_TIMEOUT_MS);
  switch (found.type) {
    case "refused":
      return scheme.startsWith("unix")
        ? `nothing listens on the socket ${target}; check that the member is running`
        : `nothing listens on ${target}: check that the member is running and that --endpoints has its ` +
            "client port (usually 2379)";
    case "unknownHost":
      return `no such host: ${target}; check --endpoints`;
    case "silent":
      return `${target} does not answer: check that the machine is up and that no firewall blocks the port`;
    case "unresponsive":
      return `${target} accepts connections but does not respond: the member may be waiting for its peers; check its log`;
    case "noTls":
      return `${target} does not use TLS: use --endpoints=http://${target}, without ${CA_FLAG} and ${CERTIFICATE_FLAGS}`;
    case "tls":
      return `${target} requires TLS: use --endpoints=https://${target} with ${CA_FLAG}`;
    case "wantsCertificate":
      return `${target} requires a client certificate from a CA that it trusts: set ${CERTIFICATE_FLAGS}`;
    case "failed":
      return `${target}: ${found.reason}`;
    case "connected": {
      const refusal = found.shown?.refusal;
      if (isSecure && refusal !== undefined && tls.options().rejectUnauthorized !== false)
        return /UNABLE_TO|SELF_SIGNED/.test(refusal)
          ? `the certificate of ${target} is signed by an unknown CA: set ${CA_FLAG}`
          : `the certificate of ${target} failed verification: ${refusal}`;
      if (!isSecure && !/^HTTP\/1\.\d /.test(found.answer))
        return `${target} is not an etcd server; check --endpoints`;
      const other = await identifyServer(url, tls, PROBE_TIMEOUT_MS);
      return other && `${target} ${other.what}; ${other.fix}`;
    }
    default:
      return found satisfies never;
  }
}
