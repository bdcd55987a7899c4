import { expect, test, vi } from "vitest";
import type { MemberProcess } from "#agent/machine.ts";
import { applyDefaults } from "#agent/member/settings/default-settings.ts";
import { listBackupWarnings } from "#agent/recovery/format-plan.ts";
import type { BackupOrigin } from "#agent/rules/recovery/recovery-request.ts";
import { LocalState } from "#agent/state/local-state.ts";
import { createTokenReader } from "#agent/system/real-machine.ts";
import { RefusedError } from "#lib/errors.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { RUNNING } from "../backup/jobs/stored-machine.ts";
import { openMachine, readJoin } from "../open-machine.ts";
import { makeBackup, makeMachine } from "../rules/builders.ts";

test("a damaged backup is only skipped in its own location, where the next backup then provides its revisions", async () => {
  const command = readJoin(`-- etcd --data-dir=${createTemporaryFolder()}`);
  const machine = openMachine(command);
  const [newer, older] = [makeBackup(9), makeBackup(5)];
  vi.spyOn(machine.disk, "listBackups").mockResolvedValue([newer, older]);
  const local = new LocalState(machine, createTokenReader(command.settings, RUNNING), RUNNING);
  const target = { time: "latest", revision: 5 } as const;
  const list = async (origin?: BackupOrigin) =>
    (await local.inspect({ origin, reusesListing: false, pieces: { target } })).backups;

  const origin = { location: "/copy" };
  const fetching = Promise.reject(new RefusedError("backup_damaged", "it is damaged"));
  await expect(local.noteDamage({ name: older.name, origin }, fetching)).rejects.toThrow("skip that backup");

  expect(await list()).toEqual({ found: [newer, older], damaged: [] });
  const backups = await list(origin);
  expect(backups).toMatchObject({
    found: [{ reach: { revision: 5, isRewound: true } }, older],
    damaged: [older.name],
  });
  expect(listBackupWarnings(undefined, [], [makeMachine(1, { backups })], target)).toEqual([
    expect.stringContaining("is skipped, because m1 has found it damaged"),
  ]);
});

test("a plain client port only makes a revocation useless until users are enabled", async () => {
  const urls = "--listen-client-urls=https://0.0.0.0:2379,http://0.0.0.0:2378";
  const command = applyDefaults(
    readJoin(`--revoked=a -- etcd --data-dir=${createTemporaryFolder()} ${urls}`),
    { name: "a", address: "10.0.0.7", tlsFolder: "/tls" },
  );
  const local = new LocalState(openMachine(command), createTokenReader(command.settings, RUNNING), RUNNING);
  local.setWarnings([]);
  const countWarnings = async (hasUsers: boolean) => {
    const readStatus = () => Promise.resolve({ role: "follower", hasUsers });
    local.setProcess({ readStatus } as MemberProcess);
    return (await local.readStatus()).warnings?.length;
  };
  expect([await countWarnings(false), await countWarnings(true)]).toEqual([1, 0]);
});
