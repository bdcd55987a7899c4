import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readProgramVersion } from "#agent/member/process/try-etcd.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test("a process that a wrapper leaves behind does not hold up the member's start", {
  timeout: 15_000,
}, async () => {
  const dataDir = createTemporaryFolder();
  const script = join(dataDir, "wrapper");
  writeFileSync(script, '#!/bin/sh\nsleep 60 &\necho $! > "$0.pid"\necho "etcd Version: 3.5.30"\n', {
    mode: 0o755,
  });
  onTestFinished(() => void process.kill(Number(readFileSync(`${script}.pid`, "utf8"))));
  const launch = { argv: [script, "--data-dir", dataDir], environment: { PATH: process.env["PATH"] } };
  const etcd = new EtcdCommand(launch, { discovery: "http://service/token" });
  expect(await readProgramVersion(etcd, new AbortController().signal)).toMatchObject({ own: "3.5.30" });
});
