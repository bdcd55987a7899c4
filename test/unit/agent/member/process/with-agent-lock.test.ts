import { spawn } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { identifyProcess, recordMember, withAgentLock } from "#agent/member/process/orphan.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

function startMember(dataDir: string): number {
  const child = spawn("sleep", ["600"]);
  onTestFinished(() => void child.kill());
  mkdirSync(getAgentFolder(dataDir), { recursive: true });
  recordMember(getAgentFolder(dataDir), Number(child.pid), silentLogger);
  return Number(child.pid);
}

function survivesAgent(pid: number, dataDir: string): Promise<boolean> {
  return withAgentLock(dataDir, silentLogger, () => Promise.resolve(identifyProcess(pid) !== undefined));
}

test("an agent stops the member that an earlier agent has left behind before it does anything else", async () => {
  const dataDir = createTemporaryFolder();
  expect(await survivesAgent(startMember(dataDir), dataDir)).toBe(false);
});

test("a second agent fails, and leaves the first one's member alone", async () => {
  const dataDir = createTemporaryFolder();
  await withAgentLock(dataDir, silentLogger, async () => {
    const pid = startMember(dataDir);
    await expect(survivesAgent(pid, dataDir)).rejects.toThrow("in use by another `quorate join`");
    expect(identifyProcess(pid)).toBeDefined();
  });
});

test("an agent in a copy of a data directory leaves the original's member alone", async () => {
  const original = createTemporaryFolder();
  const copy = createTemporaryFolder();
  const pid = startMember(original);
  cpSync(original, copy, { recursive: true });
  expect(await survivesAgent(pid, copy)).toBe(true);
});

test("an agent leaves a later process with its member's ID alone", async () => {
  const dataDir = createTemporaryFolder();
  const pid = startMember(dataDir);
  const file = join(getAgentFolder(dataDir), "member.pid");
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), startedAt: "earlier" }));
  expect(await survivesAgent(pid, dataDir)).toBe(true);
});

test("an agent runs even if it cannot create its folder", async () => {
  const dataDir = createTemporaryFolder();
  writeFileSync(getAgentFolder(dataDir), "");
  expect(await withAgentLock(dataDir, silentLogger, () => Promise.resolve("ran"))).toBe("ran");
});
