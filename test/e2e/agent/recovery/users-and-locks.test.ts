import { expect, test } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a restore keeps the users on and a released lock released, can be undone, and gives the backup's on request", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "derived" });
  const [a] = await cluster.found({ name: "a", env: cluster.backupEnv });
  const ctl = (command: string): Promise<string> => cluster.etcdctl(a, ...command.split(" "));
  const grant = async (): Promise<string> => (await ctl("lease grant 600")).split(" ")[1] ?? "";
  const restore = (...flags: string[]) => cluster.operate("restore", "--yes", ...flags);
  const read = () => Promise.all(["key", "leader", "unlocked", "session"].map((key) => cluster.get(a, key)));

  const [revoked, lasting] = [await grant(), await grant()];
  await ctl(`put leader old --lease=${revoked}`);
  for (const key of ["unlocked", "session"]) await ctl(`put ${key} old --lease=${lasting}`);
  const before = `--revision=${await cluster.put(a, "key", "old")}`;
  await cluster.awaitReport([a]);
  expectExit(await cluster.operate("backup now"), 0, /REVISION/);

  await ctl(`lease revoke ${revoked}`);
  await ctl("del unlocked");
  await ctl(`put leader new --lease=${await grant()}`);
  const after = `--revision=${await cluster.put(a, "key", "new")}`;
  await cluster.addRootUser(a);
  await ctl("auth enable");

  expectExit(
    await restore(before),
    0,
    /present users and roles stay.*--users-from-backup.*"user root".*2 keys \("leader", "unlocked"\).*--leases-from-backup.*Done/s,
  );
  expect(await read()).toEqual(["old", undefined, undefined, "old"]);
  expect(await ctl("auth status")).toContain("Status: true");
  expect(await ctl(`lease timetolive ${revoked}`)).toContain("already expired");
  expect(await ctl(`lease timetolive --keys ${lasting}`)).toMatch(/TTL\(600s\).*\[session\]/);

  expectExit(await restore(after), 0, /Done/);
  expect(await read()).toEqual(["new", undefined, undefined, "old"]);
  expect(await ctl("auth status")).toContain("Status: true");

  expectExit(
    await restore(before, "--users-from-backup", "--leases-from-backup"),
    0,
    /FULL ACCESS.*FORMER HOLDERS.*Done/s,
  );
  expect(await read()).toEqual(["old", "old", "old", "old"]);
  expect(await ctl("auth status")).toContain("Status: false");
});
