/** `quorate restart` and the settings that it applies, with real members. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, previousNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host, Settings } from "#test/support/lab/fleet/host.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { type Finished, type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const EXIT_RESTART = 5;
const RESTART = ["restart", "--yes", "--min-ready=1s"];

/** Does what the packaged unit does: it starts the agent again with the present settings. */
class Unit {
  settings: Settings;
  readonly machine: Host;
  starts = 0;

  private constructor(machine: Host, settings: Settings) {
    this.machine = machine;
    this.settings = settings;
    void this.#run();
  }

  static async start(cluster: Fleet, name: string, settings: Settings = {}): Promise<Unit> {
    const env = { QUORATE_EXIT_TO_RESTART: "true", QUORATE_DISCOVERY_FALLBACK: "wait" };
    return new Unit(await cluster.provision({ name, env }), settings);
  }

  async #run(): Promise<void> {
    do this.starts++;
    while ((await this.machine.start(this.settings).exited).code === EXIT_RESTART);
  }
}

/** Runs `quorate restart`, which may take longer than `operate` waits for a command. */
async function restart(cluster: Fleet, ...flags: string[]): Promise<Finished> {
  const command = cluster.startCommand(...RESTART, ...flags);
  return { ...(await command.exited), output: command.output };
}

function setAll(units: readonly Unit[], env: Readonly<Record<string, string>>): void {
  for (const unit of units) unit.settings = { env };
}

/** Issues an application's certificate, and returns its serial number. */
async function issue(lab: Lab, cluster: Fleet, dir: string, ...flags: string[]): Promise<string> {
  const issued = await cluster.operate("credentials", `--dir=${join(lab.dir, dir)}`, ...flags);
  return expectExit(issued, 0, /its serial number is (\w+)/)[1] ?? "";
}

function toTlsFlags(lab: Lab, dir: string): string[] {
  const files = { cacert: "ca.pem", cert: "cert.pem", key: "key.pem" };
  return Object.entries(files).flatMap(([flag, file]) => [`--${flag}`, join(lab.dir, dir, file)]);
}

test.for(selectPrograms("etcd 3.6", "etcd 3.5", "quorate node"))(
  "a larger quota cures NOSPACE, and a broken one stops after one machine: %s",
  { timeout: 600_000 },
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await Fleet.open(lab, kind, 3);
    const start = (name: string): Promise<Unit> =>
      Unit.start(cluster, name, { env: { ETCD_QUOTA_BACKEND_BYTES: "1000000" } });
    const units = await Promise.all([start("a"), start("b"), start("c")]);
    const machines = units.map(({ machine }) => machine);
    await cluster.awaitReport(machines);
    const fill = async (): Promise<void> => {
      for (let n = 0; n < 100; n++) await cluster.etcdctl(machines, "put", `large/${n}`, "x".repeat(100_000));
    };
    await expect(fill()).rejects.toThrow("database space exceeded");
    await awaitFindings(cluster, ["alarm_nospace"]);

    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "100000000" });
    setAll(units.slice(2), { ETCD_QUOTA_BACKEND_BYTES: "50000000" });
    const results = await Promise.all([restart(cluster), restart(cluster)]);
    for (const result of results) expectExit(result, 0, /Done: restarted a, b and c/);
    expect(units.map(({ starts }) => starts)).toEqual([2, 2, 2]);
    const { findings } = await awaitHealthy(cluster);
    expect(findings.map(({ problem }) => problem)).toEqual([
      "the machines differ in --quota-backend-bytes: a, b have 100000000; c has 50000000",
    ]);

    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "8G" });
    const [, failed] = expectExit(await restart(cluster), 1, /([abc]) has failed: .*"8G"/);
    expect(units.filter(({ starts }) => starts > 2)).toHaveLength(1);
    expectExit(await cluster.operate("ctl put greeting hello"), 0, /OK/);

    setAll(units, { ETCD_QUOTA_BACKEND_BYTES: "100000000" });
    expectExit(await restart(cluster, `--name=${failed}`), 0, /RESTARTS\n[abc] +down .*Done/s);
    await awaitHealthy(cluster);

    // A leader also hands over if its agent is simply stopped.
    const { program } = await cluster.findLeader(machines);
    const mark = program.mark();
    expect(await program.stop()).toMatchObject({ code: 0 });
    expect(program.output.slice(mark)).toContain("leadership transfer finished");
  },
);

test.for(selectPrograms("etcd 3.4", "etcd 3.5", "etcd 3.6", "etcd 3.7", "quorate node"))(
  "a revoked certificate gets nowhere, not even through a proxy: %s",
  async ([name, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await Fleet.open(lab, kind, 1);
    const unit = await Unit.start(cluster, "a");
    await cluster.awaitReport([unit.machine]);
    const serial = await issue(lab, cluster, "app", "--name=app");
    cpSync(join(lab.dir, "app"), join(lab.dir, "leaked"), { recursive: true });
    // The thief's copy is older than the certificate that the operator revokes.
    expect(await issue(lab, cluster, "app", "--name=app")).toBe(serial);
    await issue(lab, cluster, "app", "--name=app", "--rekey");
    const findAdmitted = async ({ clientUrl }: Host, dir: string): Promise<boolean[]> => {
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
    const proxy = await cluster.boot({
      name: "proxy",
      flags: ["--discovery-fallback=proxy", `--revoked=${serial}`],
    });
    for (const machine of [unit.machine, proxy]) {
      await expect.poll(() => findAdmitted(machine, "app")).toEqual([true, true]);
      expect(await findAdmitted(machine, "leaked")).toEqual([false, false]);
    }

    expect((await awaitHealthy(cluster)).findings).toEqual([]);
    await cluster.enableAuth(unit.machine);
    if (name === "etcd 3.4" || name === "etcd 3.5") await awaitFindings(cluster, ["users_unconfined"]);
  },
);

test("a restart stops at a member whose etcd would ignore the revoked certificates", async (context) => {
  const [lab, kind] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, kind, 1);
  const unit = await Unit.start(cluster, "a");
  await cluster.awaitReport([unit.machine]);
  const etcdFlags = [`--listen-client-http-urls=https://${unit.machine.address}:2381`];
  unit.settings = { etcdFlags, env: { QUORATE_REVOKED: "1234" } };
  expectExit(await restart(cluster, "--force"), 1, /a runs, but --revoked has no effect, .*3\.5\.32/);
  expect((await awaitFindings(cluster, ["revoked_ignored"])).state).toBe("degraded");
});

test("agents of the previous release heal together with new ones, and a restart upgrades them", async (context) => {
  const [lab, [kind, { etcd: quorate }]] = openLab(context, requireBoth(etcd35, previousNode));
  const cluster = await Fleet.open(lab, kind, 3);
  const current = { flags: ["--replace-after=5s"] };
  const previous = { ...current, quorate };
  const [a, b, c] = [
    await Unit.start(cluster, "a", previous),
    await Unit.start(cluster, "b", previous),
    await Unit.start(cluster, "c", current),
  ];
  await cluster.awaitReport([a, b, c].map(({ machine }) => machine));
  await awaitFindings(cluster, ["versions_differ"]);
  const replace = async (dead: Unit, name: string, settings: Settings): Promise<Unit> => {
    await awaitHealthy(cluster);
    await dead.machine.program.stop("SIGKILL");
    const successor = await Unit.start(cluster, name, settings);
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
