/** `quorate doctor`: explains why a cluster does not form or is unhealthy, and how to fix it. */
import { boolean, duration, text } from "../lib/flags/flags.ts";
import { diagnose } from "../tools/doctor/diagnose.ts";
import { countOf, describeReport, isHealthy } from "../tools/doctor/report.ts";
import { readSubject } from "../tools/doctor/subject.ts";
import { clientTls } from "./client-flags.ts";
import { type Command, defineCommand } from "./command.ts";

const FLAGS = {
  Output: {
    json: boolean("print JSON: sections, each with what was seen and what is wrong"),
    timeout: duration("how long one question may take", "5s", 100, 600_000),
  },
  TLS: {
    cacert: text("authority of the members' certificates (PEM); without it the system's count", "", "FILE"),
    cert: text("certificate to show to members, as `quorate pki client` makes it (PEM)", "", "FILE"),
    key: text("its private key (PEM)", "", "FILE"),
  },
};

const HELP = `quorate doctor: find out why a cluster does not form or is unwell, and what to do

Usage: quorate doctor [FLAGS] [WHAT…] [-- ETCD'S COMMAND LINE]

WHAT is whatever you have:
  http://10.0.1.5:8087/d1f3…          the URL of a discovery token
  example.com                         the domain of --discovery-srv
  http://10.0.1.11:2379,…             endpoints: client URLs of members
  /var/lib/etcd                       a data directory
  etcd.service                        a systemd unit or drop-in
  /etc/default/etcd, etcd.conf.yml    a file of ETCD_ variables, or a YAML configuration
  etcd.yaml, compose.yaml, user-data  a Kubernetes manifest, a compose file or a cloud-config

A member that does not start is best asked about on its own machine, by its own command line:

  quorate doctor -- etcd --name infra1 --discovery http://10.0.1.5:8087/d1f3…

Without any, it takes the ETCD_ variables of this shell, or else http://127.0.0.1:2379. Nothing is changed.
Exit code 0: no fault was found; 1: something is wrong; 2: bad usage.
`;

export const doctor: Command = defineCommand({
  flags: FLAGS,
  help: HELP,
  argumentsMax: Number.POSITIVE_INFINITY,
  wrapsProgram: true,
  async run(values, args, { afterDashes }) {
    const { json, timeout: timeoutMs } = values;
    const tls = clientTls(values);
    const sections = await diagnose(readSubject(args, afterDashes, process.env), { tls, timeoutMs });
    process.stdout.write(
      json
        ? `${JSON.stringify({ well: isHealthy(sections), sections }, undefined, 2)}\n`
        : describeReport(sections),
    );
    return countOf(sections, "error") === 0 ? 0 : 1;
  },
});
