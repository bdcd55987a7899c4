/**
 * The calls behind the agent's interfaces, against real members in this process. The simulator tests the rules with
 * stand-ins for these calls, and test/e2e/agent repeats the main ones with etcd.
 */

import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { backUpRunning, fetchBackup, listBackups } from "#agent/backup/jobs/backup-jobs.ts";
import { takeTurn } from "#agent/backup/keep-backing-up.ts";
import { readClusterHead } from "#agent/backup/save-snapshot.ts";
import type { OpenCluster } from "#agent/machine.ts";
import { scanDatabase } from "#agent/member/data/scan-database.ts";
import { createOwnConnector } from "#agent/member/own-connector.ts";
import { PeerProbe } from "#agent/member/peer-probe.ts";
import { ChildMember } from "#agent/member/process/child-member.ts";
import { ChildProgram } from "#agent/member/process/child-program.ts";
import { readCluster, toMember } from "#agent/member/read-cluster.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { updatePeerUrls } from "#agent/membership/update-peer-urls.ts";
import { JOIN_LOCK_KEY } from "#agent/rules/membership/cluster-keys.ts";
import { LocalState } from "#agent/state/local-state.ts";
import { withScope } from "#agent/system/abort.ts";
import { createMachine, createTokenReader } from "#agent/system/real-machine.ts";
import { writeRevocationFile } from "#agent/tls/revocation-file.ts";
import { checkHealing } from "#agent/upkeep/create-upkeep.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { toNumericId, withHexId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { KEY } from "./backup/jobs/stored-machine.ts";
import { reserveUrl, startMachine } from "./start-machine.ts";

const TIMEOUT_MS = 30_000;
const RECORD = { step: "add", name: "b", peerUrls: ["http://127.0.0.1:1"], voters: 0 } as const;

let a: Awaited<ReturnType<typeof startMachine>>;

beforeAll(async () => {
  const peerUrl = await reserveUrl();
  a = await startMachine("a", peerUrl, `--initial-cluster=a=${peerUrl}`);
});
afterAll(() => a.stop());

async function survey(): Promise<OpenCluster> {
  const cluster = a.openCluster();
  await cluster.survey();
  return cluster;
}

describe("a machine that joins", () => {
  test("finds the cluster and its running member at a peer URL", async () => {
    const { members, answering } = await a.openCluster().survey();
    expect(members).toMatchObject([{ id: a.memberId, name: "a" }]);
    expect([...answering]).toEqual([a.memberId]);
    expect(await a.network.readMemberLists([a.peerUrl, await reserveUrl()])).toMatchObject([
      { clusterId: a.clusterId },
    ]);
  });

  test("does not take a member for another one that had its address", async () => {
    const member = must((await a.openCluster().survey()).members[0], () => "the cluster has no member");
    expect(await a.network.isServing(member)).toBe(true);
    expect(await a.network.isServing({ ...member, id: "7" })).toBe(false);
    await expect(a.openCluster("7").survey()).rejects.toThrow(a.clusterId);
  });

  test("sees from the outside that a member has no TLS, and concludes nothing from a closed port", async () => {
    const member = must((await a.openCluster().survey()).members[0], () => "the cluster has no member");
    const closed = { ...member, clientUrls: [await reserveUrl()] };
    expect(await a.network.observeProtection(member)).toEqual({ peer: "plain", client: "plain" });
    expect(await a.network.observeProtection(closed)).toEqual({ peer: "plain" });
  });

  test("holds the lock alone, and leaves a record that the next holder finds", async () => {
    const [first, second] = [await survey(), await survey()];
    const lock = await first.tryLock();
    expect(await second.tryLock()).toBeUndefined();
    await lock?.write(RECORD);
    await lock?.release();
    expect((await second.survey()).record).toEqual(RECORD);
    const next = await second.tryLock();
    await next?.write(undefined);
    await next?.release();
    expect((await first.survey()).record).toBeUndefined();
  });

  test("cannot write its record once its lock has passed to another machine", async () => {
    const lost = await (await survey()).tryLock();
    await a.call(rpc.KV.method.deleteRange, { key: Buffer.from(JOIN_LOCK_KEY) });
    const held = await (await survey()).tryLock();
    await expect(lost?.write(RECORD)).rejects.toMatchObject({ code: "lock_lost" });
    await lost?.release();
    await held?.release();
  });

  test("has different keys only if the hash of every voter that answers differs from its own", async () => {
    const member = must((await a.openCluster().survey()).members[0], () => "the cluster has no member");
    const silent = { ...member, peerUrls: [await reserveUrl()] };
    const compare = (...voters: ReportedMember[]) => a.openCluster().hasDifferentKeys(member, voters);
    expect([await compare(member), await compare(silent)]).toEqual([false, false]);
    vi.spyOn(PeerProbe.prototype, "readHash").mockResolvedValueOnce({
      type: "hash",
      hash: 1,
      revision: 1,
      compactRevision: -1,
    });
    expect(await compare(silent, member)).toBe(true);
  });

  test("is added as a learner, which is not promoted before it runs, and can be removed", async () => {
    const cluster = await survey();
    const { memberId } = await cluster.add([await reserveUrl()], true, TIMEOUT_MS);
    const { members, answering } = await cluster.survey();
    expect(members.find(({ id }) => id === memberId)).toMatchObject({ isLearner: true });
    expect(answering.has(memberId)).toBe(false);
    await expect(cluster.promote(memberId, TIMEOUT_MS)).rejects.toThrow("in sync with leader");
    await cluster.remove(memberId, TIMEOUT_MS);
    expect((await cluster.survey()).members).toHaveLength(1);
  });
});

