/** Logs, at each start, what the operator of a public service still has to set up. */
import { MSG } from "#lib/log/log-messages.ts";
import type { Logger } from "#lib/log/logger.ts";
import { formatDelegationRecords } from "#wire/discovery/about.ts";
import type { ServeOptions } from "./config/serve-flags.ts";
import { listServedZones } from "./config/served-zones.ts";
import { isWithin } from "./rules/domain-name.ts";

export function logPublicNotices(host: string, options: ServeOptions, logger: Logger): void {
  if (options.etcd !== undefined && (options.acme !== undefined || options.access.generatesAdminKey))
    logger.warn(
      "the certificate and a generated admin key belong to this front end alone; with several, " +
        "use --admin-key, and --cert-file or a load balancer",
    );
  if (options.contact === undefined)
    logger.warn(
      "users cannot reach the operator, and security.txt is missing; set --contact to an email address",
    );
  if (options.listenDns.length === 0) return;
  // Assume that the host's parent is the registered domain. Knowing for sure would need the public suffix list.
  const domain = host.replace(/^[^.]+\.(?=.+\.)/, "");
  const zone = options.dnsZones.find((each) => isWithin(each, domain));
  // This is a note rather than a warning, because it applies to the default zone, and no setting shows whether the
  // operator has considered it.
  const note =
    zone &&
    `If ${domain} has websites, first set --dns-zone to a zone in another domain.\n` +
      `Anybody can choose where the names in ${zone} point, and so could read and set the cookies of ${domain} in browsers that HSTS does not cover.`;
  logger.info(MSG.delegateDns, { records: listServedZones(options).flatMap(formatDelegationRecords), note });
}
