/**
 * Cuts the power of an ext4 file system after every step of a member's work. Threads are switched off, as they are after
 * an upgrade, so that every step happens where the test sees it.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { readData } from "#agent/member/data/read-data.ts";
import { exportForEtcd } from "#etcd-core/storage/export-backend.ts";
import { removeGeneration } from "#etcd-core/storage/generations.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { expectDurable, LOSSES, type PowerCutDisk } from "#test/support/power-cuts/expect-durable.ts";
import { openV3 } from "#test/support/v3-state.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { type Request, readState, type V3State } from "#test/unit/etcd-core/state/support/v3-model.ts";
import { readMember, StoredMember } from "#test/unit/node/stored-member.ts";
import { openExt4Disk } from "./ext4-disk.ts";

vi.mock("#lib/start-thread.ts", { spy: true });
// This check only reads, and does not run after an upgrade, which the tests below pretend in order to avoid threads.
vi.mock("#etcd-core/storage/transfer/check-received.ts", () => ({ checkReceived: () => Promise.resolve() }));
// Every start reads the unused space of the log's last segment, which is normally 64 MB.
vi.mock("#etcd-core/wal/file-wal.ts", async (original) => ({
  ...(await original<object>()),
  SEGMENT_BYTES: 4096,
}));
beforeEach(() => {
  vi.mocked(isUpgraded).mockReturnValue(true);
});

const put = (key: string): Request => ({ put: buildPut(key) });

/** Starts a member as its agent does, which looks at the data first and would not start a damaged member. */
function restart(copy: string): Promise<V3State> {
  const dataDir = join(copy, "data");
  const damage = readData({ dataDir, walDir: "" })?.damage;
  if (damage !== undefined) throw new Error(`the agent finds the data damaged: ${damage}`);
  return readMember(dataDir);
}

const start = ({ folder }: PowerCutDisk): Promise<V3State> =>
  readMember(join(folder, "data"), "--unsafe-no-fsync=false");

async function foundMember({ folder }: PowerCutDisk): Promise<StoredMember> {
  const member = await StoredMember.found(join(folder, "data"), { unsafeNoFsync: false });
  // With fewer writes, a snapshot would not let the member purge a segment of its log.
  await member.write(put("a"), put("b"), put("c"));
  return member;
}

/** Cuts the power while a member makes the changes, and while it shuts down afterwards. */
async function expectDurableWhileRunning(
  disk: PowerCutDisk,
  ...changes: readonly ((member: StoredMember) => Promise<void>)[]
): Promise<void> {
  const member = await foundMember(disk);
  await crashAtEveryStep({
    storage: await disk.openStorage(),
    model: () => member.allowed,
    async run(step) {
      for (const [at, change] of changes.entries()) {
        await change(member);
        await step(`change ${at + 1} was acknowledged`);
      }
      await member.close();
    },
    crashed: { "a restart": restart },
  });
}

describe.for(LOSSES)("after a power cut that loses unsynced %s", (loss) => {
  test("a member's first start can be repeated", async (context) => {
    const disk = await openExt4Disk(context, loss);
    const empty = await readState(openV3());
    await expectDurable(disk, {
      before: empty,
      changes: [{ make: () => start(disk), after: empty }],
      restart,
    });
  });

  test("a member that saves a snapshot and purges its log has every acknowledged write", async (context) => {
    const disk = await openExt4Disk(context, loss);
    await expectDurableWhileRunning(
      disk,
      (member) => member.cutLog(),
      (member) => member.write(put("later")),
    );
    expect(readdirSync(join(disk.folder, "data/member/wal")).join()).not.toContain("0000000000000000-");
  });

  test("a defragmented member has the writes that are no longer in its log", async (context) => {
    await expectDurableWhileRunning(await openExt4Disk(context, loss), async (member) => {
      await member.cutLog();
      await member.machine.backend.defragment();
    });
  });

  test.for(["bbolt", "sqlite"] as const)(
    "a member has the leader's %s snapshot once it has acknowledged it",
    async (format, context) => {
      await expectDurableWhileRunning(await openExt4Disk(context, loss), (member) =>
        member.receiveSnapshot([put("missed")], 0, format),
      );
    },
  );

  test("a member that imports etcd's database, as after a recovery, has all of it", async (context) => {
    const disk = await openExt4Disk(context, loss);
    const member = await foundMember(disk);
    await member.cutLog();
    await member.close();
    const snap = join(disk.folder, "data/member/snap");
    await exportForEtcd(snap);
    removeGeneration(snap, 1);
    const { state } = member.model;
    await expectDurable(disk, {
      before: state,
      changes: [{ make: () => start(disk), after: state }],
      restart,
    });
  });
});
