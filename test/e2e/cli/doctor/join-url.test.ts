/** Doctor and the token's page, with real clusters that have mutual TLS. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { runDoctor } from "./examine.ts";

/** Runs doctor, but leaves out the two findings that measure the machine, which other tests keep busy. */
async function diagnose(lab: Lab, { joinUrl }: Fleet, ...args: string[]): Promise<Record<string, string>> {
  const findings = Object.entries(await runDoctor(lab, args, { env: { QUORATE_JOIN_URL: joinUrl } }));
  return Object.fromEntries(
    findings.filter(([code]) => code !== "disk_slow" && code !== "election_timeout_short"),
  );
}

function readHealthyPage({ service, joinUrl }: Fleet): Promise<string> {
  return eventually("the page says that the cluster is healthy", async () => {
    const page = await service.curl("-H", "Accept: text/html", toPageUrl(joinUrl));
    return page.includes("The cluster is healthy") ? page : undefined;
  });
}

test("doctor needs only the join URL, before the first start and with a running cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 3);
  const blank = ["--", "quorate", "join", "--address=127.77.0.9", `--data-dir=${lab.dir}/blank`];
  expect(Object.keys(await diagnose(lab, cluster, ...blank))).toEqual(["token_incomplete"]);

  const [a] = await cluster.found("a", "b", "c");
  expect(await readHealthyPage(cluster)).not.toMatch(/certificate until|alternative name|own settings/);
  expect(await diagnose(lab, cluster)).toEqual({});
  const running = ["--", "quorate", "join", `--address=${a.address}`, `--data-dir=${a.dataDir}`];
  expect(await diagnose(lab, cluster, ...running)).toEqual({});
  expect(Object.keys(await diagnose(lab, cluster, ...blank))).toEqual(["token_full"]);
  expect(existsSync(`${lab.dir}/blank`)).toBe(false);
  expect(Object.keys(await diagnose(lab, cluster, toPageUrl(cluster.joinUrl)))).toEqual([
    "secret_not_visible",
  ]);
});

test("the page's command adds a member that rejects clients without a certificate", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const [a] = await cluster.found("a");
  const page = await readHealthyPage(cluster);
  expect(new Set(page.match(/_etcd-[\w-]+/g))).toEqual(new Set(["_etcd-server-ssl", "_etcd-client-ssl"]));
  await lab.ok(QUORATE, ["resize", "2", "--join-url", cluster.joinUrl]);

  const [line = "false"] = /QUORATE_JOIN_URL=\S+ (?:bin\/)?quorate join[^<]*/.exec(page) ?? [];
  const command = line.replaceAll("&#39;", "'").replace("SECRET", new URL(cluster.joinUrl).username);
  const address = `${a.address}0`;
  const env = {
    PATH: [dirname(QUORATE), dirname(etcd.etcd), process.env["PATH"]].join(":"),
    QUORATE_ADDRESS: address,
    ETCD_NAME: "b",
    ETCD_DATA_DIR: `${lab.dir}/b`,
  };
  const inClone = `cd "${dirname(dirname(QUORATE))}" && exec env ${command}`;
  await lab.start("b", "sh", ["-c", inClone], { env }).waitForOutput(READY);
  await cluster.awaitReport([a, { name: "b" }]);
  expect(
    await cluster.etcdctl({ dataDir: a.dataDir, clientUrl: `https://${address}:2379` }, "put", "k", "v"),
  ).toContain("OK");
  for (const scheme of ["http", "https"])
    for (const port of [2379, 2380])
      expect((await lab.run("curl", ["-fsk", `${scheme}://${address}:${port}/version`])).code).not.toBe(0);
});

test("doctor finds no fault when the service, the clients and the peers each have their own CA", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const address = "127.77.1.1";
  const issue = async (name: string): Promise<Record<"ca" | "cert" | "key", string>> => {
    const dir = `${lab.dir}/${name}`;
    await lab.ok(QUORATE, ["pki", "init", `--dir=${dir}`]);
    await lab.ok(QUORATE, ["pki", "peer", `--dir=${dir}`, "--name=a", `--hosts=127.0.0.1,${address}`]);
    return { ca: `${dir}/ca.pem`, cert: `${dir}/a-peer.pem`, key: `${dir}/a-peer.key` };
  };
  const [tls, clients, peers] = await Promise.all([issue("service"), issue("clients"), issue("peers")]);
  const service = await Quorate.start(lab, { tls });
  const cluster = await Fleet.open(lab, etcd, 1, { service });
  const sides = Object.entries({ "--": clients, "--peer-": peers });
  const etcdFlags = sides.flatMap(([prefix, { ca, cert, key }]) => [
    `${prefix}trusted-ca-file=${ca}`,
    `${prefix}cert-file=${cert}`,
    `${prefix}key-file=${key}`,
    `${prefix}client-cert-auth`,
  ]);
  const trust = `--discovery-cacert=${tls.ca}`;
  await cluster.found({ name: "a", flags: [trust, `--address=${address}`], etcdFlags });
  expect(await readHealthyPage(cluster)).toMatch(/peer ports use your own CA.*client ports use your own CA/);

  const flags = sides.flatMap(([prefix, { ca, cert, key }]) => [
    `${prefix}cacert=${ca}`,
    `${prefix}cert=${cert}`,
    `${prefix}key=${key}`,
  ]);
  expect(await diagnose(lab, cluster, trust, ...flags)).toEqual({});
  expect((await cluster.operate("doctor", trust)).output).toContain("--peer-cacert");
});
