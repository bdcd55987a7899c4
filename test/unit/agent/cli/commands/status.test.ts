import { expect, it, vi } from "vitest";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { KEY, OTHER_KEY, toPeerFlags } from "#test/unit/agent/api/test-port.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { openAgent } from "../support/open-agent.ts";

/** Nothing listens here. */
const SERVICE = "http://127.0.0.1:1";

function runStatus(args: readonly string[], key = KEY) {
  return runHere(["status", "--join-url", formatJoinUrl(SERVICE, key), ...args]);
}

it("prints a healthy cluster's table and its page, without the secret and without asking the service", async () => {
  const { address } = await openAgent();
  const { code, stdout } = await runStatus(["--machine", address]);
  expect(stdout.replaceAll(/ {2,}/g, "|").split("\n")).toEqual([
    "NAME|ADDRESS|ROLE|HEALTH|VERSION|DB SIZE|LAG",
    `infra1|${address}|leader|healthy|3.5.21|20 kB|0`,
    "",
    "Cluster c1 is healthy.",
    "Continuous backup: complete up to 0 seconds ago",
    "Next upgrade: Every member needs etcd 3.5.26 or later before 3.6.",
    `Page: ${SERVICE}/${KEY.token}`,
    "",
  ]);
  expect(code).toBe(0);
});

it("translates its advice in a pod, and says nothing of pods if there is no advice", async () => {
  const healthy = await openAgent();
  const degraded = await openAgent({ faults: [{ kind: "report", problem: "no route" }] });
  const print = async (host: string | undefined, { address }: typeof healthy) => {
    vi.stubEnv("KUBERNETES_SERVICE_HOST", host);
    return (await runStatus(["--machine", address])).stdout;
  };
  expect(await print("10.96.0.1", degraded)).toContain("helm upgrade");
  expect(await print("10.96.0.1", healthy)).not.toContain("helm upgrade");
  expect(await print(undefined, degraded)).not.toContain("helm upgrade");
});

it("says so if the lag of continuous backup is unknown", async () => {
  const { address } = await openAgent({ pieces: { intervalMs: 10_000 } });
  const { stdout } = await runStatus(["--machine", address]);
  expect(stdout).toContain("Continuous backup: no agent knows yet how far it reaches");
});

it("exits with 1 for a degraded cluster, and escapes what its machines say", async () => {
  const reason = "a\u001b[2J\u009b\nb";
  const { address } = await openAgent({
    activity: { type: "running", reason },
    faults: [{ kind: "report", problem: reason }],
  });
  const table = await runStatus(["--machine", address]);
  const json = await runStatus(["--machine", address, "--json"]);
  expect([table.code, json.code]).toEqual([1, 1]);
  expect(table.stdout + json.stdout).not.toMatch(/(?!\n)\p{Cc}|^b/mu);
  expect(JSON.parse(json.stdout)).toMatchObject({
    state: "degraded",
    machines: [{ waitingFor: reason }],
    findings: [{ code: "cannot_report" }],
  });
});

it.for<[number, string, Partial<MachineStatus>]>([
  [3, "The cluster is forming.", { data: undefined, member: undefined }],
  [4, "Cluster c1 is down.", { member: { role: "leader", serves: false } }],
  [
    0,
    "Last backup: 1970-01-01T00:00:05Z",
    { backup: { lastAt: 5000, dueAt: 9e12, intervalMs: 1 }, takesBackups: true },
  ],
  [0, "it waits (1m5s left)", { activity: { type: "waiting", reason: "it waits", leftMs: 65_000 } }],
])("exits with %i when it prints %j", async ([code, line, more]) => {
  const { address } = await openAgent(more);
  expect(await runStatus(["--machine", address])).toMatchObject({
    code,
    stdout: expect.stringContaining(line),
  });
});

it("does not call a cluster degraded if no machine answers", async () => {
  expect(await runStatus(["--machine", "127.0.0.1:1"])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("The cluster is unreachable."),
  });
});

it("finds the local agent while the service is down, unless it has another join URL", async () => {
  const { dataDir } = await openAgent();
  vi.stubEnv("ETCD_DATA_DIR", dataDir);
  expect(await runStatus([])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("warning: cannot read the token"),
  });
  expect((await runStatus([], OTHER_KEY)).stdout).toContain("no machine of this cluster is known");
  expect((await runStatus(["--data-dir", dataDir], OTHER_KEY)).stderr).toContain("another join URL");
  expect((await runStatus(["--data-dir", createTemporaryFolder()])).stderr).toContain("no agent runs");
});

it("asks each --machine, at port 2384 by default", async () => {
  const { stdout } = await runStatus(["--machine", "127.0.0.1,::1", "--machine", "127.0.0.1:1"], OTHER_KEY);
  for (const address of ["127.0.0.1:2384", "[::1]:2384", "127.0.0.1:1"])
    expect(stdout).toContain(`${address}: `);
});

it.for(["--machine=https://a:1", "--machine=a:0", "--peer-cert=a.pem", "--peer-cacert=ca.pem"])(
  "rejects `status %s` as bad usage",
  async (flag) => {
    expect((await runStatus([flag])).code).toBe(2);
  },
);

it("takes a peer certificate from its flags, from the local agent or from etcd's variables", async () => {
  const { caFile, issue } = makeAuthority();
  const peer = issue("peer");
  const { address, dataDir, api } = await openAgent({}, toPeerFlags(caFile, peer));
  const runOnMachine = (...args: string[]) => runStatus(["--machine", address, ...args]);
  expect(await runOnMachine()).toMatchObject({ code: 1, stdout: expect.stringContaining("--peer-cacert") });
  await runOnMachine("--data-dir", dataDir);
  expect(api.status, "at the socket and at the port").toHaveBeenCalledTimes(2);
  expect(
    (await runOnMachine("--peer-cacert", caFile, "--peer-cert", peer.certFile, "--peer-key", peer.keyFile))
      .code,
  ).toBe(0);
  vi.stubEnv("ETCD_PEER_TRUSTED_CA_FILE", caFile);
  vi.stubEnv("ETCD_PEER_CERT_FILE", peer.certFile);
  vi.stubEnv("ETCD_PEER_KEY_FILE", peer.keyFile);
  expect((await runOnMachine()).code).toBe(0);
});
