/** `quorate doctor`: says in sentences why a cluster does not form or is unwell, and what to do. */
import { boolean, describeFlags, duration, parseFlags, text } from "../lib/flags/flags.ts";
import { diagnose } from "../tools/doctor/diagnose.ts";
import type { Finding, Section } from "../tools/doctor/finding.ts";
import { readSubject } from "../tools/doctor/subject.ts";
import { clientTls, tellWarnings } from "./client-flags.ts";
import type { Command } from "./run.ts";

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
  /etc/etcd.conf.yml, /etc/default/etcd   a node's configuration, or a file with its ETCD_ variables

A member that does not start is best asked about on its own machine, by its own command line:

  quorate doctor -- etcd --name infra1 --discovery http://10.0.1.5:8087/d1f3…

Without any, it takes the ETCD_ variables of this shell, or else http://127.0.0.1:2379. Nothing is changed.
Exit code 0: all is well, though maybe with advice; 1: something is wrong; 2: bad usage.
`;

export const doctor: Command = {
  flags: FLAGS,
  async run(argv, warnings) {
    const end = argv.indexOf("--");
    const [before, command] = end === -1 ? [argv, undefined] : [argv.slice(0, end), argv.slice(end + 1)];
    const { values, rest, help } = parseFlags(FLAGS, before, process.env);
    if (help) {
      process.stdout.write(`${HELP}\n${describeFlags(FLAGS)}\n`);
      return 0;
    }
    tellWarnings(warnings);
    const { cacert: caFile, cert: certFile, key: keyFile, json, timeout: timeoutMs } = values;
    const tls = clientTls({ caFile, certFile, keyFile }, ["--cert", "--key"]);
    const sections = await diagnose(readSubject(rest, command, process.env), { tls, timeoutMs });
    const isWell = !sections.some(({ findings }) => findings.some(({ severity }) => severity === "error"));
    process.stdout.write(
      json ? `${JSON.stringify({ well: isWell, sections }, undefined, 2)}\n` : describe(sections),
    );
    return isWell ? 0 : 1;
  },
};

function describe(sections: readonly Section[]): string {
  const lines = sections.flatMap(({ name, seen, findings }) => [
    `${name}: ${seen === "" ? "see below" : seen}`,
    ...findings.flatMap(({ severity, what, fix }) => [
      `  ${severity === "error" ? "WRONG" : "UNWISE"}: ${what}`,
      `  what to do: ${fix}`,
    ]),
  ]);
  return `${[...lines, verdict(sections.flatMap(({ findings }) => findings))].join("\n")}\n`;
}

function verdict(findings: readonly Finding[]): string {
  const wrong = findings.filter(({ severity }) => severity === "error").length;
  if (wrong > 0) return `${wrong} ${wrong === 1 ? "thing is" : "things are"} wrong`;
  return findings.length === 0 ? "all is well" : "all is well, with some advice";
}
