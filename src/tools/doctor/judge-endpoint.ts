/** Explains why a member does not respond at its client URL. */

import { plural } from "../../lib/plural.ts";
import { isPeerPortResponse } from "../../wire/net/probe-connection.ts";
import type { Member } from "../../wire/proto/gen/rpc.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { EndpointFacts } from "./ask-health.ts";
import type { ProbeFailure } from "./ask-peers.ts";
import { error, type Finding } from "./finding.ts";
import { hostOf } from "./hosts.ts";
import { judgeCertificate } from "./judge-certificate.ts";

export interface EndpointInput {
  readonly endpoint: EndpointFacts;
  /** The member behind the endpoint, if known. */
  readonly member: Member | undefined;
  /** The number of voting members, or 0 if unknown. */
  readonly voters: number;
  /** Without a quorum, members can be neither removed nor added. */
  readonly hasQuorum: boolean;
  /** With `--auto-tls`, certificates are self-signed and are not checked. */
  readonly isAutoTls: boolean;
  readonly now: Date;
}

export const FORCE_NEW_CLUSTER =
  'if that is impossible, restart one remaining member once with --force-new-cluster (docs/operating.md, "The majority is lost")';

const TLS_FLAGS = "--cacert, --cert and --key, as `quorate pki client` has printed them";

export function judgeEndpoint(input: EndpointInput): readonly Finding[] {
  const { endpoint, member, isAutoTls, now } = input;
  const { url, connection, status, reason } = endpoint;
  const label = member === undefined || member.name === "" ? url : `${member.name} (${url})`;
  if (connection.type !== "connected") return [connectionFailure(connection, label, input)];
  const { shown } = connection;
  const certificate =
    shown === undefined || isAutoTls
      ? []
      : judgeCertificate({ shown, label, host: hostOf(url), usages: ["server"], trustFlag: "--cacert", now });
  if (status !== undefined || certificate.length > 0) return certificate;
  if (isPeerPortResponse(connection.answer))
    return [
      error(
        "endpoint_peer_port",
        `${url} is where members reach each other`,
        "give the URL that the member has for clients (--advertise-client-urls), mostly on port 2379",
      ),
    ];
  return [
    reason.startsWith("unknown service")
      ? error(
          "endpoint_foreign",
          `${url} is no etcd`,
          "give the client URL of a member, mostly on port 2379; of a discovery service, give the URL of the token: `quorate doctor URL/TOKEN`",
        )
      : error(
          "endpoint_unwilling",
          `${label} takes connections and does not answer: ${reason}`,
          "see what its log says",
        ),
  ];
}

function connectionFailure(connection: ProbeFailure, label: string, input: EndpointInput): Finding {
  const { member } = input;
  const { url } = input.endpoint;
  switch (connection.type) {
    case "refused":
      return down(input, member === undefined ? `nobody listens at ${url}` : `${label} does not run`);
    case "silent":
      return error(
        "member_down",
        `${label} cannot be reached: no answer${toleranceText(input)}`,
        "see that the machine is up, and that no firewall stands before the port",
      );
    case "unresponsive":
      return error(
        "endpoint_mute",
        `${label} takes connections and says nothing: it hangs${member === undefined ? ", or waits for the first members of its cluster" : ""}`,
        member === undefined
          ? "its log says which; also ask with its own command line: `quorate doctor -- etcd --name …`"
          : "look at its machine: a full or broken disk, no processor time, a process that was stopped (`kill -CONT PID`); then start it again",
      );
    case "unknownHost":
      return error(
        "endpoint_nameless",
        `the name in ${label} has no address`,
        "correct --advertise-client-urls of that member, or the URL",
      );
    case "noTls":
      return error(
        "endpoint_scheme",
        `${label} speaks http, not TLS`,
        `ask ${url.replace("https:", "http:")}; or give the member a certificate (--cert-file, --key-file)`,
      );
    case "tls":
      return error(
        "endpoint_scheme",
        `${label} speaks TLS, not http`,
        `ask ${url.replace("http:", "https:")} with ${TLS_FLAGS}${member === undefined ? "" : "; and correct --advertise-client-urls of that member"}`,
      );
    case "wantsCertificate":
      return error(
        "endpoint_certificate",
        `${label} answers only those who show a certificate that its authority has signed`,
        `give ${TLS_FLAGS}`,
      );
    case "failed":
      return error(
        "endpoint_failed",
        `${label} cannot be asked: ${connection.reason}`,
        "see what its log says of this connection",
      );
    default:
      return connection satisfies never;
  }
}

function down(input: EndpointInput, what: string): Finding {
  const { member } = input;
  return error(
    "member_down",
    `${what}: connection refused${toleranceText(input)}`,
    member === undefined
      ? "start the member; if it ends again, ask with its own command line: `quorate doctor -- etcd --name …`"
      : !input.hasQuorum
        ? `start it; ${FORCE_NEW_CLUSTER}`
        : `start it; if its data are lost, replace it: \`etcdctl member remove ${formatId(member.id)}\`, then \`member add\``,
  );
}

function toleranceText({ voters }: EndpointInput): string {
  return voters < 2 ? "" : `; ${plural(voters, "member")} bear the loss of ${Math.floor((voters - 1) / 2)}`;
}
