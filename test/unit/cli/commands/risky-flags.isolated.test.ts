/** The simulator runs what these commands do with a request. This file checks how their flags become that request. */
import { beforeEach, expect, test, vi } from "vitest";
import { locateCluster } from "#agent/api/locate-cluster.ts";
import { confirmPlan, promptUser } from "#agent/cli/support/prompt.ts";
import { leaveCluster } from "#agent/membership/remove-members.ts";
import { recoverCluster } from "#agent/recovery/recover-cluster.ts";
import type { SilentMember } from "#agent/rules/machine-survey.ts";
import type { FullPlan } from "#agent/rules/recovery/confirm-plan.ts";
import { restartCluster } from "#agent/upkeep/restart-cluster.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { RefusedError } from "#lib/errors.ts";
import { runHere } from "../support/run-here.ts";

vi.mock("#agent/api/locate-cluster.ts", { spy: true });
vi.mock("#agent/membership/remove-members.ts");
vi.mock("#agent/recovery/recover-cluster.ts");
vi.mock("#agent/upkeep/restart-cluster.ts");
vi.mock("#agent/cli/support/prompt.ts");

const JOIN_URL = formatJoinUrl("http://127.0.0.1:1", new TokenKey());

beforeEach(() => {
  vi.clearAllMocks();
  vi.mocked(locateCluster).mockResolvedValue({ clusterId: "c1", members: [], protections: [] });
  vi.mocked(restartCluster).mockImplementation((io) => io.confirmPlan());
  vi.mocked(recoverCluster).mockImplementation((io) => io.confirmPlan({} as FullPlan));
});

async function run(command: string): Promise<void> {
  expect(await runHere([...command.split(" "), `--join-url=${JOIN_URL}`])).toMatchObject({ code: 0 });
}

test.for([
  ["restart", { force: false }],
  ["restart --yes --name m2", { name: "m2", force: false }],
  ["restart --force", { force: true }],
] as const)("`quorate %s` requests %j", async ([command, request]) => {
  await run(command);
  expect(vi.mocked(restartCluster).mock.lastCall?.[1]).toEqual(request);
});

test.for([
  ["leave --name m2", { name: "m2", isOwn: false, force: false }],
  ["leave --name m2 --force", { name: "m2", isOwn: false, force: true }],
] as const)("`quorate %s` requests %j", async ([command, request]) => {
  await run(command);
  expect(vi.mocked(leaveCluster).mock.lastCall?.[2]).toEqual(request);
});

const RESTORE = {
  gone: [],
  time: "latest",
  skipsBackup: false,
  usersFromBackup: false,
  leasesFromBackup: false,
};

test.for([
  ["recover --yes", { gone: [] }],
  ["recover --gone m2,m3 --from m1", { gone: ["m2", "m3"], from: "m1" }],
  ["recover --size 5 --machine a", { gone: [], size: 5 }],
  [
    "restore --time latest --skip-backup --backup-from /b",
    { ...RESTORE, skipsBackup: true, origin: { location: "/b" } },
  ],
  ["restore --revision 7", { ...RESTORE, revision: 7 }],
  ["restore --time latest --users-from-backup", { ...RESTORE, usersFromBackup: true }],
  ["restore --time latest --leases-from-backup", { ...RESTORE, leasesFromBackup: true }],
  ["restore --time 2026-01-31T08:00:00Z", { ...RESTORE, time: Date.UTC(2026, 0, 31, 8) }],
] as const)("`quorate %s` requests %j", async ([command, request]) => {
  await run(command);
  expect(vi.mocked(recoverCluster).mock.lastCall?.[1]).toEqual(request);
});

test.for(["restart", "restart --force", "recover", "restore --time latest"])(
  "`quorate %s` asks for confirmation unless --yes is set",
  async (command) => {
    await run(`${command} --yes`);
    expect(confirmPlan).not.toHaveBeenCalled();
    await run(command);
    expect(confirmPlan).toHaveBeenCalledOnce();
  },
);

test.for([
  ["recover", "m2", true],
  ["recover", "yes", false],
  ["recover --yes", "m2", false],
] as const)("`quorate %s` with the input %s declares m2 gone: %s", async ([command, input, isGone]) => {
  vi.mocked(promptUser).mockResolvedValue(input);
  await run(command);
  const io = vi.mocked(recoverCluster).mock.lastCall?.[0];
  expect(await io?.confirmGone({ label: "m2" } as SilentMember)).toBe(isGone);
});

test("`quorate restore --from-cluster` reads the backups with the other cluster's keys", async () => {
  const other = new TokenKey();
  await run(`restore --time latest --backup-from /b --from-cluster ${formatJoinUrl("http://a", other)}`);
  expect(vi.mocked(recoverCluster).mock.lastCall?.[1].origin).toEqual({
    location: "/b",
    keys: deriveBackupKeys(other),
  });
});

test("restart, recover and leave use their time limits and --machine", async () => {
  const addresses = ["a:2384"];
  await run("restart --machine a --min-ready 7s --timeout 9s");
  expect(vi.mocked(restartCluster).mock.lastCall?.[0]).toMatchObject({
    addresses,
    minReadyMs: 7000,
    timeoutMs: 9000,
  });
  await run("recover --machine a --wait 3s");
  expect(vi.mocked(recoverCluster).mock.lastCall?.[0]).toMatchObject({ addresses, waitMs: 3000 });
  await run("leave --name m2 --machine a --timeout 9s");
  expect(vi.mocked(leaveCluster).mock.lastCall?.slice(0, 2)).toMatchObject([
    { timeoutMs: 9000, skipsReport: true },
    { token: undefined, agents: { addresses } },
  ]);
});

test("`quorate leave` only sends a password to members without TLS if --insecure-transport is set", async () => {
  const { stderr } = await runHere(["leave", "--name=m2", "--user=root:a", `--join-url=${JOIN_URL}`]);
  expect(stderr).toContain("would go to any machine");
  await run("leave --name=m2 --user=root:a --insecure-transport");
});

test.for([
  ["recover --size 5 --label a", "token_unknown", [{ size: 5, label: "a", foundUntil: 0 }]],
  ["recover --size 5", "token_deleted", []],
  ["recover --size 5 --machine a", "token_unknown", []],
  ["recover", "token_unknown", []],
] as const)("`quorate %s` responds to %s by creating the tokens %j", async ([command, code, created]) => {
  vi.spyOn(SignedToken.prototype, "read").mockRejectedValue(new RefusedError(code, "no token"));
  const post = vi
    .spyOn(SignedToken.prototype, "post")
    .mockResolvedValue({ descriptor: undefined, registrations: [], report: undefined });
  await run(command);
  expect(post.mock.calls.flat()).toMatchObject(created);
});
