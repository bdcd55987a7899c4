/** Assesses a discovery service as its users reach it: certificate, health, protocols and exposed endpoints. */

import { describeProbeFailure, type ProbeFailure } from "#cli/support/server-probe.ts";
import { excerpt } from "#discovery-api/client/http/excerpt.ts";
import type { About } from "#discovery-api/messages/about.ts";
import { NO_CHALLENGE } from "#discovery-api/messages/protocol.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { HttpResponse } from "#net/client/http-client.ts";
import type { PresentedCertificate, ProbeResult } from "#net/client/probe-connection.ts";
import { formatUtcDay, isRenewalOverdue } from "#net/pki/certificate-faults.ts";
import { error, type Finding, type ReportSection, unchecked, warning } from "../finding.ts";
import type { FindingCode } from "../finding-code.ts";
import { assessPresentedCertificate } from "./certificate.ts";
import { describeMissingGrpc } from "./service.ts";

/** Undefined if the request failed or was not sent. */
type OptionalResponse = Pick<HttpResponse, "status" | "headers" | "body"> | undefined;

export interface OutsideFacts {
  readonly url: string;
  readonly host: string;
  readonly addresses: readonly string[];
  readonly connection: ProbeResult;
  readonly health: OptionalResponse;
  /** Undefined if `/about` gave no valid description. */
  readonly about: About | undefined;
  readonly metrics: OptionalResponse;
  /** The error text if the gRPC call failed. */
  readonly grpcFailure: string | undefined;
  /**
   * The responses on port 80 to an unknown ACME challenge and to `/health`. They are requested only from a public
   * service.
   */
  readonly challenge: OptionalResponse;
  readonly plainHealth: OptionalResponse;
}

/** Part of the message with which a public service rejects requests on port 80. */
export const NEEDS_HTTPS = "plain HTTP would expose your token";

const LOG = "`journalctl -u quorate-discovery`";

export function assessServiceFromOutside(facts: OutsideFacts, now: Date): ReportSection {
  const { url, connection, health, grpcFailure } = facts;
  if (connection.type !== "connected")
    return {
      name: "service",
      seen: `${url} is unreachable`,
      findings: [explainConnectionFailure(connection, facts)],
    };
  if (health?.body.includes(NEEDS_HTTPS))
    return {
      name: "service",
      seen: `${url} only redirects`,
      findings: [explainConnectionFailure({ type: "tls" }, facts)],
    };
  const { shown } = connection;
  const seen = [
    `${url} is ${health?.status === 200 ? "healthy" : "not healthy"}`,
    ...(grpcFailure === undefined ? ["serves gRPC"] : []),
    ...(shown === undefined ? [] : [`certificate until ${formatUtcDay(shown.certificate.validToDate)}`]),
  ];
  return {
    name: "service",
    seen: seen.join(", "),
    findings: [
      ...(shown === undefined ? [] : assessTls(shown, facts, now)),
      ...assessApi(facts),
      ...assessExposure(facts),
    ],
  };
}

function explainConnectionFailure(connection: ProbeFailure, { url, host, addresses }: OutsideFacts): Finding {
  const firewall = "check that this is the server's address, and that its firewall allows the port";
  const handshake = `if the service has no certificate yet, ${LOG} says why; with --client-cert-auth, pass --cert and --key`;
  const fix = {
    unknownHost: `add the record \`${host}. IN A ADDRESS\` with the server's public address`,
    refused: "check that this is the server's address, and run `systemctl status quorate-discovery` there",
    silent: firewall,
    unresponsive: firewall,
    noTls: "use http://",
    tls: "use https://",
    wantsCertificate: handshake,
    failed: handshake,
  }[connection.type];
  if (connection.type === "unknownHost") return error("service_nameless", `${host} does not resolve`, fix);
  const server = `${url} (${addresses.join(", ")})`;
  // Keep the message general: a service that has no certificate yet ends the handshake in the same way as a service
  // that requires a client certificate.
  const what =
    connection.type === "wantsCertificate"
      ? `the TLS handshake with ${server} failed`
      : describeProbeFailure(connection, server);
  return error("service_unreachable", what, fix);
}

