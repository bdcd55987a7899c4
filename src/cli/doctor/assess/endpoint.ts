/** Explains why a member does not respond at its client URL. */

import { describeProbeFailure, type ProbeFailure } from "#cli/support/server-probe.ts";
import type { Member } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { EndpointFacts } from "../collect/health.ts";
import { error, type Finding, unchecked } from "../finding.ts";
import type { FindingCode } from "../finding-code.ts";
import { getUrlHost } from "../hosts.ts";
import { assessPresentedCertificate } from "./certificate.ts";

export interface EndpointInput {
  readonly endpoint: EndpointFacts;
  /** The member behind the endpoint, if known. */
  readonly member: Member | undefined;
  /** With `--auto-tls`, certificates are self-signed and are not checked. */
  readonly isAutoTls: boolean;
  readonly now: Date;
}

const TLS_FLAGS = "--cacert, --cert and --key (`quorate pki client` creates a client certificate)";

export function assessEndpoint(input: EndpointInput): readonly Finding[] {
  const { endpoint, member, isAutoTls, now } = input;
  const { url, connection, status, reason, other } = endpoint;
  const label = member === undefined || member.name === "" ? url : `${member.name} (${url})`;
  if (connection.type !== "connected") return [explainConnectionFailure(connection, label, input)];
  const { shown } = connection;
  const certificate =
    shown === undefined || isAutoTls
      ? []
      : assessPresentedCertificate({
          shown,
          label,
          host: getUrlHost(url),
          usages: ["server"],
          trustFlag: "--cacert",
          now,
        });
  if (status !== undefined || certificate.length > 0) return certificate;
  if (reason === RPC_ERRORS.userEmpty.message)
    return [
      unchecked(
        "endpoint_login",
        `${label} responds, but shows its status only to users`,
        "pass a user's certificate with --cert and --key, or run `quorate ctl endpoint status --user NAME`",
      ),
    ];
  if (other !== undefined) return [error(other.code, `${url} ${other.what}`, other.fix)];
  return [
    reason.startsWith("unknown service")
      ? error(
          "endpoint_foreign",
          `${url} is not an etcd endpoint`,
          "pass a member's client URL, usually on port 2379, or a full discovery URL including the token",
        )
      : error(
          "endpoint_unwilling",
          `${label} accepts connections, but the status request failed: ${reason}`,
          reason.includes("permission denied")
            ? "run doctor with root's certificate or password, because this version of etcd only shows its status to root"
            : "check the member's log",
        ),
  ];
}

function explainConnectionFailure(
  connection: ProbeFailure,
  label: string,
  { endpoint: { url }, member }: EndpointInput,
): Finding {
  const remedies: Record<ProbeFailure["type"], readonly [code: FindingCode, fix: string]> = {
    refused: [
      "member_unreachable",
      "start the member; if it exits, run `quorate doctor -- etcd …` with its command line",
    ],
    silent: ["member_unreachable", "check that the machine is up and that its firewall allows the port"],
    unresponsive: [
      "endpoint_mute",
      "check in the member's log whether it still waits for other members, or run `quorate doctor -- etcd …` with its command line",
    ],
    unknownHost: ["endpoint_nameless", "correct the URL, or the member's --advertise-client-urls"],
    noTls: [
      "endpoint_scheme",
      `use ${url.replace("https:", "http:")}, or enable TLS on the member (https client URLs, --cert-file and --key-file)`,
    ],
    tls: [
      "endpoint_scheme",
      `use ${url.replace("http:", "https:")} with ${TLS_FLAGS}${member === undefined ? "" : ", and correct the member's --advertise-client-urls"}`,
    ],
    wantsCertificate: ["endpoint_certificate", `pass ${TLS_FLAGS}`],
    failed: ["endpoint_failed", "check the member's log for a rejected connection"],
  };
  const [code, fix] = remedies[connection.type];
  return error(code, describeProbeFailure(connection, label), fix);
}
