/** Pastes the commands from a token's page on several machines. */
import { expect, test } from "vitest";
import { etcd35, etcd36, etcd37 } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { FOUNDERS, FURTHER, openNetwork } from "./page-network.ts";

const CLIENT_TLS = "--cacert ca.pem --cert client.pem --key client.key";

test.for([
  ["etcd 3.5", "etcd 3.5 and older", "http", etcd35],
  ["quorate node", "etcd 3.6 and newer", "https", etcd35],
  ["etcd 3.6", "etcd 3.5 and older", "http", etcd36],
  ["etcd 3.6", "etcd 3.6 and newer", "http", etcd36],
  ["etcd 3.6", "etcd 3.6 and newer", "https", etcd36],
  ["etcd 3.7", "etcd 3.6 and newer", "http", etcd37],
  ["etcd 3.7", "etcd 3.6 and newer", "https", etcd37],
] as const)(
  "%s forms a cluster with an open token's command for %s, from a service on %s, and gets a proxy",
  async ([program, label, scheme, version], context) => {
    const { service, run, copy, useCluster } = await openNetwork(context, version, scheme);
    const url = await service.newToken("size=3");
    const copied = await copy(url, ">Several machines<", `>${label}<`);
    // The node stands in for the newer versions of etcd where they are not installed.
    const command = program === "quorate node" ? copied.replace(/^etcd/m, program) : copied;
    // The page says to add this flag for a private CA.
    const trust = scheme === "https" ? " --discovery-cacert ca.pem" : "";
    const members = FOUNDERS.map((n) => run(n, command + trust));
    await useCluster(url, members, trust);
    // The page says that this proxy does not register.
    expect(await service.status(url)).toHaveProperty("proxy_count", 0);
  },
);

test.for([
  ["3.5", "https", etcd35],
  ["3.6", "http", etcd36],
  ["3.6", "https", etcd36],
  ["3.7", "http", etcd37],
  ["3.7", "https", etcd37],
] as const)(
  "etcd %s forms a cluster on %s with a DNS token's commands, and gets a proxy",
  async ([, scheme, version], context) => {
    const { lab, service, run, copy, useCluster } = await openNetwork(context, version, "http");
    const listed = FOUNDERS.map((n) => `member=infra${n}=${scheme}://10.0.1.${n}:2380`);
    const url = await service.newToken(`domain=example.com&${listed.join("&")}`);
    // The machines share a directory, so each of the files that the commands name must be valid for all of them.
    const names = [...FOUNDERS, FURTHER].flatMap((n) => [`DNS:infra${n}.example.com`, `IP:10.0.1.${n}`]);
    names.push("DNS:example.com", "IP:127.0.0.1");
    await (await makeAuthority(lab, "peer-ca")).issue("peer", names);
    const authority = await makeAuthority(lab);
    for (const file of ["server", "client"]) await authority.issue(file, names);
    const commands = await Promise.all(FOUNDERS.map((n) => copy(url, ">DNS SRV<", ">etcd<", `>infra${n}<`)));
    expect(commands[0]).toContain(`--initial-advertise-peer-urls ${scheme}://infra1.example.com:2380`);
    const members = commands.map((command, at) => run(at + 1, command));
    await useCluster(url, members, "", scheme === "https" ? CLIENT_TLS : "");
  },
);
