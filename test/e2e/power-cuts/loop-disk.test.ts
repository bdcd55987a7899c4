/** Checks the disk on which the tests of power cuts and hung disks rely. */
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openLab } from "#test/support/lab/lab.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";

test("a power cut keeps what was synced, and loses the rest", async (context) => {
  const [lab] = openLab(context, loopDisks);
  const disk = await LoopDisk.open(lab, "disk", "32m");
  const descriptor = openSync(join(disk.dir, "synced"), "w");
  writeFileSync(descriptor, "kept");
  fsyncSync(descriptor);
  closeSync(descriptor);
  writeFileSync(join(disk.dir, "unsynced"), "lost");
  await disk.cutPower();
  await disk.powerOn();
  expect(readFileSync(join(disk.dir, "synced"), "utf8")).toBe("kept");
  expect(existsSync(join(disk.dir, "unsynced"))).toBe(false);
});

test("a test can end while a program waits for a frozen disk", async (context) => {
  const [lab] = openLab(context, loopDisks);
  const disk = await LoopDisk.open(lab, "disk", "32m");
  await disk.freeze();
  const writer = lab.start("writer", "sh", ["-c", 'echo writing; echo >"$0/file"', disk.dir]);
  await writer.waitForOutput(/writing/);
  expect(existsSync(join(disk.dir, "file"))).toBe(false);
});

test("a disk that is not mounted is neither frozen nor shut down", async (context) => {
  const [lab] = openLab(context, loopDisks);
  const disk = await LoopDisk.open(lab, "disk", "32m");
  await lab.ok("umount", [disk.dir]);
  await expect(disk.freeze()).rejects.toThrow("is not on the loop device");
  await expect(disk.cutPower()).rejects.toThrow("is not on the loop device");
});

test("a disk works after a power cut even if another mount namespace still has the old mount", async (context) => {
  const [lab] = openLab(context, loopDisks);
  const disk = await LoopDisk.open(lab, "disk", "32m");
  const bystander = lab.start("bystander", "unshare", [
    "--mount",
    "sh",
    "-c",
    "echo ready; exec sleep infinity",
  ]);
  await bystander.waitForOutput(/ready/);
  await disk.cutPower();
  await disk.powerOn();
  writeFileSync(join(disk.dir, "file"), "written");
  expect(readFileSync(join(disk.dir, "file"), "utf8")).toBe("written");
});
