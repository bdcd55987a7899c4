/** Starts real BIND and Knot as secondaries of a zone of tokens and a zone of domains. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";

export const TOKENS = "discovery.internal";
export const DOMAIN = "example.com";

interface Kind {
  readonly program: string;
  start(lab: Lab, binary: string, port: number, primary: string): Program;
  /** The log lines for receiving a NOTIFY and for serving the zone with a given serial. */
  notified(zone: string): RegExp;
  serves(zone: string, serial: number | string): RegExp;
  /** Matches one log line for each transfer of a whole zone. */
  readonly receivedWholeZone: RegExp;
}

export const splitPort = (address: string): readonly [host: string, port: string] => {
  const at = address.lastIndexOf(":");
  return [address.slice(0, at), address.slice(at + 1)];
};

export const knot: Kind = {
  program: "knotd",
  start(lab, binary, port, primary) {
    const [host, primaryPort] = splitPort(primary);
    const dir = join(lab.dir, "knot");
    mkdirSync(dir);
    const config = join(dir, "knot.conf");
    writeFileSync(
      config,
      `server:
    listen: 127.0.0.1@${port}
    rundir: "${dir}"
database:
    storage: "${dir}"
log:
  - target: stderr
    any: info
remote:
  - id: quorate
    address: ${host}@${primaryPort}
acl:
  - id: notify-from-quorate
    address: ${host}
    action: [notify, transfer]
template:
  - id: default
    storage: "${dir}"
    master: quorate
    acl: notify-from-quorate
zone:
  - domain: ${TOKENS}
  - domain: ${DOMAIN}
`,
    );
    return lab.start("knotd", binary, ["-c", config]);
  },
  notified: (zone) => new RegExp(`\\[${zone}\\.\\] notify, incoming, remote`),
  serves: (zone, serial) =>
    new RegExp(`\\[${zone}\\.\\] refresh, .*zone updated,.* serial (\\S+ -> )?${serial}\\b`),
  receivedWholeZone: /AXFR(-style IXFR)?, incoming, .*started/g,
};

export const bind: Kind = {
  program: "named",
  start(lab, binary, port, primary) {
    const [host, primaryPort] = splitPort(primary);
    const dir = join(lab.dir, "bind");
    mkdirSync(dir);
    const config = join(dir, "named.conf");
    const zone = (name: string): string =>
      `zone "${name}" { type secondary; primaries { ${host} port ${primaryPort}; }; file "${name}.db"; notify no; };`;
    writeFileSync(
      config,
      `options {
    directory "${dir}";
    pid-file none;
    session-keyfile none;
    listen-on port ${port} { 127.0.0.1; };
    listen-on-v6 { none; };
    recursion no;
    allow-transfer { 127.0.0.1; };
    check-names secondary fail;
    dnssec-validation no;
};
controls { };
${zone(TOKENS)}
${zone(DOMAIN)}
`,
    );
    return lab.start("named", binary, ["-g", "-d", "3", "-c", config]);
  },
  notified: (zone) => new RegExp(`zone ${zone}/IN: notify from`),
  serves: (zone, serial) => new RegExp(`zone ${zone}/IN: transferred serial ${serial}\\b`),
  receivedWholeZone: /got nonincremental response/g,
};