test("a member that a command removes is known to have left", async () => {
  const joiner = await survey();
  const { memberId, members } = await joiner.add([await reserveUrl()], true, TIMEOUT_MS);
  const leaving = must(
    members.find(({ id }) => id === memberId),
    () => "the learner is not listed",
  );
  const cluster = await a.openLeaderCluster();
  expect([...(await cluster.surveyLeader()).healthy]).toEqual([a.memberId]);
  await cluster.markLeft({ ...leaving, name: "b" });
  await cluster.remove(memberId, TIMEOUT_MS);
  expect((await cluster.surveyLeader()).members).toHaveLength(1);
  expect([await joiner.hasLeft(memberId), await joiner.hasLeft(a.memberId)]).toEqual([true, false]);
  expect([await cluster.isMarkedLeft("b"), await cluster.isMarkedLeft("a")]).toEqual([true, false]);
});

test("a transfer of the leadership reaches the leader with its target", async () => {
  const cluster = await a.openLeaderCluster();
  for (const mover of [a.maintenance, cluster]) {
    await mover.moveLeader(a.memberId, TIMEOUT_MS);
    await expect(mover.moveLeader("7", TIMEOUT_MS)).rejects.toThrow("bad leader transferee");
  }
});

describe("an agent", () => {
  test("does not connect to another member at its own member's URL", async () => {
    const connect = createOwnConnector(a.settings, { clusterId: a.clusterId, memberId: "7" }, a.signal);
    await expect(connect()).rejects.toMatchObject({ code: "cluster_unavailable" });
  });

  test("finds that its member serves only if a read is answered", async () => {
    const child = spawn("sleep", ["600"]);
    onTestFinished(() => void child.kill());
    const member = new ChildMember(child, a.settings, silentLogger, () => {});
    await expect.poll(() => member.readStatus()).toMatchObject({ role: "leader", serves: true });
    vi.spyOn(GrpcClient.prototype, "call").mockRejectedValue(new Error("the read has timed out"));
    await expect.poll(() => member.readStatus()).toMatchObject({ role: "leader", serves: false });
  });

  test("corrects its member's peer URLs in the cluster's list", async () => {
    const { settings, clusterId, memberId, peerUrl } = a;
    const { members } = await a.call(rpc.Cluster.method.memberUpdate, {
      ID: toNumericId(memberId),
      peerURLs: [await reserveUrl()],
    });
    const own = withHexId(toMember(must(members[0], () => "the cluster has no member")));
    const { machine } = createMachine(
      settings,
      new ChildProgram(a.command, silentLogger, writeRevocationFile),
      silentLogger,
    );
    const readUrls = async () =>
      (await a.call(rpc.Cluster.method.memberList, { linearizable: true })).members[0]?.peerURLs;
    await withScope(a.signal, async (signal) => {
      const local = new LocalState(machine, createTokenReader(settings, signal), signal);
      // This only ends with its signal.
      updatePeerUrls(settings, local, { id: clusterId, peerUrls: [] }, own, signal).catch(() => {});
      await expect.poll(readUrls).toEqual([peerUrl]);
    });
  });

  test("frees space by compacting and defragmenting, even if the revision is already compacted", async () => {
    for (let count = 0; count < 10; count++) await a.put("large");
    const revision = await a.put("large");
    await a.maintenance.compact(revision);
    await a.maintenance.compact(revision);
    const old = { key: Buffer.from("large"), revision: BigInt(revision - 1) };
    await expect(a.call(rpc.KV.method.range, old)).rejects.toThrow("compacted");
    const before = await a.call(rpc.Maintenance.method.status, {});
    await a.maintenance.defragment();
    expect((await a.call(rpc.Maintenance.method.status, {})).dbSize).toBeLessThan(before.dbSize);
  });

  test("sees and disarms the NOSPACE alarm of a member that is gone", async () => {
    const alarm = {
      action: rpc.AlarmRequest_AlarmAction.ACTIVATE,
      memberID: 7n,
      alarm: rpc.AlarmType.NOSPACE,
    };
    await a.call(rpc.Maintenance.method.alarm, alarm);
    expect((await readCluster(a.connection)).alarms).toEqual([{ member: "7", type: "NOSPACE" }]);
    expect((await a.openCluster().survey()).alarm).toBeDefined();
    await a.maintenance.disarm("7");
    expect((await readCluster(a.connection)).alarms).toEqual([]);
  });

  test("gets the turn to take a backup only while no other agent has it", async () => {
    const endTurn = await takeTurn(a.connection, a.clusterId);
    expect(await takeTurn(a.connection, a.clusterId)).toBeUndefined();
    await endTurn?.();
    const endNextTurn = await takeTurn(a.connection, a.clusterId);
    expect(endNextTurn).toBeDefined();
    await endNextTurn?.();
  });

  test("stores a backup under the revision that it really has, and can fetch it again", async () => {
    const { revision, term } = await readClusterHead(a.connection);
    const later = await a.put("after the read");
    const store = { location: createTemporaryFolder(), keys: deriveBackupKeys(KEY) };
    const workFolder = createTemporaryFolder();
    const { clusterId, memberId, settings } = a;
    const info = {
      time: 1e12,
      clusterId,
      generation: 1,
      revision,
      lastEntry: { term, index: 0 },
    };
    const { name } = await backUpRunning(
      {
        ...store,
        settings,
        identity: { clusterId, memberId },
        info,
        workFolder,
      },
      () => undefined,
    );
    expect(readdirSync(store.location)).toEqual([name]);
    expect(await listBackups({ ...store, limit: 2 })).toMatchObject([{ name, revision: later }]);
    const file = join(workFolder, "fetched.db");
    await fetchBackup({ ...store, name, file });
    expect(scanDatabase(file).revision).toBe(later);
  });
});

