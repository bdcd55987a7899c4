import { mkdirSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { ChildProgram } from "#agent/member/process/child-program.ts";
import { identifyProcess, isRunning, signalProcess, stopOrphan } from "#agent/member/process/orphan.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { writeRevocationFile } from "#agent/tls/revocation-file.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { linux } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

async function startWrapped() {
  const dataDir = createTemporaryFolder();
  const folder = getAgentFolder(dataDir);
  const script = join(dataDir, "wrapper");
  mkdirSync(folder);
  writeFileSync(script, '#!/bin/sh\nsleep 600 &\necho $! > "$0.pid"\nwait\n', { mode: 0o755 });
  const launch = { argv: [script, "--data-dir", dataDir], environment: { PATH: process.env["PATH"] } };
  const etcd = new EtcdCommand(launch, { discovery: "http://service/token" });
  const program = new ChildProgram(
    readJoinCommand(parseFlags(JOIN_FLAGS, [], {}), etcd, {}),
    silentLogger,
    writeRevocationFile,
  );
  const member = await program.start({});
  const inner = await eventually("the script has started its program", async () =>
    identifyProcess(Number(observe(await readFile(`${script}.pid`, "utf8")))),
  );
  onTestFinished(() => signalProcess(inner, "SIGKILL"));
  return { folder, program, member, inner };
}

describe("a member that a script has started without exec", () => {
  beforeEach((context) => requireFound(context, linux));

  test("ends when the agent shuts down", async () => {
    const { member, inner } = await startWrapped();
    await member.shutDown();
    expect(isRunning(inner)).toBe(false);
  });

  test("ends before its exit is reported, if only the script has died", async () => {
    const { program, member, inner } = await startWrapped();
    await member.readStatus();
    expect(await program.forward("SIGKILL")).toEqual({ code: 137, error: "it was killed by SIGKILL" });
    expect(isRunning(inner)).toBe(false);
  });

  test("is stopped by the next agent", async () => {
    const { folder, member, inner } = await startWrapped();
    await member.readStatus();
    await stopOrphan(folder, silentLogger);
    expect(isRunning(inner)).toBe(false);
  });
});
