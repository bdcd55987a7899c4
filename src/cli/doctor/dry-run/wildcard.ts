/**
 * Checks a peer certificate that names its member only through a wildcard. Peers match a wildcard only against the
 * reverse DNS name of the connecting address.
 */
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { parseAlternativeNames } from "#net/pki/certificate-names.ts";
import { checkRemoteHost } from "#net/pki/remote-host.ts";
import { error, type Finding, unchecked } from "../finding.ts";
import { getUrlHost } from "../hosts.ts";
import { resolveHost } from "../resolve-host.ts";
import type { OwnCertificate } from "./files.ts";

const FIX =
  "add the member's own name or IP address to the certificate, or publish a PTR record that the wildcard matches";

export async function tryWildcard(
  certificates: readonly OwnCertificate[],
  { peerTls, advertisePeerUrls }: Pick<NodeConfig, "peerTls" | "advertisePeerUrls">,
): Promise<readonly Finding[]> {
  const own = certificates.find(({ side }) => side === "peer");
  const hosts = advertisePeerUrls.filter((url) => url.startsWith("https:")).map(getUrlHost);
  const isChecked =
    (peerTls.clientCertAuth || peerTls.trustedCaFile !== "") && !peerTls.skipClientSanVerification;
  if (own === undefined || hosts.length === 0 || !isChecked || peerTls.clientCertFile !== "") return [];
  const { dns, ip } = parseAlternativeNames(own.certificate);
  const wildcard = dns.find((name) => name.startsWith("*."));
  if (wildcard === undefined || hosts.some((host) => dns.includes(host) || ip.includes(host))) return [];
  const what = `${own.file} (--peer-cert-file) names this member only as ${JSON.stringify(wildcard)}`;
  const addresses = (await Promise.all(hosts.map(resolveHost))).flat();
  if (addresses.length === 0)
    return ip.length > 0
      ? []
      : [unchecked("certificate_wildcard", `${what}, so its address needs a PTR record`, FIX)];
  return Promise.any(addresses.map((address) => checkRemoteHost(own.certificate, address))).then(
    () => [],
    () => [
      error(
        "certificate_wildcard",
        `${what}, and ${addresses.join(", ")} has no matching PTR record, so peers reject its connections ("does not match any of DNSNames")`,
        FIX,
      ),
    ],
  );
}
