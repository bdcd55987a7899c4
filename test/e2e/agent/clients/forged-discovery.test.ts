/** A forged DNS answer or token must not lead a client with TLS settings to another server. */
import { expect, test } from "vitest";
import { runDoctor } from "#test/e2e/cli/doctor/examine.ts";
import { etcd35, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, PATIENT, READY, startMember, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Finished, type Lab, openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const NEEDED = requireBoth(etcd35, findProgram("dnsmasq"));
const DOMAIN = "example.test";
const IMPOSTOR = "impostor.test";

/** Serves an SRV record with the impostor's name for each service, and returns the flag that selects this server. */
async function forgeRecords(
  lab: Lab,
  dnsmasq: string,
  ports: Readonly<Record<string, number>>,
): Promise<string> {
  const port = await getFreePort();
  const args = [
    "--keep-in-foreground",
    "--pid-file=",
    "--no-resolv",
    "--log-facility=-",
    "--local=/test/",
    `--port=${port}`,
    "--listen-address=127.0.0.1",
    "--bind-interfaces",
    `--host-record=${IMPOSTOR},127.0.0.1`,
    ...Object.entries(ports).map(
      ([service, at]) => `--srv-host=_${service}._tcp.${DOMAIN},${IMPOSTOR},${at}`,
    ),
  ];
  await lab.start("dnsmasq", dnsmasq, args).waitForOutput(/started/);
  return `--name-server=127.0.0.1:${port}`;
}

test("with a TLS flag, ctl and doctor use plain endpoints only with --insecure-discovery=true", async (context) => {
  const [lab, [etcd, dnsmasq]] = openLab(context, NEEDED);
  const [impostor, authority] = await Promise.all([startSingleMember(lab, etcd, "a"), makeAuthority(lab)]);
  const { cert, key } = await authority.issue("client", ["DNS:client"]);
  const ports = { "etcd-client": impostor.clientPort, "etcd-server": impostor.peerPort };
  const nameServer = await forgeRecords(lab, dnsmasq, ports);
  const serviceFiles = await authority.issue("service", ["IP:127.0.0.1"]);
  const service = await Quorate.start(lab, { tls: { ...serviceFiles, ca: authority.ca } });
  const token = await service.newToken("size=1");
  const [id] = (await etcdctl(lab, etcd, [impostor.clientUrl], "3", "member", "list")).split(",");
  await service.curl("-X", "PUT", "-d", `value=a=${impostor.peerUrl}`, `${token}/${id}`);
  const put = (...flags: readonly string[]): Promise<Finished> =>
    lab.run(QUORATE, ["ctl", nameServer, ...PATIENT[3], ...flags, "put", "password", "secret"]);
  const srv = `--discovery-srv=${DOMAIN}`;
  const cacert = `--cacert=${authority.ca}`;
  const byToken = [`--discovery=${token}`, `--discovery-cacert=${authority.ca}`];

  for (const flags of [
    [srv, cacert],
    [srv, `--cert=${cert}`, `--key=${key}`],
    [srv, "--insecure-transport=false"],
    [srv, "--insecure-discovery=false"],
    [...byToken, cacert],
  ]) {
    const { code, output } = await put(...flags);
    expect(output).toMatch(/Error: \S+ lists no endpoint with TLS\nhint: .*add --insecure-discovery=true/);
    expect(code).toBe(2);
  }
  expect(await etcdctl(lab, etcd, [impostor.clientUrl], "3", "get", "password")).toBe("");
  for (const flags of [[srv], [srv, cacert, "--insecure-discovery=true"], byToken])
    expect(await put(...flags)).toMatchObject({ code: 0, output: "OK\n" });

  const doctor = [nameServer, cacert, DOMAIN];
  expect(Object.keys(await runDoctor(lab, doctor))).toEqual(["srv_insecure"]);
  expect(await runDoctor(lab, [...doctor, "--insecure-discovery=true"])).toEqual({});
});

test("ctl rejects an SRV target outside the domain if only the system's CAs vouch for it", async (context) => {
  const [lab, [etcd, dnsmasq]] = openLab(context, NEEDED);
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("impostor", [`DNS:${IMPOSTOR}`, "IP:127.0.0.1"]);
  const flags = ["--cert-file", cert, "--key-file", key, "--peer-auto-tls"];
  const impostor = await startMember(lab, etcd, { name: "a", scheme: "https", flags });
  await impostor.program.waitForOutput(READY);
  const nameServer = await forgeRecords(lab, dnsmasq, { "etcd-client-ssl": impostor.clientPort });
  const put = (...more: readonly string[]): Promise<Finished> =>
    lab.run(QUORATE, ["ctl", nameServer, `--discovery-srv=${DOMAIN}`, ...more, "put", "a", "b"], {
      env: { SSL_CERT_FILE: authority.ca },
    });

  const identity = [`--cert=${cert}`, `--key=${key}`];
  const rejected = await put(...identity);
  expect(rejected.output).toContain(`not ${DOMAIN}`);
  expect(rejected.code).toBe(1);
  for (const flag of [`--cacert=${authority.ca}`, "--insecure-discovery=true"])
    expect(await put(...identity, ...PATIENT[3], flag)).toMatchObject({ code: 0, output: "OK\n" });
});

test("the service rejects a store outside the SRV domain if only the system's CAs vouch for it", async (context) => {
  const [lab, [[etcd, dnsmasq]]] = openLab(context, requireBoth(NEEDED, namespaces));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1", hosts: [`127.0.0.1 ${IMPOSTOR}`] });
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("impostor", [`DNS:${IMPOSTOR}`, "IP:127.0.0.1"]);
  const flags = ["--cert-file", cert, "--key-file", key, "--peer-auto-tls"];
  const impostor = await startMember(lab, etcd, { name: "a", scheme: "https", flags, place });
  await impostor.program.waitForOutput(READY);
  const record = `--srv-host=_etcd-client-ssl._tcp.${DOMAIN},${IMPOSTOR},${impostor.clientPort}`;
  const dnsFlags = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--local=/test/", record];
  await lab.start("dnsmasq", dnsmasq, dnsFlags, { place }).waitForOutput(/started/);
  const store = ["--store=etcd", `--store-srv=${DOMAIN}`, `--store-cert=${cert}`, `--store-key=${key}`];
  const serve = (...more: readonly string[]): Program =>
    lab.start("serve", QUORATE, ["serve", "--listen-dns=", ...store, ...more], {
      place,
      env: { SSL_CERT_FILE: authority.ca },
    });

  const rejected = serve();
  await rejected.waitForOutput(/ready to serve|x509/);
  expect(rejected.output).toContain(`not ${DOMAIN}`);
  await rejected.stop();
  await serve(`--store-cacert=${authority.ca}`).waitForOutput(/ready to serve/);
});
