/** The scheduled backups of a real etcd, without the rest of the agent. */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { keepBackingUp } from "#agent/backup/keep-backing-up.ts";
import { MachineBackups } from "#agent/backup/machine-backups.ts";
import type { Machine } from "#agent/machine.ts";
import { readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { type AgentSettings, toMemberSettings } from "#agent/member/settings/agent-settings.ts";
import { EMPTY_STATE } from "#agent/rules/agent-state.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import { createAbortableClock } from "#agent/system/abort.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { readMetadata } from "#etcd-core/wal/contents.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { KEY, openDisk, RUNNING } from "#test/unit/agent/backup/jobs/stored-machine.ts";

test("a member with users shows a failed backup until the next one is stored, with its position in the log", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const { dataDir, clientUrl } = await startSingleMember(lab, etcd, "m");
  for (const command of ["put a b", "user add root:secret", "user grant-role root root", "auth enable"])
    await etcdctl(lab, etcd, [clientUrl], "3", ...command.split(" "));
  const backupTo = join(lab.dir, "backups");
  writeFileSync(backupTo, "not a directory");
  const config = buildNodeConfig("--name=m", `--data-dir=${dataDir}`, `--advertise-client-urls=${clientUrl}`);
  const settings = {
    member: toMemberSettings(config),
    credentials: readEtcdctlCredentials({ ETCDCTL_USER: "root:secret", ETCDCTL_INSECURE_TRANSPORT: "true" }),
    backup: { to: backupTo, intervalMs: 100, pieceIntervalMs: 0, keep: 1 },
    token: { joinUrl: formatJoinUrl("http://localhost", KEY), secretFile: "" },
    nameServers: config.nameServers,
  } as AgentSettings;

  const stop = new AbortController();
  const seen: unknown[] = [];
  const setFault: AgentContext["setFault"] = (_kind, fault) => {
    seen.push(fault?.problem);
    if (seen.length === 1) rmSync(backupTo);
    else stop.abort(new Error("stopped"));
  };
  const clock: Machine["clock"] = (signal) => ({ ...createAbortableClock(signal), date: Date.now });
  const local = {
    machine: { logger: silentLogger, clock, policy: { takesBackups: true } },
    token: { name: KEY.token },
    generation: () => 3,
    lineage: () => undefined,
    setFault,
  } as AgentContext;
  const store = { current: EMPTY_STATE, rememberInBackground: () => undefined };
  const agent = { ...local, backups: new MachineBackups({ ...local, store }) };
  const { clusterId, nodeId } = readMetadata(join(dataDir, "member/wal"));
  const ids = { clusterId: formatId(clusterId), memberId: formatId(nodeId) };
  await expect(keepBackingUp(settings, agent, ids, stop.signal)).rejects.toThrow("stopped");

  expect(seen).toEqual([expect.stringContaining(`cannot list the backups: ${backupTo}`), undefined]);
  const [backup] = (await openDisk({ dataDir, backupTo }).listBackups(undefined, RUNNING)) ?? [];
  expect(backup).toMatchObject({ generation: 3, revision: 2, lastEntry: { term: 2 } });
  expect(backup?.lastEntry.index).toBeGreaterThan(4);
});
