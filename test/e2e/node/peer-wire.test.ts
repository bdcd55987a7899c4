/** Our peer transport and Raft core, without a node around them, as the third member of a cluster of real etcds. */
import { rmSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { MessageType } from "#raft/message.ts";
import { type EtcdBinaries } from "#test/support/lab/binaries.ts";
import {
  etcdctl,
  type Member,
  READY,
  startAgain,
  startMember,
  waitUntilHealthy,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { getFreePort } from "#test/support/ports.ts";
import { RaftMember } from "#test/unit/node/peer/support/raft-member.ts";

interface Mixed {
  readonly founders: readonly { readonly name: string; readonly peerUrl: string }[];
  readonly port: number;
  readonly flags: readonly string[];
  readonly etcds: readonly [Member, Member];
}

/** Starts two etcds that expect a third founder named `ours`. */
async function startTwo(lab: Lab, etcd: EtcdBinaries, more: readonly string[] = []): Promise<Mixed> {
  const ports = [await getFreePort(), await getFreePort(), await getFreePort()] as const;
  const names = ["a", "b", "ours"];
  const founders = ports.map((port, at) => ({
    name: names[at] ?? "",
    peerUrl: `http://127.0.0.1:${port}`,
  }));
  const cluster = founders.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  const flags = ["--initial-cluster", cluster, ...more];
  const a = await startMember(lab, etcd, { name: "a", peerPort: ports[0], flags });
  const b = await startMember(lab, etcd, { name: "b", peerPort: ports[1], flags });
  return { founders, port: ports[2], flags, etcds: [a, b] };
}

async function startOurs(
  lab: Lab,
  { founders, port }: Mixed,
  hasFoundingEntries = true,
): Promise<RaftMember> {
  const options = { name: "ours", port, founders, hasFoundingEntries, isPassive: true };
  const member = await RaftMember.start(options);
  lab.onClose(() => member.close());
  return member;
}

/** Runs a v2 etcdctl command against this member only. */
function runEtcdctl(
  lab: Lab,
  etcd: EtcdBinaries,
  member: Member,
  ...args: readonly string[]
): Promise<string> {
  return etcdctl(lab, etcd, [member.clientUrl], "2", "--no-sync", ...args);
}

/** Our member never campaigns, so the leader must transfer its leadership. */
async function takeLeadership(ours: RaftMember): Promise<void> {
  ours.node.transferLeader(ours.id);
  ours.processReady();
  await ours.waitUntil("our leadership", () => ours.isLeader);
}

describe.concurrent.each(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "our Raft core and transport in a cluster of %s",
  (_name, found) => {
    test("open streams, acknowledge entries, vote and lead", async (context) => {
      const [lab, etcd] = openLab(context, found);
      const mixed = await startTwo(lab, etcd);
      const [a, b] = mixed.etcds;
      const ours = await startOurs(lab, mixed);
      await Promise.all([a.program.waitForOutput(READY), b.program.waitForOutput(READY)]);
      await ours.waitUntil("connections to both", () =>
        ours.members.every(({ id }) => id === ours.id || ours.transport.activeSince(id) !== undefined),
      );

      await runEtcdctl(lab, etcd, a, "set", "/first", "through the streams");
      await ours.waitUntil("the first entry", () => ours.hasApplied("through the streams"));

      // Without b, each entry needs our acknowledgement; without a leader, our vote.
      await b.program.stop("SIGKILL");
      await waitUntilHealthy([a]);
      await runEtcdctl(lab, etcd, a, "set", "/second", "by our acknowledgement");
      await ours.waitUntil("the second entry", () => ours.hasApplied("by our acknowledgement"));
      await a.program.stop("SIGKILL");
      ours.received.clear();
      const again = await startAgain(lab, etcd, a, { flags: mixed.flags });
      await again.program.waitForOutput(READY);
      await runEtcdctl(lab, etcd, again, "set", "/third", "by our vote");
      expect(ours.received).toContain(MessageType.vote);

      await takeLeadership(ours);
      await waitUntilHealthy([again]);
      await runEtcdctl(lab, etcd, again, "set", "/fourth", "led by us");
      await ours.waitUntil("the fourth entry", () => ours.hasApplied("led by us"));
      expect(ours.received).toContain(MessageType.timeoutNow);
      expect(ours.received).toContain(MessageType.prop);
      expect(await runEtcdctl(lab, etcd, again, "get", "--quorum", "/fourth")).toBe("led by us");

      // The other etcd catches up from our log.
      const back = await startAgain(lab, etcd, b, { flags: mixed.flags });
      await back.program.waitForOutput(READY);
      expect(await runEtcdctl(lab, etcd, back, "get", "--quorum", "/fourth")).toBe("led by us");

      const remote = await getMembers(back.peerUrl, { tls: undefined, timeoutMs: 5_000 });
      expect(remote.members.map(({ id }) => id)).toEqual(ours.members.map(({ id }) => id));
      const version = await getVersion(back.peerUrl, { tls: undefined, timeoutMs: 5_000 });
      expect(version.server).toBe(etcd.version);
      expect(ours.stats.getCounters(ours.getFounderId("b")).sentBytes).toBeGreaterThan(0);
    });

    test("receive a snapshot, send it to a wiped member, and learn of their removal", async (context) => {
      const [lab, etcd] = openLab(context, found);
      // The strict check would reject the removal for 5 s after b has started.
      const mixed = await startTwo(lab, etcd, ["--snapshot-count", "5", "--strict-reconfig-check=false"]);
      const [a, b] = mixed.etcds;
      await Promise.all([a.program.waitForOutput(READY), b.program.waitForOutput(READY)]);
      for (let i = 0; i < 8; i += 1) await runEtcdctl(lab, etcd, a, "set", "/k", `${i}`);
      await a.program.waitForOutput(/saved snapshot/);
      await b.program.waitForOutput(/saved snapshot/);

      const ours = await startOurs(lab, mixed, false);
      await ours.waitUntil("the snapshot", () => ours.snapshot !== undefined);
      expect(JSON.parse(Buffer.from(ours.snapshot?.data ?? []).toString("utf8"))).toHaveProperty("Root");
      expect(ours.database.length).toBeGreaterThan(4_096);
      await runEtcdctl(lab, etcd, a, "set", "/k", "after the snapshot");
      await ours.waitUntil("the entry after it", () => ours.hasApplied("after the snapshot"));

      // Our log begins after the snapshot, so an empty member needs the snapshot. Stop b before we lead: a leader that
      // remembered b's progress would send a commit index at which etcd panics.
      await b.program.stop("SIGKILL");
      rmSync(b.dataDir, { recursive: true });
      await waitUntilHealthy([a]);
      await runEtcdctl(lab, etcd, a, "set", "/k", "without b");
      await ours.waitUntil("the entry without b", () => ours.hasApplied("without b"));
      await takeLeadership(ours);
      const back = await startAgain(lab, etcd, b, {
        flags: [...mixed.flags, "--initial-cluster-state", "existing"],
      });
      await back.program.waitForOutput(READY);
      expect(await runEtcdctl(lab, etcd, back, "get", "--quorum", "/k")).toBe("without b");
      expect(ours.stats.getCounters(ours.getFounderId("b")).snapshotSendSuccess).toBeGreaterThan(0);

      await runEtcdctl(lab, etcd, back, "member", "remove", formatId(ours.id));
      await ours.waitUntil("the news of its removal", () => ours.isRemovedSelf);
    });
  },
);