function assessTls(
  shown: PresentedCertificate,
  { url, host, about }: OutsideFacts,
  now: Date,
): readonly Finding[] {
  const renew = about?.acme
    ? `the renewal has failed, and ${LOG} says why`
    : "replace the certificate at the load balancer, or in --cert-file";
  const fixes: Partial<Record<FindingCode, string>> = {
    certificate_authority:
      "serve the whole chain of a public CA; for a private CA, pass --cacert here, and set SSL_CERT_FILE for etcd",
    certificate_name_missing: `use a name that the certificate has, or get one for ${host}`,
    certificate_expired: renew,
    certificate_expires_soon: renew,
  };
  const found = assessPresentedCertificate({
    shown,
    label: url,
    host,
    usages: ["server"],
    trustFlag: "--cacert",
    now,
    isRenewalDue: isRenewalOverdue(shown.certificate, now),
  }).map((each) => ({ ...each, fix: fixes[each.code] ?? each.fix }));
  return found.length > 0 || shown.refusal === undefined
    ? found
    : [error("certificate_rejected", `the certificate chain of ${url} is invalid: ${shown.refusal}`, renew)];
}

function* assessApi({ url, host, health, about, grpcFailure }: OutsideFacts): Generator<Finding> {
  if (health?.status !== 200)
    yield error(
      "service_unhealthy",
      `${url}/health ${health === undefined ? "does not respond" : `responds with ${health.status}${excerpt(health.body)}`}`,
      `check the server's disk space and ${LOG}, and any load balancer in front of it`,
    );
  const fullness = health?.headers["x-quorate-warning"];
  if (fullness !== undefined)
    yield warning(
      "service_full",
      `the service is short of storage${excerpt(fullness.split(";")[0] ?? "")}`,
      `\`curl -I ${quoteForShell(`${url}/health`)}\` shows how to make room; see \`quorate docs reference/limits make-room-in-a-full-registry\``,
    );
  if (grpcFailure !== undefined) yield describeMissingGrpc(about?.public ? error : warning, grpcFailure);
  if (about === undefined)
    yield unchecked(
      "service_about_unknown",
      `${url}/about does not describe the service, so its discovery URLs, port 80 and DNS were not checked`,
      "let any proxy in front of the service pass that path",
    );
  else if (!isLoopbackHost(host) && new URL(about.url).origin !== new URL(url).origin)
    yield warning(
      "service_url_differs",
      `the service returns discovery URLs that begin with ${about.url}, not ${url}`,
      `set --public-url ${quoteForShell(url)}, or check the other address with \`quorate doctor ${quoteForShell(about.url)}\``,
    );
}

function* assessExposure(facts: OutsideFacts): Generator<Finding> {
  const { url, host, addresses, about, metrics, challenge, plainHealth } = facts;
  if (about?.public !== true) return;
  // Skip loopback addresses, because the service always serves its metrics to its own machine.
  if (metrics?.status === 200 && metrics.body.includes("# TYPE ") && !addresses.some(isLoopbackHost))
    yield warning(
      "metrics_public",
      `anybody can read ${url}/metrics`,
      "set --private-metrics, and let any proxy on the server send X-Forwarded-For",
    );
  if (!url.startsWith("https:")) return;
  if (about.acme && !(challenge?.status === 404 && challenge.body.includes(NO_CHALLENGE)))
    yield error(
      "port_80_closed",
      `port 80 of ${host} ${challenge === undefined ? "does not respond" : "belongs to another server"}, so the certificate cannot be renewed`,
      "allow TCP port 80 in the firewall, and forward it to the service",
    );
  if (plainHealth?.status === 200 && plainHealth.body === "OK")
    yield warning(
      "service_plain_http",
      `http://${host} serves the API without TLS, which exposes tokens`,
      "let the load balancer reject or redirect requests on port 80",
    );
}
