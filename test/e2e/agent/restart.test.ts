/** `quorate restart` and the settings that it applies, with real members and an application that keeps writing. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  previousNode,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { type Finished, type Lab, openLab } from "#test/support/lab/lab.ts";
import { DefaultCluster, type DefaultMachine, type MachineOptions } from "./default-cluster.ts";
import { awaitFindings, awaitHealthy, expectExit } from "./operator.ts";

const EXIT_RESTART = 5;
const RESTART = ["restart", "--yes", "--min-ready=1s"];

/** Does what the packaged unit does: it starts the agent again with the present settings. */
class Unit {
  settings: MachineOptions;
  machine: DefaultMachine;
  starts = 0;
  readonly #cluster: DefaultCluster;

  constructor(cluster: DefaultCluster, name: string, settings: MachineOptions = {}) {
    this.#cluster = cluster;
    this.settings = settings;
    this.machine = this.#start(name);
  }

  #start(name: string): DefaultMachine {
    const env = { QUORATE_EXIT_TO_RESTART: "true", QUORATE_DISCOVERY_FALLBACK: "wait", ...this.settings.env };
    const machine = this.#cluster.start(name, { ...this.settings, env });
    this.starts++;
    void this.#supervise(machine);
    return machine;
  }

  async #supervise({ name, program }: DefaultMachine): Promise<void> {
    if ((await program.exited).code === EXIT_RESTART) this.machine = this.#start(name);
  }
}

/** Runs `quorate restart`, which may take longer than `operate` waits for a command. */
async function restart(cluster: DefaultCluster, ...flags: string[]): Promise<Finished> {
  const command = cluster.startCommand(...RESTART, ...flags);
  return { ...(await command.exited), output: command.output };
}

function setAll(units: readonly Unit[], env: Readonly<Record<string, string>>): void {
  for (const unit of units) unit.settings = { env };
}

/** Issues an application's certificate, and returns its serial number. */
async function issue(lab: Lab, cluster: DefaultCluster, dir: string, ...flags: string[]): Promise<string> {
  const issued = await cluster.operate("credentials", `--dir=${join(lab.dir, dir)}`, ...flags);
  return expectExit(issued, 0, /its serial number is (\w+)/)[1] ?? "";
}

function toTlsFlags(lab: Lab, dir: string): string[] {
  const files = { cacert: "ca.pem", cert: "cert.pem", key: "key.pem" };
  return Object.entries(files).flatMap(([flag, file]) => [`--${flag}`, join(lab.dir, dir, file)]);
}

test.for([
  ["etcd 3.5", etcd35],
  ["quorate node", quorateNode],
] as const)(
  "a larger quota cures NOSPACE, and a broken one stops after one machine: %s",
  { timeout: 600_000 },
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await DefaultCluster.open(lab, kind, 3);
    const small = { env: { ETCD_QUOTA_BACKEND_BYTES: "1000000" } };
    const members = ["a", "b", "c"].map((name) => new Unit(cluster, name, small));
    await awaitHealthy(cluster);
    // A spare exits if the database does not fit its quota.
    const spare = new Unit(cluster, "spare", { env: { ETCD_QUOTA_BACKEND_BYTES: "50000000" } });
    await spare.machine.program.waitForOutput(/the cluster is full/);
    const units = [...members, spare];
    const put = (key: string, value: string) => cluster.operate("ctl", "put", key, value);
    for (let n = 0; (await put(`large/${n}`, "x".repeat(100_000))).code === 0; n++)
      expect(n).toBeLessThan(100);
    await awaitFindings(cluster, ["alarm_nospace"]);

    // The spare is forgotten, as the template for new machines often is.
    setAll(members, { ETCD_QUOTA_BACKEND_BYTES: "100000000" });
    const results = await Promise.all(members.map(() => restart(cluster)));
    for (const result of results) expectExit(result, 0, /Done: restarted a, b, c and spare/);
    expect(units.map(({ starts }) => starts)).toEqual([2, 2, 2, 2]);
    const { findings } = await awaitFindings(cluster, ["settings_differ"]);
    expect(findings.map(({ problem }) => problem)).toContain(
      "the machines differ in --quota-backend-bytes: a, b, c have 100000000; spare has 50000000",
    );
    await awaitHealthy(cluster);

    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "8G" });
    expectExit(await restart(cluster), 1, /[abc] has failed: .*"8G"/);
    expect(units.filter(({ starts }) => starts > 2)).toHaveLength(1);
    expectExit(await put("greeting", "hello"), 0, /OK/);

    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "200000000" });
    expectExit(await restart(cluster), 0, /RESTARTS\n[abc] +down /);

    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "8192" });
    const [, full] = expectExit(await restart(cluster), 1, /database of ([abc]) now uses \d+% of its quota/);
    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "200000000" });
    expectExit(await restart(cluster, `--name=${full}`), 0, /Done/);
    expect((await awaitHealthy(cluster)).findings).toEqual([]);
  },
);