test("an agent notices that its user could not replace a member", async () => {
  const peerUrl = await reserveUrl();
  const b = await startMachine("b", peerUrl, `--initial-cluster=b=${peerUrl}`, "--bcrypt-cost=4");
  onTestFinished(() => b.stop());
  const everything = {
    permType: Permission_Type.READWRITE,
    key: Buffer.from([0]),
    rangeEnd: Buffer.from([0]),
  };
  for (const name of ["root", "app"]) {
    await b.call(rpc.Auth.method.roleAdd, { name });
    await b.call(rpc.Auth.method.roleGrantPermission, { name, perm: everything });
    await b.call(rpc.Auth.method.userAdd, { name, password: "secret" });
    await b.call(rpc.Auth.method.userGrantRole, { user: name, role: name });
  }
  await b.call(rpc.Auth.method.authEnable, {});
  const check = (user: string): Promise<void> => {
    const flags = [`--user=${user}:secret`, "--insecure-transport"];
    const { etcd } = b.command;
    const { settings } = readJoinCommand(parseFlags(JOIN_FLAGS, flags, {}), etcd, {});
    const location = { id: b.clusterId, peerUrls: [peerUrl] };
    return checkHealing(settings, () => Promise.resolve(undefined), location, b.signal);
  };
  await check("root");
  await expect(check("app")).rejects.toThrow("permission denied");
});
