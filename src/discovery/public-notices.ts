/** Logs what the operator of a public service must still do at each start. */
import type { Logger } from "#lib/log/logger.ts";
import type { ServeOptions } from "./config/serve-flags.ts";
import { isWithin } from "./rules/domain-name.ts";

export const DELEGATE = "delegate DNS with these records in the parent zone";

export function logPublicNotices(host: string, options: ServeOptions, logger: Logger): void {
  const { dnsZones, dnsAllowedDomains, dnsNameServers, dnsNameServerAddresses } = options;
  if (options.etcd !== undefined && (options.acme !== undefined || options.access.generatesAdminKey))
    logger.warn(
      "the certificate and a generated admin key belong to this front end alone; with several, " +
        "use --admin-key, and --cert-file or a load balancer",
    );
  if (options.listenDns.length === 0) return;
  const records = [...new Set([...dnsZones, ...dnsAllowedDomains])].flatMap((zone) =>
    (dnsNameServers.length > 0 ? dnsNameServers : [`ns.${zone}`]).flatMap((server) => [
      `${zone}. IN NS ${server}.`,
      ...(isWithin(server, zone) ? dnsNameServerAddresses : []).map(
        (address) => `${server}. IN ${address.includes(":") ? "AAAA" : "A"} ${address}`,
      ),
    ]),
  );
  logger.info(DELEGATE, { records });
  // Only the public suffix list could tell where a domain begins, so this compares with the host's parent.
  const domain = host.replace(/^[^.]+\.(?=.+\.)/, "");
  const zone = dnsZones.find((each) => isWithin(each, domain));
  if (zone !== undefined)
    logger.warn(
      `anybody can point names in ${zone} to their own servers, and so read and set the cookies of ${domain}; ` +
        "if that domain has websites, set --dns-zone to a zone in another domain",
    );
}
