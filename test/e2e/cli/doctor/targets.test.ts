/** Doctor examines what the user means, and finds no fault with a machine that does what it was set up to do. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { type Host, toTlsFlags } from "#test/support/lab/fleet/host.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import { containing, runDoctor } from "./examine.ts";

const UNIT = join(import.meta.dirname, "../../../../deploy/systemd/quorate-discovery.service");

/** Returns doctor's report on a machine, without the findings that measure this computer's speed. */
async function examineMachine(
  cluster: Fleet,
  machine: Pick<Host, "name" | "address" | "dataDir">,
  ...flags: string[]
): Promise<string> {
  const own = [`--name=${machine.name}`, `--address=${machine.address}`, `--data-dir=${machine.dataDir}`];
  const { output } = await cluster.operate(
    "doctor",
    "--timeout=60s",
    "--",
    "quorate",
    "join",
    ...own,
    ...flags,
  );
  return output.replaceAll(/^.*ERROR.*--election-timeout.*$/gm, "");
}

test("doctor checks the cluster in ETCDCTL_ENDPOINTS, and a spare is no error", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const [a] = await cluster.found("a");
  const [, cacert = "", , cert = "", , key = ""] = toTlsFlags(a, "root");
  const env = {
    ETCDCTL_ENDPOINTS: `${a.address}:2379`,
    ETCDCTL_CACERT: cacert,
    ETCDCTL_CERT: cert,
    ETCDCTL_KEY: key,
    QUORATE_JOIN_URL: await cluster.service.newSignedToken(3),
  };
  // The tests' own variables would look like a member's settings.
  const doctor = ["-u", "ETCD_36", "-u", "ETCD_37", QUORATE, "doctor", "--timeout=60s"];
  expect(await lab.ok("env", doctor, { env })).toMatch(
    /^health: the only member answers, leader: a.*\nno problems/,
  );

  const wait = "--discovery-fallback=wait";
  const spare = await cluster.boot({ name: "b", flags: [wait] });
  await spare.program.waitForOutput(/the cluster is full/);
  const report = await examineMachine(cluster, spare, wait);
  expect(report).toContain("join: the cluster is full, so b waits as a spare");
  expect(report).toContain("(no member data yet)");
  expect(report).not.toContain("ERROR");
  expect(await examineMachine(cluster, spare, "--discovery-fallback=proxy")).toContain(
    "so b runs as a proxy",
  );
  expect(await examineMachine(cluster, spare)).toMatch(/ERROR: .*the cluster is full/);
  expect(
    await examineMachine(cluster, { name: "a", address: spare.address, dataDir: spare.dataDir }, wait),
  ).toMatch(/ERROR: .*this machine's name/);
});

test("doctor says that a waiting founder runs and has no data", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 3);
  const founder = await cluster.boot("a");
  await founder.program.waitForOutput(/waiting/);
  // A node with the same port on another address must not be mistaken for the founder's member.
  const neighbour = founder.address.replace(/\d+$/, "200");
  const urls = [
    `--listen-peer-urls=http://${neighbour}:2380`,
    `--listen-client-urls=http://${neighbour}:2379`,
  ];
  const args = [
    "node",
    `--data-dir=${join(lab.dir, "neighbour")}`,
    `--advertise-client-urls=http://${neighbour}:2379`,
  ];
  await lab.start("neighbour", QUORATE, [...args, ...urls]).waitForOutput(/ready to serve/);
  const report = await examineMachine(cluster, founder);
  expect(report).toContain(`disk: ${founder.dataDir} (no member data yet)`);
  expect(report).toContain(`listen: \`quorate join\` is running as process ${founder.program.pid},`);
  expect(report.match(/ERROR.*/g)).toEqual(["ERROR: the cluster is waiting for 2 founders"]);
});

test("doctor checks the service that quorate-discovery.service starts", async (context) => {
  const [lab] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const unit = join(lab.dir, "quorate-discovery.service");
  const settings = join(lab.dir, "discovery.env");
  writeFileSync(unit, readFileSync(UNIT, "utf8").replace("/etc/quorate/discovery.env", settings));
  const examineWith = (line: string): ReturnType<typeof runDoctor> => {
    writeFileSync(settings, `${line}\n`);
    return runDoctor(lab, [unit]);
  };
  expect(await examineWith(`QUORATE_LISTEN_HTTP=${service.url}`)).toEqual({});
  expect(await examineWith(`QUORATE_LISTEN_HTTP=http://127.0.0.1:${await getFreePort()}`)).toEqual({
    service_unreachable: containing("connection refused"),
  });
  expect(await examineWith("QUORATE_PUBLIC=bücher.example.com")).toEqual({
    flags_refused: containing("xn--bcher-kva.example.com"),
  });
});
