/** Examines a discovery service and its zones. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import type { About } from "#discovery-api/messages/about.ts";
import type { ProbeResult } from "#net/client/probe-connection.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import { readCertificates } from "#net/pki/key-pair.ts";
import { assessServiceFromOutside } from "./assess/outside.ts";
import type { EndpointFacts } from "./collect/health.ts";
import { isService, probeFromOutside } from "./collect/outside.ts";
import type { ReportSection } from "./finding.ts";

/** The discovery service that the package runs on this machine. */
export interface LocalService {
  /** An address that works without DNS. */
  readonly url: string;
  /** Empty unless the service has `--cert-file`. */
  readonly certFile: string;
  readonly publicUrl: string | undefined;
}

/**
 * Whether an endpoint that returned no member status is a discovery service. An https URL without a port is taken for a
 * service, because a member's URL always has a port.
 */
export async function isServiceEndpoint(
  { url, status, connection }: EndpointFacts,
  probe: ServerProbe,
): Promise<boolean> {
  if (status !== undefined || !ZonedUrl.canParse(url)) return false;
  if (/:\d+$/.test(url)) return connection.type === "connected" && isService(url, probe);
  return url.startsWith("https:") || isService(url, probe);
}

/**
 * Examines a service and the DNS zones that it serves.
 * @param known The service's own description, which is used if `url` is unreachable.
 * @param certFile The service's own certificate, if it is known.
 */
export async function diagnoseService(
  url: string,
  probe: ServerProbe,
  known?: About,
  certFile = "",
): Promise<readonly ReportSection[]> {
  const found = await probeFromOutside(url, probe);
  const facts = found.about?.public
    ? found
    : { ...found, connection: trustOwnCertificate(found.connection, certFile) };
  const about = facts.about ?? known;
  // Only this check needs the DNS library.
  const { diagnoseZone } = await import("./diagnose-zone.ts");
  const zones = await Promise.all(
    (about?.zones ?? []).map((zone) => diagnoseZone(zone, about?.public === true, probe.timeoutMs)),
  );
  return [assessServiceFromOutside(facts, new Date()), ...zones];
}

/** Checks the service at its local address, and then at its public address. */
export async function diagnoseLocalService(
  { url, certFile, publicUrl }: LocalService,
  probe: ServerProbe,
): Promise<readonly ReportSection[]> {
  const facts = await probeFromOutside(url, probe);
  // The certificate, the returned URL and the exposed ports matter only at the public address.
  const connection =
    facts.connection.type === "connected" ? { ...facts.connection, shown: undefined } : facts.connection;
  const about = facts.about && { ...facts.about, url, public: false };
  const local = assessServiceFromOutside({ ...facts, connection, about }, new Date());
  if (publicUrl === undefined || connection.type !== "connected") return [local];
  return [local, ...(await diagnoseService(publicUrl, probe, facts.about, certFile))];
}

/** Trusts a private service's own certificate without a CA. Its names and dates are still checked. */
function trustOwnCertificate(connection: ProbeResult, certFile: string): ProbeResult {
  if (connection.type !== "connected" || connection.shown === undefined || certFile === "") return connection;
  const { certificate } = connection.shown;
  const isOwn = readCertificates(certFile)[0]?.raw.equals(certificate.raw) === true;
  return isOwn ? { ...connection, shown: { certificate, refusal: undefined } } : connection;
}
