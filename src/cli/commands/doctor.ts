/** `quorate doctor`: explains why a cluster does not form or is unhealthy, and how to fix it. */

import { chooseTls } from "#cli/doctor/choose-tls.ts";
import { diagnose } from "#cli/doctor/diagnose.ts";
import { countFindings, describeReport, isHealthy } from "#cli/doctor/report.ts";
import { readSubject } from "#cli/doctor/subject.ts";
import { DISCOVERY_TLS_FLAGS, getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import {
  findJoinUrl,
  findPreviousJoinUrl,
  type JoinUrlFlags,
} from "#discovery-api/client/signed/find-join-url.ts";
import { isJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { MEMBER_TLS_FLAGS } from "#etcd-api/client/member-tls-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, duration } from "#lib/flags/flags.ts";
import { NAME_SERVER_FLAGS } from "#lib/flags/name-server-flag.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { defineCommand } from "../support/command.ts";
import { JOIN_URL_FLAGS, PEER_TLS_FLAGS } from "../support/open-signed-token.ts";

const FLAGS = {
  Output: {
    json: boolean("print the report as JSON"),
    timeout: duration("timeout for each request", "5s", 100, 600_000),
  },
  "Signed token": {
    ...JOIN_URL_FLAGS,
    "join-url": { ...JOIN_URL_FLAGS["join-url"], help: "the join URL, as an alternative to a TARGET" },
  },
  ...NAME_SERVER_FLAGS,
  "TLS for the discovery service": DISCOVERY_TLS_FLAGS,
  "TLS for the members' client ports": {
    ...MEMBER_TLS_FLAGS,
    "insecure-discovery": boolean("follow a domain's SRV records for plain HTTP even if a TLS flag is set"),
  },
  "TLS for peers and agents": PEER_TLS_FLAGS,
};

const HELP = `quorate doctor: diagnose a cluster that does not form or is unhealthy

Usage: quorate doctor [FLAGS] [TARGET…] [-- ETCD COMMAND LINE]

Checks each TARGET, and tells you what is wrong and how to fix it. It changes nothing.
A TARGET is one of:

  http://10.0.1.5:8087/d1f3…          a discovery URL
  quorate://SECRET@example.com        a join URL: the token, the members and their agents
  https://discovery.example.com       a discovery service: its certificate, ports and DNS delegation
  example.com                         a --discovery-srv domain
  http://10.0.1.11:2379,…             client URLs of members
  /var/lib/etcd                       a data directory
  quorate-member.service              a systemd unit or drop-in of a member or a discovery service
  /etc/default/etcd, etcd.conf.yml    a file of ETCD_ variables, or a YAML configuration

Without a target, doctor checks the cluster in ETCDCTL_ENDPOINTS, with ETCDCTL_CACERT, ETCDCTL_CERT
and ETCDCTL_KEY. If that is not set, it checks the join URL in QUORATE_JOIN_URL or
/etc/quorate/member.env. If there is none, it checks this shell's ETCD_ variables, or else
http://127.0.0.1:2379. If the packaged discovery service runs on this machine, it checks that too.

With a join URL, doctor derives its certificates from the secret, unless you name others with flags.
Without a join URL, --cacert, --cert and --key are also the defaults for the service and the peers.

Exit codes: 0 no errors found, 1 errors found, 2 bad usage.
`;

export const doctor = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    '# Find out why a cluster does not form\nquorate doctor "$URL"',
    "# Check a public service, best from another machine\nquorate doctor https://discovery.example.com",
    "# Check a running cluster\nquorate doctor http://10.0.1.11:2379",
    '# If a member does not start, check its command line on its machine\nquorate doctor -- etcd --name infra1 --discovery "$URL"',
  ],
  argumentsMax: Number.POSITIVE_INFINITY,
  wrapsProgram: true,
  async run(values, args, { afterDashes }) {
    const { json, timeout: timeoutMs } = values;
    const targets = afterDashes === undefined ? addJoinUrl(args, values) : args;
    const usesVariables = targets.length === 0 && afterDashes === undefined && hasClientEndpoints();
    const tls = usesVariables ? chooseTls(toTlsFiles(values), readClientTlsVariables()) : toTlsFiles(values);
    const { certFile, keyFile } = tls;
    if ((certFile === "") !== (keyFile === "")) throw new UsageError("--cert and --key must be set together");
    if ((values.peerCert === "") !== (values.peerKey === ""))
      throw new UsageError("--peer-cert and --peer-key must be set together");
    const subject = await readSubject(targets, afterDashes, process.env);
    const hasTarget = args.length + subject.nodes.length > 0 || usesVariables;
    // The service's flags are only loaded if there may be a service to check.
    const { sections: units = [], services = [] } =
      hasTarget && subject.services.length === 0
        ? {}
        : (await import("#cli/doctor/read-services.ts")).readServices(subject.services, !hasTarget);
    const found = await diagnose(
      subject,
      {
        tls,
        timeoutMs,
        nameServers: values.nameServer,
        insecureDiscovery: values.insecureDiscovery,
        serviceTls: getDiscoveryTlsFiles(values),
        peerTls: { caFile: values.peerCacert, certFile: values.peerCert, keyFile: values.peerKey },
        findPrevious: (joinUrl) => findPreviousJoinUrl(process.env, joinUrl),
      },
      services,
    );
    const sections = [...units, ...found.map(({ name, seen, findings }) => ({ name, seen, findings }))];
    process.stdout.write(
      json
        ? `${JSON.stringify({ well: isHealthy(sections), sections }, undefined, 2)}\n`
        : describeReport(sections),
    );
    return countFindings(sections, "error") === 0 ? 0 : 1;
  },
});

const hasClientEndpoints = (): boolean => Boolean(process.env["ETCDCTL_ENDPOINTS"]);

function toTlsFiles({ cacert, cert, key }: Readonly<Record<"cacert" | "cert" | "key", string>>): TlsFiles {
  return { caFile: cacert, certFile: cert, keyFile: key };
}

function readClientTlsVariables(): TlsFiles {
  const { ETCDCTL_CACERT: cacert = "", ETCDCTL_CERT: cert = "", ETCDCTL_KEY: key = "" } = process.env;
  return toTlsFiles({ cacert, cert, key });
}

/**
 * Adds the join URL to the targets if a flag names it. A join URL from the environment is only added if there is no
 * other target. As in `quorate ctl`, `ETCDCTL_ENDPOINTS` counts as one.
 */
function addJoinUrl(targets: readonly string[], flags: JoinUrlFlags): readonly string[] {
  const isNamed = Boolean(flags.joinUrl || flags.secretFile);
  const found = isNamed || (targets.length === 0 && !hasClientEndpoints()) ? findJoinUrl(flags) : undefined;
  return found !== undefined && (isNamed || isJoinUrl(found)) ? [...targets, found] : targets;
}
