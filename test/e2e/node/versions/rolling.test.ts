/** The upgrade and downgrade procedures in docs/cluster/upgrade.md. */
import { expect, test } from "vitest";
import { getLoadFlags } from "#test/rigs/node-faults/v3/flags.ts";
import { runV3Faults } from "#test/rigs/node-faults/v3/run.ts";
import { Cluster, waitForBody } from "#test/support/lab/cluster.ts";
import { etcdctl } from "#test/support/lab/etcd.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { openReleases, withClusterVersion } from "./releases.ts";
import { waitForAgreement } from "./steps.ts";

const LOAD = { seed: 1, clients: 1 };

test("etcd is upgraded from 3.4 to 3.5 in a cluster with quorate", async (context) => {
  const [lab, quorate, from, to] = openReleases(context, "quorate", "3.4", "3.5");
  const cluster = await Cluster.found(lab, [quorate, from, from], { flags: getLoadFlags });
  for (const member of cluster.members.slice(1)) {
    await cluster.waitForVersion("3.4");
    await etcdctl(lab, from, [member.clientUrl], "3", "put", member.name, "value");
    await cluster.restartAs(member, to);
  }
  await cluster.waitForVersion("3.5");
  expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
});

// The other kind leads at 3.5 and 3.7, so each kind leads one upgrade and one downgrade.
test.for(selectRows(["quorate"], ["etcd"]))(
  "etcd goes from 3.5 to 3.7 and back under load, while %s leads at 3.6",

  async (leading, context) => {
    const [lab, quorate, v35, v36, v37] = openReleases(context, "quorate", "3.5", "3.6", "3.7");
    const cluster = await Cluster.found(lab, [quorate, v35, v35], { flags: getLoadFlags });
    const leaderAt36 = cluster.at(leading === "quorate" ? 0 : 1);
    const otherLeader = cluster.at(leading === "quorate" ? 1 : 0);
    const rollTo = async (kind: typeof v35): Promise<void> => {
      for (const member of cluster.members.slice(1)) {
        await cluster.restartAs(member, kind);
        await cluster.makeLeader(kind === v36 ? leaderAt36 : otherLeader);
      }
      await cluster.waitForVersion(kind.version.slice(0, 3));
    };
    await cluster.waitForVersion("3.5");
    await runV3Faults(cluster, LOAD, async () => {
      // The second start of 3.6 takes a snapshot, which hides the v2 entries of 3.5 from 3.7.
      for (const kind of [v36, v36, v37]) await rollTo(kind);
      for (const [asked, kind] of [v36, v35].entries()) {
        const target = kind.version.slice(0, 3);
        await etcdctl(
          lab,
          v37,
          [cluster.at(asked).clientUrl],
          "3",
          "--user=root:root",
          "downgrade",
          "enable",
          target,
        );
        await cluster.waitForVersion(target);
        await rollTo(kind);
        await waitForBody(`${cluster.at(0).peerUrl}/downgrade/enabled`, "false");
      }
    });
    expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
  },
);

test("the previous release of quorate is upgraded at 3.5, raised to 3.7, and restored", async (context) => {
  const [lab, previous, quorate, etcd] = openReleases(context, "previous", "quorate", "3.7");
  const cluster = await Cluster.found(lab, [previous, previous, previous], { flags: getLoadFlags });
  const first = cluster.at(0);
  const ctl = (...args: string[]): Promise<string> =>
    etcdctl(lab, etcd, [first.clientUrl], "3", "--user=root:root", ...args);
  await runV3Faults(cluster, LOAD, async () => {
    for (const member of cluster.members) {
      await cluster.restartAs(member, quorate);
      await cluster.makeLeader(member);
      await cluster.waitForVersion("3.5");
    }
  });
  await cluster.restartAs(first, withClusterVersion(quorate, "3.7"));
  await cluster.waitForVersion("3.7");
  await ctl("downgrade", "enable", "3.6");
  await cluster.waitForVersion("3.6");
  expect(await ctl("downgrade", "cancel")).toContain("cluster version 3.");
  await cluster.waitForVersion("3.7");
  await cluster.restartAs(first, quorate);
  for (const target of ["3.6", "3.5"]) {
    await ctl("downgrade", "enable", target);
    await cluster.waitForVersion(target);
    await waitForBody(`${first.peerUrl}/downgrade/enabled`, "false");
  }
  await cluster.restartAs(first, previous);
  expect(await waitForAgreement(cluster)).toContain(cluster.at(0).clientUrl);
});
