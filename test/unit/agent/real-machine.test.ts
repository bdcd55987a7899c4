/** Checks that an agent's settings reach its real disk and its real member. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Machine } from "#agent/machine.ts";
import { getAgentFolder } from "#agent/member/data/data-location.ts";
import { ChildProgram } from "#agent/member/process/child-program.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { createMachine } from "#agent/real-machine.ts";
import { writeRevocationFile } from "#agent/tls/revocation-file.ts";
import { formatJoinUrl } from "#client/signed/join-url.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { KEY, OLD_CLUSTER, RUNNING, storeMember } from "./backup/jobs/stored-machine.ts";

function openMachine(...argv: string[]): Machine {
  const launch = { argv, environment: { PATH: process.env["PATH"] } };
  const etcd = new EtcdCommand(launch, { discovery: formatJoinUrl("http://service", KEY) });
  const command = readJoinCommand(parseFlags(JOIN_FLAGS, [], {}), etcd, {});
  return createMachine(
    command.settings,
    new ChildProgram(command, silentLogger, writeRevocationFile),
    silentLogger,
  ).machine;
}

test("a machine finds its member's data with the log in --wal-dir", async () => {
  const { location } = await storeMember({ walDir: join(createTemporaryFolder(), "wal") });
  const { disk } = openMachine("etcd", `--data-dir=${location.dataDir}`, `--wal-dir=${location.walDir}`);
  expect(disk.readIdentity()?.clusterId).toBe(formatId(OLD_CLUSTER.id));
});

test("a trial start reveals the program's version, or its error", async () => {
  const dataDir = createTemporaryFolder();
  const script = join(dataDir, "member-program");
  const { member } = openMachine(script, `--data-dir=${dataDir}`);
  writeFileSync(script, "#!/bin/sh\necho etcd Version: 3.5.30\n", { mode: 0o755 });
  expect(await member.tryStart(RUNNING)).toMatchObject({ own: "3.5.30" });
  writeFileSync(script, "#!/bin/sh\necho flag provided but not defined: -soon\nexit 2\n");
  await expect(member.tryStart(RUNNING)).rejects.toThrow("not defined: -soon");
});

test.for(["new", "existing"] as const)(
  "a member is started with the state %s and the members that the agent has chosen, and its exit is passed on",
  async (type) => {
    const dataDir = createTemporaryFolder();
    mkdirSync(getAgentFolder(dataDir));
    const script = join(dataDir, "member-program");
    writeFileSync(script, '#!/bin/sh\nenv > "$0.env"\nexit 3\n', { mode: 0o755 });
    const { member } = openMachine(script, `--data-dir=${dataDir}`);
    const cluster = { text: "default=http://localhost:2380", token: "chosen", members: new Map() };
    const started = await member.start({ initial: { type, cluster } });
    expect(await started.exited).toMatchObject({ code: 3 });
    expect(readFileSync(`${script}.env`, "utf8").split("\n")).toEqual(
      expect.arrayContaining([
        `ETCD_INITIAL_CLUSTER_STATE=${type}`,
        `ETCD_INITIAL_CLUSTER=${cluster.text}`,
        `ETCD_INITIAL_CLUSTER_TOKEN=${cluster.token}`,
      ]),
    );
  },
);
