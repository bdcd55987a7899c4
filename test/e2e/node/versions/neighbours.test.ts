/** quorate and one release of etcd in a cluster. */
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { getLoadFlags } from "#test/rigs/node-faults/v3/flags.ts";
import { runV3Faults } from "#test/rigs/node-faults/v3/run.ts";
import { Cluster, waitForBody } from "#test/support/lab/cluster.ts";
import { etcdctl } from "#test/support/lab/etcd.ts";
import { callGateway, logIn } from "#test/support/lab/gateway.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openReleases, withClusterVersion } from "./releases.ts";
import { sendSnapshot, waitForAgreement } from "./steps.ts";

const PAIR = { key: btoa("key"), value: btoa("value") };

test.for(selectRows(["3.4", "3.7"], ["3.5", "3.6"]))(
  "etcd %s joins quorate, leads, restarts and leaves",
  async (minor, context) => {
    const [lab, quorate, etcd] = openReleases(context, "quorate", minor);
    const cluster = await Cluster.found(
      lab,
      [minor === "3.4" ? withClusterVersion(quorate, minor) : quorate],
      { flags: getLoadFlags },
    );
    await cluster.waitForVersion(minor === "3.4" ? minor : "3.5");
    // This check puts a v2 entry in the log.
    await waitForBody(`${cluster.at(0).clientUrl}/health`, "true");
    await callGateway(cluster.at(0), "kv/put", PAIR);
    await cluster.addAndPromote(etcd);
    await cluster.waitForVersion(minor);
    await cluster.makeLeader(cluster.at(1));
    for (const member of cluster.members) await cluster.restartAs(member, member.kind);
    expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
    await cluster.makeLeader(cluster.at(0));
    expect(await cluster.remove(cluster.at(1))).toBe(0);
    await cluster.waitForVersion(minor);
  },
);

// mixed.test.ts and faults/v3-mixed.test.ts exchange snapshots with etcd 3.4 and 3.5.
test.for(selectRows(["3.7"], ["3.4", "3.5", "3.6"]))(
  "etcd %s is joined by quorate; under load each leads and sends a snapshot; quorate leaves",
  async (minor, context) => {
    const [lab, quorate, etcd] = openReleases(context, "quorate", minor);
    const cluster = await Cluster.found(lab, [etcd, etcd], { flags: getLoadFlags });
    await cluster.waitForVersion(minor);
    await cluster.addAndPromote(quorate);
    await runV3Faults(cluster, { seed: 1, clients: 2 }, async () => {
      await sendSnapshot(cluster, cluster.at(0), cluster.at(2));
      await sendSnapshot(cluster, cluster.at(2), cluster.at(1));
    });
    expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
    await cluster.waitForVersion(minor);
    await cluster.makeLeader(cluster.at(0));
    expect(await cluster.remove(cluster.at(2))).toBe(0);
  },
);

test("nodes exchange SQLite files with each other and with the previous release", async (context) => {
  const [lab, quorate, previous] = openReleases(context, "quorate", "previous");
  const cluster = await Cluster.found(lab, [quorate, quorate, previous], { flags: getLoadFlags });
  await cluster.waitForVersion("3.5");
  for (const from of [0, 1, 2]) {
    const sender = cluster.at(from);
    await callGateway(sender, "kv/put", { key: btoa(sender.name), value: PAIR.value });
    await sendSnapshot(cluster, sender, cluster.at((from + 1) % 3));
    await sender.program.waitForOutput(/sent database snapshot.*"format":"sqlite"/);
  }
  expect(await waitForAgreement(cluster)).toContain(btoa(cluster.at(2).name));
  const hashes = await Promise.all(
    cluster.members.map((member) => callGateway<{ hash: number }>(member, "maintenance/hashkv")),
  );
  expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);
});

test.for(selectRows(["3.7"], ["3.6"]))(
  "etcd %s founds a cluster with quorate by token, and is safe from its v2 API",
  async (minor, context) => {
    const [lab, quorate, etcd] = openReleases(context, "quorate", minor);
    const { origin, pathname } = new URL(await (await Quorate.start(lab)).newToken());
    const bootstrap = ["--discovery-token", pathname.slice(1), "--discovery-endpoints", origin];
    const cluster = await Cluster.found(lab, [quorate, quorate, etcd], { flags: getLoadFlags, bootstrap });
    const { clientUrl } = cluster.at(0);
    await cluster.waitForVersion(minor);
    await waitForBody(`${clientUrl}/v2/keys/?quorum=true`, `runs etcd ${minor}`);
    await waitForBody(`${clientUrl}/health`, "true");
    await cluster.restartAs(cluster.at(2), etcd);
    expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
  },
);

test.for(["3.6", "3.7"] as const)(
  "etcd %s rejects the same transactions as quorate",
  async (minor, context) => {
    const [lab, quorate, etcd] = openReleases(context, "quorate", minor);
    const cluster = await Cluster.found(lab, [etcd, quorate], { flags: getLoadFlags });
    await cluster.waitForVersion(minor);
    const first = cluster.at(0);
    for (const name of ["root", "guest"]) await callGateway(first, "auth/user/add", { name, password: name });
    await callGateway(first, "auth/user/grant", { user: "root", role: "root" });
    await callGateway(first, "auth/enable");
    const nested = { success: [{ request_txn: { success: [{ request_put: PAIR }] } }] };
    const guest = await logIn(first, "guest");
    await expect(callGateway(first, "kv/txn", nested, guest)).rejects.toThrow("permission denied");
    // Members of etcd 3.6 disagree among themselves about this one.
    const unreadable = {
      success: [{ request_put: PAIR }, { request_range: { key: PAIR.key, revision: 99 } }],
    };
    for (const txn of minor === "3.7" ? [unreadable] : [])
      await expect(callGateway(first, "kv/txn", txn)).rejects.toThrow("future revision");
    expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
  },
);

test.for(selectRows(["3.6"], ["3.7"]))(
  "etcd %s exchanges data directories and backups with quorate",
  async (minor, context) => {
    const [lab, quorate, etcd] = openReleases(context, "quorate", minor);
    const cluster = await Cluster.found(lab, [etcd], { flags: getLoadFlags });
    const member = cluster.at(0);
    const { name, clientUrl, peerUrl, dataDir } = member;
    const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [clientUrl], "3", ...args);
    const switchProgram = async (): Promise<void> => {
      await cluster.restartAs(member, member.kind === etcd ? quorate : etcd);
      await cluster.waitForVersion(minor);
      expect(await ctl("get", "key")).toBe("key\nvalue");
    };
    await cluster.waitForVersion(minor);
    await ctl("put", "key", "value");
    await switchProgram();
    await switchProgram();

    const restore = ["snapshot", "restore", "backup.db", "--name", name, "--data-dir", dataDir];
    restore.push("--initial-cluster", `${name}=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl);
    const tools = [[quorate.etcd, "ctl"], [join(dirname(etcd.etcd), "etcdutl")]] as const;
    for (const [tool, ...args] of tools.flatMap((each) => [each, each])) {
      await ctl("snapshot", "save", "backup.db");
      await member.program.stop();
      rmSync(dataDir, { recursive: true });
      await lab.ok(tool, [...args, ...restore]);
      await switchProgram();
    }
  },
);