test.for([
  ["etcd 3.4", etcd34, true],
  ["etcd 3.5", etcd35, true],
  ["etcd 3.6", etcd36, false],
  ["etcd 3.7", etcd37, false],
  ["quorate node", quorateNode, false],
] as const)(
  "a revoked certificate gets nowhere, not even through a proxy: %s",
  async ([, found, isUnconfined], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await DefaultCluster.open(lab, kind, 1);
    const unit = new Unit(cluster, "a");
    await awaitHealthy(cluster);
    const serial = await issue(lab, cluster, "app", "--name=app");
    cpSync(join(lab.dir, "app"), join(lab.dir, "leaked"), { recursive: true });
    // The thief's copy is older than the certificate that the operator revokes.
    expect(await issue(lab, cluster, "app", "--name=app")).toBe(serial);
    await issue(lab, cluster, "app", "--name=app", "--rekey");
    const findAdmitted = async ({ clientUrl }: DefaultMachine, dir: string): Promise<boolean[]> => {
      const tls = toTlsFlags(lab, dir);
      const attempts = [
        lab.run(kind.etcdctl, [`--endpoints=${clientUrl}`, ...tls, "get", "greeting"]),
        lab.run("curl", ["-fsS", ...tls, `${clientUrl}/version`]),
      ];
      return (await Promise.all(attempts)).map(({ code }) => code === 0);
    };
    expect(await findAdmitted(unit.machine, "leaked")).toEqual([true, true]);

    setAll([unit], { QUORATE_REVOKED: serial });
    expectExit(await restart(cluster), 1, /1 voter .*--force/);
    expectExit(await restart(cluster, "--force"), 0, new RegExp(`--revoked is now ${serial}`));
    const proxy = cluster.start("proxy", { flags: ["--discovery-fallback=proxy", `--revoked=${serial}`] });
    for (const machine of [unit.machine, proxy]) {
      await expect.poll(() => findAdmitted(machine, "app")).toEqual([true, true]);
      expect(await findAdmitted(machine, "leaked")).toEqual([false, false]);
    }

    expect((await awaitHealthy(cluster)).findings).toEqual([]);
    for (const command of ["user add root --no-password", "user grant-role root root", "auth enable"])
      await cluster.etcdctl(unit.machine, ...command.split(" "));
    if (isUnconfined) await awaitFindings(cluster, ["users_unconfined"]);
  },
);

test("a restart stops at a member whose etcd would ignore the revoked certificates", async (context) => {
  const [lab, kind] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, kind, 1);
  const unit = new Unit(cluster, "a");
  await awaitHealthy(cluster);
  const etcdFlags = [`--listen-client-http-urls=https://${unit.machine.address}:2381`];
  unit.settings = { etcdFlags, env: { QUORATE_REVOKED: "1234" } };
  expectExit(await restart(cluster, "--force"), 1, /a runs, but --revoked has no effect, .*3\.5\.32/);
  expect((await awaitFindings(cluster, ["revoked_ignored"])).state).toBe("degraded");
});

test("agents of the previous release heal together with new ones, and a restart upgrades them", async (context) => {
  const [lab, [kind, { etcd: quorate }]] = openLab(context, requireBoth(etcd35, previousNode));
  const cluster = await DefaultCluster.open(lab, kind, 3);
  const current = { flags: ["--replace-after=5s"] };
  const previous = { ...current, quorate };
  const [a, b, c] = [
    new Unit(cluster, "a", previous),
    new Unit(cluster, "b", previous),
    new Unit(cluster, "c", current),
  ];
  await awaitFindings(cluster, ["versions_differ"]);
  const replace = async (dead: Unit, name: string, settings: MachineOptions): Promise<Unit> => {
    await awaitHealthy(cluster);
    await dead.machine.program.stop("SIGKILL");
    const successor = new Unit(cluster, name, settings);
    await successor.machine.program.waitForOutput(/promoted the learner/);
    await awaitHealthy(cluster);
    return successor;
  };
  const d = await replace(a, "d", current);
  const e = await replace(c, "e", previous);

  const units = [b, d, e];
  for (const unit of units) unit.settings = current;
  expectExit(await restart(cluster), 0, /b is back; quorate is now /);
  expect(units.map(({ starts }) => starts)).toEqual([2, 2, 2]);
  expect((await awaitHealthy(cluster)).findings).toEqual([]);
});
