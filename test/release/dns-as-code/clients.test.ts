/** Real programs use the records of a cluster that has plain peers and HTTPS clients. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireFound } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import {
  FOUNDERS,
  NAME_SERVER,
  OWN_ZONE,
  openCluster,
  openSite,
  RESOLVER,
  readDomain,
  writeFile,
} from "./site.ts";
import { openModule } from "./tools.ts";

const ETCDS = selectPrograms("etcd 3.7", "etcd 3.6", "etcd 3.5");
/** Only Debian's own Python sees Debian's packages. */
const PYTHON = "/usr/bin/python3";

test.concurrent.for(ETCDS)(
  "etcdctl, Patroni and HAProxy find %s by SRV, and curl verifies client.DOMAIN",
  async ([, etcd], context) => {
    requireFound(context, findProgram("patroni"));
    const haproxy = requireFound(context, findProgram("haproxy"));
    const site = await openSite(context, openModule);
    const { lab, place, tool, code } = site;
    const domain = readDomain(await tool.apply(code));
    const cluster = await openCluster(context, site, etcd, domain);
    await cluster.startAll(FOUNDERS);

    const patroni = [
      join(import.meta.dirname, "patroni-client.py"),
      JSON.stringify({ srv: domain, ...cluster.tls }),
    ];
    await lab.ok(PYTHON, patroni, { place });
    expect(await cluster.etcdctl("get", "--print-value-only", "/service/demo/leader")).toBe("pg0");

    const curl = (...args: string[]) =>
      lab.ok("curl", ["-fsS", "--noproxy", "*", ...cluster.tlsFlags, ...args], { place });
    expect(await curl(`https://client.${domain}:2379/health`)).toContain('"health":"true"');

    const config = `resolvers site
  nameserver resolver ${RESOLVER}:53
  accepted_payload_size 1232
listen etcd
  bind 127.0.0.1:2379
  mode tcp
  balance roundrobin
  timeout connect 5s
  timeout client 30s
  timeout server 30s
  server-template member 3 _etcd-client-ssl._tcp.${domain} resolvers site init-addr none\n`;
    lab.start("haproxy", haproxy, ["-db", "-f", writeFile(lab, "haproxy.cfg", config)], { place });
    const memberIds = new Set<string>();
    await eventually("HAProxy has forwarded a request to each member", async () => {
      const status = await curl("-d{}", "https://127.0.0.1:2379/v3/maintenance/status");
      memberIds.add((JSON.parse(status) as { header: { member_id: string } }).header.member_id);
      return observe(memberIds).size === 3 || undefined;
    });
  },
);

test.concurrent.for(ETCDS)(
  "%s boots from BIND with the records of ?zone=, while quorate is stopped",
  async ([, etcd], context) => {
    const named = requireFound(context, findProgram("named"));
    const site = await openSite(context, openModule);
    const { lab, place, service, code } = site;
    const domain = `etcd.${OWN_ZONE}`;
    const members = Object.entries(code.members).map(([name, peerUrl]) => `member=${name}=${peerUrl}`);
    const url = await service.newToken(`${members.join("&")}&client-scheme=https`);
    const records = await service.curl("--fail-with-body", `${url}?zone=${domain}`);
    await service.program.stop();

    const zone = `$TTL 3600
@ SOA ns hostmaster 1 3600 600 604800 300
@ NS ns
ns A ${NAME_SERVER}
$INCLUDE ${writeFile(lab, "etcd.zone", `${records}\n`)}\n`;
    const config = `options { directory "${lab.dir}"; pid-file none; session-keyfile none; recursion no;
  dnssec-validation no; listen-on { ${NAME_SERVER}; }; listen-on-v6 { none; }; };
controls { };
zone "${OWN_ZONE}" { type primary; file "${writeFile(lab, "parent.zone", zone)}"; };\n`;
    const bind = lab.start("named", named, ["-g", "-c", writeFile(lab, "named.conf", config)], { place });
    await bind.waitForOutput(/ running$/m);

    const cluster = await openCluster(context, site, etcd, domain);
    await cluster.startAll(FOUNDERS);
    expect(await cluster.etcdctl("put", "greeting", "hello")).toBe("OK");
    const health = ["-fsS", "--noproxy", "*", ...cluster.tlsFlags, `https://client.${domain}:2379/health`];
    expect(await lab.ok("curl", health, { place })).toContain('"health":"true"');
  },
);
