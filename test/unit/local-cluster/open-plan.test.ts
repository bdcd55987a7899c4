import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { getSocketPath } from "#agent/api/port-record.ts";
import { ClusterFolder } from "#local-cluster/folder.ts";
import { openPlan, type PlanOptions } from "#local-cluster/open-plan.ts";
import type { Plan } from "#local-cluster/plan.ts";
import { PortClaims } from "#local-cluster/ports.ts";
import { getFreePorts } from "#test/support/ports.ts";

const OPTIONS: PlanOptions = { size: 2, extra: 0, dns: false, etcd: "", port: 2379 };
/** Two members use two ports each, ten ports apart. */
const PLAN_PORTS = 12;

function newFolder(): ClusterFolder {
  const path = mkdtempSync(join(tmpdir(), "quorate-plan-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return new ClusterFolder(path);
}

/** Opens and stores a plan, and releases its ports as a stopped cluster would. */
async function storePlan(folder: ClusterFolder, options: PlanOptions, given: Set<string>): Promise<Plan> {
  const ports = new PortClaims();
  const plan = await openPlan(folder, ports, options, given).finally(() => ports.release());
  folder.write(plan);
  return plan;
}

async function occupy(port: number): Promise<void> {
  const server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
}

test("up skips a port that is in use, and fails if --port named it", async () => {
  const port = await getFreePorts(PLAN_PORTS);
  await occupy(port + 1);
  const { members } = await storePlan(newFolder(), { ...OPTIONS, size: 1, port }, new Set());
  expect(members[0]?.clientPort).toBeGreaterThan(port);
  await expect(storePlan(newFolder(), { ...OPTIONS, port }, new Set(["port"]))).rejects.toThrow(
    `port ${port + 1}, needed for --port, is in use; find the process with \`ss -ltunp 'sport = :${port + 1}'\` and stop it`,
  );
  await expect(storePlan(newFolder(), { ...OPTIONS, port: 65_529 }, new Set(["port"]))).rejects.toThrow(
    "--port needs port 65539, but the highest port is 65535",
  );
});

test("up resumes the cluster of its directory, and rejects a different size or a port in use", async () => {
  const folder = newFolder();
  const plan = await storePlan(folder, { ...OPTIONS, port: await getFreePorts(PLAN_PORTS) }, new Set());
  expect(await storePlan(folder, { ...OPTIONS, size: 3 }, new Set())).toEqual(plan);
  await expect(storePlan(folder, { ...OPTIONS, size: 3 }, new Set(["size"]))).rejects.toThrow(
    `the cluster in ${folder.path} was created with size=2; to use size=3, choose another dataDir, or delete that directory`,
  );
  const [first] = plan.members;
  await occupy(first?.peerPort ?? 0);
  await expect(storePlan(folder, OPTIONS, new Set())).rejects.toThrow(
    `port ${first?.peerPort}, needed for infra1, is in use`,
  );
});

test("up rejects a directory with files that it did not create", async () => {
  const folder = newFolder();
  writeFileSync(join(folder.path, "thesis.txt"), "");
  await expect(storePlan(folder, OPTIONS, new Set())).rejects.toThrow(
    "contains files that `quorate up` did not create",
  );
});

test("up accepts a directory whose first plan was only half written", async () => {
  const folder = newFolder();
  writeFileSync(join(folder.path, "up.json.new"), "{");
  expect(
    (await storePlan(folder, { ...OPTIONS, port: await getFreePorts(PLAN_PORTS) }, new Set())).size,
  ).toBe(2);
});

test.for([0, 2379])("twenty plans made at once with --port %i share no port", async (port) => {
  const claims = Array.from({ length: 20 }, () => new PortClaims());
  onTestFinished(() => {
    for (const each of claims) each.release();
  });
  const plans = await Promise.all(
    claims.map((each) => openPlan(newFolder(), each, { ...OPTIONS, port }, new Set())),
  );
  const ports = plans.flatMap(({ members, servicePort, dnsPort }) => [
    ...members.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]),
    servicePort,
    dnsPort,
  ]);
  expect(new Set(ports).size).toBe(20 * 6);
});

test("a claimed port stays reserved while nothing listens on it, until it is released", async () => {
  const first = new PortClaims();
  const second = new PortClaims();
  onTestFinished(() => second.release());
  const port = await first.take("member", await getFreePorts(2), "infra1");
  await expect(second.take("member", port, "infra1")).rejects.toMatchObject({ code: "port_taken" });
  first.release();
  expect(await second.take("member", port, "infra1")).toBe(port);
});

test.for(['{"name":"app"}', "null"])("up rejects a directory whose up.json is %s", async (text) => {
  const folder = newFolder();
  writeFileSync(join(folder.path, "up.json"), text);
  await expect(storePlan(folder, OPTIONS, new Set())).rejects.toThrow("did not create (up.json)");
});

test("up ignores links that are named like its temporary directories", () => {
  const { path } = newFolder();
  vi.stubEnv("TMPDIR", path);
  onTestFinished(() => void vi.unstubAllEnvs());
  const loop = ClusterFolder.temporary().path;
  symlinkSync(loop, loop);
  symlinkSync(path, ClusterFolder.temporary().path);
  expect(ClusterFolder.listTemporary()).toEqual([]);
});

test("a signed cluster keeps its agents' ports, and only a caller that can run it resumes it", async () => {
  const folder = newFolder();
  const options = { ...OPTIONS, size: 1, port: await getFreePorts(PLAN_PORTS) };
  const plan = await storePlan(folder, { ...options, signed: true }, new Set(["signed"]));
  expect(plan).toMatchObject({ bootstrap: "signed", members: [{ agentPort: options.port + 5 }] });
  await expect(storePlan(folder, options, new Set())).rejects.toThrow("was created by `quorate up --signed`");
  expect(await storePlan(folder, { ...options, signed: false }, new Set())).toEqual(plan);
  await occupy(options.port + 5);
  await expect(storePlan(folder, { ...options, signed: true }, new Set())).rejects.toThrow(
    "needed for infra1, is in use",
  );
});

test("up --signed rejects the directory of a cluster that is not signed", async () => {
  const folder = newFolder();
  await storePlan(folder, { ...OPTIONS, port: 0 }, new Set());
  await expect(storePlan(folder, { ...OPTIONS, signed: true }, new Set(["signed"]))).rejects.toThrow(
    "created with signed=false",
  );
});

test("an agent's socket in a temporary directory fits the path limit of macOS", () => {
  vi.stubEnv("TMPDIR", "/var/folders/zz/zyxvpxvq6csfxvn_n0000000000000/T/");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(getSocketPath(ClusterFolder.temporary().getDataDir("infra9")).length).toBeLessThanOrEqual(103);
});
