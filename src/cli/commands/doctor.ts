/** `quorate doctor`: explains why a cluster does not form or is unhealthy, and how to fix it. */

import { secretFrom } from "#client/signed/secret-from.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, duration, text, withAlias } from "#lib/flags/flags.ts";
import { NAME_SERVER_FLAGS } from "#lib/flags/name-server-flag.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { diagnose } from "#tools/doctor/diagnose.ts";
import { countOf, describeReport, isHealthy } from "#tools/doctor/report.ts";
import { readSubject } from "#tools/doctor/subject.ts";
import { defineCommand } from "../support/command.ts";
import { InstalledService } from "../support/installed-service.ts";
import { openAgentAccess, PEER_TLS_FLAGS } from "../support/open-agents.ts";

const FLAGS = {
  Output: {
    json: boolean("print the report as JSON"),
    timeout: duration("timeout for each request", "5s", 100, 600_000),
  },
  "Signed token": SECRET_FLAGS,
  ...NAME_SERVER_FLAGS,
  // These files also serve for the discovery service, whose errors name the aliases.
  TLS: {
    cacert: withAlias(
      "discovery-cacert",
      text("CA bundle to verify the service and members with, instead of the system's (PEM)", "", "FILE"),
    ),
    cert: withAlias("discovery-cert", text("client certificate (PEM)", "", "FILE")),
    key: withAlias("discovery-key", text("private key for --cert (PEM)", "", "FILE")),
  },
  "Agents, if the members have their own peer CA": PEER_TLS_FLAGS,
};

const HELP = `quorate doctor: diagnose a cluster that does not form or is unhealthy

Usage: quorate doctor [FLAGS] [TARGET…] [-- ETCD COMMAND LINE]

A TARGET is one of:

  http://10.0.1.5:8087/d1f3…          a discovery URL, or a join URL; with its secret, the agents are asked too
  https://discovery.example.com       a discovery service: its certificate, ports and DNS delegation
  example.com                         a --discovery-srv domain
  http://10.0.1.11:2379,…             client URLs of members
  /var/lib/etcd                       a data directory
  etcd.service                        a systemd unit or drop-in
  /etc/default/etcd, etcd.conf.yml    a file of ETCD_ variables, or a YAML configuration
  etcd.yaml, compose.yaml, user-data  a Kubernetes manifest, a compose file or a cloud-config

Without a target, doctor checks this shell's ETCD_ variables, or else http://127.0.0.1:2379
and the discovery service that the package runs on this machine.
It changes nothing. Exit codes: 0 no errors found, 1 errors found, 2 bad usage.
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
    const { json, timeout: timeoutMs, cacert: caFile, cert: certFile, key: keyFile } = values;
    if ((certFile === "") !== (keyFile === "")) throw new UsageError("--cert and --key must be set together");
    const tls = { caFile, certFile, keyFile };
    const subject = readSubject(args, afterDashes, process.env);
    const installed = args.length + subject.nodes.length === 0 ? InstalledService.find() : undefined;
    const local = installed?.address();
    const sections = await diagnose(
      subject,
      {
        tls,
        timeoutMs,
        nameServers: values.nameServer,
        secret: secretFrom(values.secretFile),
        openAgents: (key, dataDir) => openAgentAccess(key, { ...values, dataDir }),
      },
      local && { url: local.url, certFile: local.caFile, publicUrl: installed?.options().publicUrl },
    );
    process.stdout.write(
      json
        ? `${JSON.stringify({ well: isHealthy(sections), sections }, undefined, 2)}\n`
        : describeReport(sections),
    );
    return countOf(sections, "error") === 0 ? 0 : 1;
  },
});
