/** Starts, stops, restarts, adds and removes complete members, with real files and real sockets. */
import { cpSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { readMembers } from "#etcd-core/cluster/member-buckets.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import type { RunningNode } from "#node/member/start.ts";
import { buildTxn, putOp } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import {
  failIfBootstrapped,
  joinCluster,
  Lab,
  LONG_ELECTION_TIMEOUT,
  newCluster,
  read,
  waitUntil,
  write,
} from "./running.ts";

let lab: Lab;
beforeEach(() => {
  lab = new Lab();
});
afterEach(async () => {
  await lab.end();
});

async function startThreeMembers(flags: readonly string[] = []): Promise<RunningNode[]> {
  const slots = [await lab.reserveSlot("a"), await lab.reserveSlot("b"), await lab.reserveSlot("c")];
  const nodes = await Promise.all(slots.map((slot) => lab.start(slot, newCluster(slots), flags)));
  await Promise.all(nodes.map(({ ready }) => ready));
  return nodes;
}

const findLeader = (nodes: readonly RunningNode[]): RunningNode => {
  const leader = nodes.find(({ v2 }) => v2.leader === v2.memberId);
  if (leader === undefined) throw new Error("nobody leads");
  return leader;
};

/** Lists each file's path, size and time of modification. */
function listFiles(folder: string): string {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((path) => {
      const stats = statSync(join(folder, path), { throwIfNoEntry: false });
      return `${path} ${stats?.size} ${stats?.mtimeMs}`;
    })
    .join("\n");
}

/**
 * Copies the files of one moment, as a crash would leave them. The member's other threads can still finish a write or a
 * rename meanwhile. They get no new work while this function blocks, so the loop ends.
 */
function copyAsCrashed(from: string, to: string): void {
  for (;;) {
    const before = listFiles(from);
    try {
      cpSync(from, to, { recursive: true });
      if (listFiles(from) === before) return;
    } catch (error) {
      if (getErrorCode(error) !== "ENOENT" || listFiles(from) === before) throw error;
    }
    rmSync(to, { recursive: true, force: true });
  }
}

describe("one member", () => {
  test("keeps its ids and v2 keys across a restart", async () => {
    const slot = await lab.reserveSlot("a");
    const node = await lab.start(slot, newCluster([slot]));
    await node.ready;
    await write(node, "foo", "bar");
    const { memberId, clusterId } = node.v2;
    const { index } = node.v2.store;
    await node.stop();
    expect(await node.stopped).toEqual({ type: "requested" });

    const again = await lab.start(slot, failIfBootstrapped);
    await again.ready;
    expect(again.v2).toMatchObject({ memberId, clusterId, clusterVersion: "3.5.0" });
    expect(read(again, "foo")).toBe("bar");
    // The index grew by one, because the member published its attributes again.
    expect(again.v2.store.index).toBe(index + 1);
  });

  test("loses no acknowledged write in a crash at any moment", async () => {
    const slot = await lab.reserveSlot("a");
    const flags = ["--snapshot-count", "20", "--experimental-snapshot-catchup-entries", "5"];
    const node = await lab.start(slot, newCluster([slot]), flags);
    await node.ready;
    let acknowledged = 0;
    const end = new AbortController();
    const writing = (async (): Promise<void> => {
      for (let at = 1; !end.signal.aborted; at += 1) {
        await write(node, `k${at}`, `v${at}`);
        acknowledged = at;
      }
    })();
    for (const cut of [1, 2, 3, 4, 5]) {
      const goal = acknowledged + 25;
      await waitUntil(() => acknowledged >= goal);
      const known = acknowledged;
      const copy = { ...(await lab.reserveSlot(`cut${cut}`)) };
      copyAsCrashed(slot.dataDir, copy.dataDir);
      rmSync(join(copy.dataDir, "member/lock-journal"), { force: true });
      const survivor = await lab.start(copy, failIfBootstrapped, flags);
      await survivor.ready;
      for (let at = 1; at <= known; at += 1) expect(read(survivor, `k${at}`)).toBe(`v${at}`);
      await survivor.stop();
    }
    end.abort();
    await writing;
    expect(readdirSync(join(slot.dataDir, "member/snap")).length).toBeGreaterThan(2);
  });

  test("hasMemberData detects an existing member, and throws if data exists without a WAL", async () => {
    const slot = await lab.reserveSlot("a");
    const config = { dataDir: slot.dataDir, walDir: "" };
    expect(hasMemberData(config)).toBe(false);
    const node = await lab.start(slot, newCluster([slot]));
    expect(hasMemberData(config)).toBe(true);
    await node.ready;
    await node.stop();
    const elsewhere = { ...config, walDir: join(lab.dir, "elsewhere") };
    expect(() => hasMemberData(elsewhere)).toThrow("elsewhere has no log");
    for (const path of listFilesWithSuffix(".sqlite", join(slot.dataDir, "member/snap"))) rmSync(path);
    expect(hasMemberData(elsewhere)).toBe(false);
    // A snapshot proves that a log existed. Starting without that log would lose all data.
    writeFileSync(join(slot.dataDir, "member/snap/0000000000000001-0000000000000001.snap"), "");
    expect(hasMemberData(config)).toBe(true);
    expect(() => hasMemberData(elsewhere)).toThrow(
      /elsewhere has no log; if the log is elsewhere, .*--wal-dir/,
    );
  });

  test("does not bootstrap over a database whose WAL is missing, on any attempt", async () => {
    const slot = await lab.reserveSlot("a");
    const node = await lab.start(slot, newCluster([slot]));
    await node.ready;
    await node.stop();
    rmSync(join(slot.dataDir, "member/wal"), { recursive: true });
    for (const _ of [1, 2])
      await expect(lab.start(slot, newCluster([slot]))).rejects.toThrow("its log is missing");
  });

  test.each([1, 200_000])(
    "a member that fails inside a transaction with values of %i bytes applies it once after its restart",
    async (bytes) => {
      const slot = await lab.reserveSlot("a");
      const node = await lab.start(slot, newCluster([slot]));
      await node.ready;
      node.v3.node.machine.kv.onChange = ({ key }) => {
        if (key === "b") throw new Error("the disk cannot be read");
      };
      const txn = buildTxn(["a", "b", "c"].map((key) => putOp(key, "v".repeat(bytes))));
      await expect(node.v3.node.propose("txn", txn)).rejects.toThrow("server stopped");
      expect(await node.stopped).toMatchObject({ type: "failed" });

      const restarted = await lab.start(slot, failIfBootstrapped);
      await restarted.ready;
      const changes = [...restarted.v3.node.machine.kv.readChangesSince(1)];
      expect(changes.map(({ key, main }) => `${key} at ${main}`)).toEqual(["a at 2", "b at 2", "c at 2"]);
    },
  );

  test("rejects a data directory that another member is using", async () => {
    const slot = await lab.reserveSlot("a");
    await lab.start(slot, newCluster([slot]));
    await expect(lab.start({ ...slot }, failIfBootstrapped)).rejects.toThrow(/is in use/);
  });

  test("leaves no member data behind if bootstrapping fails", async () => {
    const slot = await lab.reserveSlot("a");
    const failing = (): never => {
      throw new EnvironmentError("disk_error", "nobody answers");
    };
    await expect(lab.start(slot, failing)).rejects.toThrow("nobody answers");
    expect(hasMemberData({ dataDir: slot.dataDir, walDir: "" })).toBe(false);
    const node = await lab.start(slot, newCluster([slot]));
    await node.ready;
  });

  test("rejects a data directory that is a file", async () => {
    const slot = await lab.reserveSlot("a");
    writeFileSync(slot.dataDir, "");
    await expect(lab.start(slot, newCluster([slot]))).rejects.toThrow(/cannot create the data directory/);
  });

  test("rejects requests once it has stopped", async () => {
    const slot = await lab.reserveSlot("a");
    const node = await lab.start(slot, newCluster([slot]));
    await node.ready;
    const late = write(node, "a", "1");
    const stopping = node.stop();
    await expect(late).rejects.toMatchObject({ reason: "stopped" });
    await stopping;
    await expect(write(node, "a", "1")).rejects.toMatchObject({
      reason: "stopped",
      message: "etcdserver: server stopped",
    });
    expect(node.stop()).toBe(stopping);
  });
});

describe("a cluster", () => {
  test("accepts writes on every member, and keeps serving after its leader stops", async () => {
    const nodes = await startThreeMembers([LONG_ELECTION_TIMEOUT]);
    for (const [at, node] of nodes.entries()) await write(node, `k${at}`, "v");
    const old = findLeader(nodes);
    const { term } = old.v2;
    await old.stop();
    const others = nodes.filter((node) => node !== old);
    const next = findLeader(others);
    // The term grew by exactly one, because the leader transferred its leadership before it stopped.
    expect(next.v2.term).toBe(term + 1);
    await write(next, "after", "v");
    await waitUntil(() => others.every((node) => read(node, "after") === "v"));
    const [follower] = others.filter((node) => node !== next);
    await follower?.v2.linearize();
  });

  test("grows from one member to three, and shrinks to one", async () => {
    const first = await lab.reserveSlot("a");
    const founder = await lab.start(first, newCluster([first]), [
      "--snapshot-count",
      "10",
      "--strict-reconfig-check=false",
    ]);
    await founder.ready;
    for (let at = 0; at < 30; at += 1) await write(founder, `k${at}`, `v${at}`);
    const joined: RunningNode[] = [];
    for (const name of ["b", "c"]) {
      const slot = await lab.reserveSlot(name);
      const added = await founder.v2.addMember([slot.peerUrl], false);
      expect(added).toMatchObject({ peerUrls: [slot.peerUrl], name: "" });
      const node = await lab.start(slot, joinCluster(founder), ["--strict-reconfig-check=false"]);
      await node.ready;
      joined.push(node);
      expect(read(node, "k29")).toBe("v29");
      expect(node.v3.node.machine.backend.consistentIndex).toBe(node.v2.raftStatus().applied);
    }
    await write(joined[1] ?? founder, "late", "v");
    await waitUntil(() => [founder, ...joined].every((node) => read(node, "late") === "v"));
    expect(founder.v2.members.map(({ name }) => name).toSorted()).toEqual(["a", "b", "c"]);
    for (const node of joined) {
      await founder.v2.removeMember(node.v2.memberId);
      expect(await node.stopped).toEqual({ type: "removed" });
    }
    await write(founder, "alone", "v");
    expect(founder.v2.members).toHaveLength(1);
    expect(founder.v2.raftStatus().progress.size).toBe(1);
  });

  test("protects its quorum with the strict reconfiguration check", async () => {
    const startedAt = performance.now();
    const nodes = await startThreeMembers();
    const [node] = nodes;
    if (node === undefined) throw new Error("no node");
    // The cluster becomes healthy after five seconds, which a slow start can take.
    const clock = vi.spyOn(performance, "now").mockReturnValue(startedAt);
    const adding = node.v2.addMember(["http://127.0.0.1:1"], false);
    clock.mockRestore();
    await expect(adding).rejects.toMatchObject({
      reason: "unhealthy",
      message: "etcdserver: unhealthy cluster",
    });
    await expect(node.v2.removeMember(77n)).rejects.toMatchObject({ reason: expect.any(String) });
    // The leader drops a membership change until it has applied the previous one.
    await findLeader(nodes).v2.linearize();
    await expect(node.v2.updateMember(77n, ["http://127.0.0.1:1"])).rejects.toMatchObject({
      reason: "idNotFound",
    });
  });
});

describe("--force-new-cluster", () => {
  test("restarts a member as a one-member cluster with all committed data", async () => {
    const slots = [await lab.reserveSlot("a"), await lab.reserveSlot("b"), await lab.reserveSlot("c")];
    const [slot] = slots;
    if (slot === undefined) throw new Error("no place");
    const nodes = await Promise.all(slots.map((each) => lab.start(each, newCluster(slots))));
    await Promise.all(nodes.map(({ ready }) => ready));
    for (let at = 0; at < 20; at += 1) await write(nodes[0] ?? findLeader(nodes), `k${at}`, `v${at}`);
    const clusterId = nodes[0]?.v2.clusterId;
    const memberId = nodes[0]?.v2.memberId;
    await Promise.all(nodes.map((node) => node.stop()));

    const alone = await lab.start(slot, failIfBootstrapped, ["--force-new-cluster"]);
    await alone.ready;
    expect(alone.v2).toMatchObject({ memberId, clusterId });
    expect(alone.v2.members).toMatchObject([{ id: memberId, peerUrls: [slot.peerUrl] }]);
    for (let at = 0; at < 20; at += 1) expect(read(alone, `k${at}`)).toBe(`v${at}`);
    expect(readMembers(alone.v3.node.machine.backend)).toEqual(alone.v2.members);
    await write(alone, "more", "v");
    await alone.stop();
    // From then on it is a cluster like any other.
    const again = await lab.start(slot, failIfBootstrapped);
    await again.ready;
    expect(read(again, "more")).toBe("v");
    expect(again.v2.members).toHaveLength(1);
  });
});

describe("a disk failure", () => {
  test("stops the member with a reason", async () => {
    const slot = await lab.reserveSlot("a");
    const walDir = join(lab.dir, "wal");
    const node = await lab.start(slot, newCluster([slot]), ["--wal-dir", walDir, "--snapshot-count", "1"]);
    await node.ready;
    // No snapshot can be written any more. Deleting the folder would race with the snapshot that is being written.
    renameSync(join(slot.dataDir, "member/snap"), join(lab.dir, "snap"));
    writeFileSync(join(slot.dataDir, "member/snap"), "");
    const writes = Promise.allSettled([1, 2, 3, 4].map((at) => write(node, `k${at}`, "v")));
    expect(await node.stopped).toMatchObject({ type: "failed", error: { code: "snap_write" } });
    await writes;
  });
});
