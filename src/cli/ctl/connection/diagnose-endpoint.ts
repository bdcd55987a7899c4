/** Probes an unreachable endpoint briefly and suggests a fix. */

import { identifyServer } from "#cli/support/identify-server.ts";
import { describeProbeFailure, ServerProbe } from "#cli/support/server-probe.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { chooseProxyLikeGo } from "#net/client/choose-proxy.ts";
import { findCertificateFaults } from "#net/pki/certificate-faults.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { isUnknownAuthority } from "#net/pki/tls-error.ts";

const PROBE_TIMEOUT_MS = 1000;
const CA_FLAG = "--cacert=FILE";
const CERTIFICATE_FLAGS = "--cert=FILE --key=FILE";

/**
 * Probes an endpoint, and returns a hint about what is wrong, or undefined if the server may well be a member.
 * @param url `http://HOST:PORT`, `https://HOST:PORT`, `unix://PATH` …
 * @param certFile The value of `--cert`.
 */
export async function diagnoseEndpoint(
  url: string,
  tls: ClientTls,
  environment: Environment,
  certFile = "",
): Promise<string | undefined> {
  const [, scheme = "", target = ""] = /^(\w+):\/\/(.*?)\/?$/.exec(url) ?? [];
  if (scheme.startsWith("http") && target.includes("/"))
    return "an endpoint is HOST:PORT without a path; pass a discovery URL with --discovery instead of --endpoints";
  const [, host = "", port = ""] = /^\[?(.*?)\]?:(\d+)$/.exec(target) ?? [];
  const proxy = chooseProxyLikeGo(host, Number(port), environment);
  if (port !== "" && proxy !== undefined)
    return (
      `requests to ${target} go through the proxy ${proxy.host} (HTTPS_PROXY); check the proxy, or ` +
      "bypass it with NO_PROXY=HOST"
    );
  const probe = new ServerProbe(tls, PROBE_TIMEOUT_MS);
  const found = await probe.connect(url);
  if (found.type === "wantsCertificate" && certFile !== "") return explainRejection(target, certFile);
  if (found.type !== "connected") {
    const fix = {
      refused: "check that the member is running and that --endpoints has its client port (usually 2379)",
      unknownHost: "check --endpoints",
      silent: "check that the machine is up and that no firewall blocks the port",
      unresponsive: "check its log, because the member may be waiting for its peers",
      noTls: `use --endpoints=${quoteForShell(`http://${target}`)}, without ${CA_FLAG} and ${CERTIFICATE_FLAGS}`,
      tls: `use --endpoints=${quoteForShell(`https://${target}`)} with ${CA_FLAG}`,
      wantsCertificate: `set ${CERTIFICATE_FLAGS}`,
      failed: "check --endpoints and the member's log",
    }[found.type];
    return `${describeProbeFailure(found, target)}; ${fix}`;
  }
  const rejection = found.shown?.refusal;
  if (rejection !== undefined && tls.options().rejectUnauthorized !== false)
    return isUnknownAuthority(rejection)
      ? `the certificate of ${target} is signed by an unknown CA: set ${CA_FLAG}`
      : `the certificate of ${target} failed verification: ${rejection}`;
  if (found.shown === undefined && !/^HTTP\/1\.\d /.test(found.answer))
    return `${target} is not an etcd server; check --endpoints`;
  const other = await identifyServer(url, probe);
  return other && `${target} ${other.what}; ${other.fix}`;
}

/** The member's alert names the reason too, but it often gets lost when the connection is reset. */
function explainRejection(target: string, certFile: string): string {
  const fault = readCertificates(certFile)
    .slice(0, 1)
    .flatMap((certificate) => findCertificateFaults(certificate, { now: new Date(), usages: ["client"] }))
    .find(({ code }) => code !== "expires_soon");
  const rejection = `${target} rejects the certificate in ${certFile}`;
  return fault === undefined
    ? `${rejection}; use one that is not revoked, from the CA in the member's --trusted-ca-file`
    : `${rejection}, which ${fault.what}; ${fault.fix}`;
}
