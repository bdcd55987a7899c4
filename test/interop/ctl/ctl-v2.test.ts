/**
 * Compares `ETCDCTL_API=2 quorate ctl` with etcdctl 3.4 against one etcd. The same commands must give the same output
 * and exit code. `$D` names a directory, role and user that differ between the two.
 */
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34 } from "#test/support/lab/binaries.ts";
import { READY, startAgain, startLoner } from "#test/support/lab/etcd.ts";
import { HERE, type Lab, openLab } from "#test/support/lab/lab.ts";
import { PIPES, Shell } from "#test/support/lab/shell.ts";
import { hostedCtl } from "./host.ts";

const KEYS = `
set /$D/a one
get /$D/a
-o extended get /$D/a
-o json get /$D/a
-o extended set /$D/a two
-o json set /$D/a '<three>&é"'
set /$D/a x --swap-with-value y
set /$D/a four --swap-with-value '<three>&é"'
set /$D/a x --swap-with-index 1
set --ttl 100 /$D/ttl x
-o json get /$D/ttl
-o extended get /$D/ttl
get /$D
get /$D/none
-o json get /$D/none
get
set /$D/a
set /$D/p <<<piped
get /$D/p
mk /$D/a x
mk /$D/b x
mk /$D/q/r x --in-order
update /$D/none x
update /$D/b two
mkdir /$D/d
mkdir /$D/d
setdir /$D/d --ttl 50
-o json updatedir /$D/d
updatedir /$D/none
mkdir
ls /$D --sort
ls /$D --sort --recursive -p
ls -r /$D/a
-o json ls --sort -q /$D
ls /$D/none
get /
rm /$D/b --with-value x
rm /$D/b --with-index 1
rm /$D/b
rm /$D/d
rm --dir /$D/d
rmdir /$D
-o json rm /$D/ttl
watch /$D/a --after-index 1
watch /$D --recursive --after-index 1
-o extended watch /$D/a --after-index 1
watch
exec-watch --after-index 1 -- sh -c 'echo $ETCD_WATCH_ACTION $ETCD_WATCH_KEY $ETCD_WATCH_VALUE $ETCDCTL_API; kill -INT $PPID' /$D/p
exec-watch --after-index 1 -- not-a-program /$D/p
exec-watch /$D/a
--debug set '/$D/x y?' 'a b*&'
--no-sync --peers $ETCDCTL_ENDPOINTS get '/$D/x y?'
--output nonsense get /$D/a
member list
member list x
member remove 123
member add x
member update 123 http://127.0.0.1:3
member update 123 x
cluster-health
--endpoints http://127.0.0.1:1 cluster-health
--endpoints http://127.0.0.1:1 get /a
--no-sync --endpoints http://127.0.0.1:1,http://127.0.0.1:1 get /a
--no-sync --endpoints http://127.0.0.1:1 rm /a
rm --recursive /$D
`;

/** This script cleans up after itself, because both clients run it in turn. */
const USERS = `
user add root:secret
user add root:secret
user get root
user get nobody
user list
user add
user list x
role add r
role add r
role grant r --path /x/* --rw
role grant r --path /y --read
role grant r --path /x/* --rw
role grant r --path y --read
role grant r --path /y
role grant r --read
role get r
role get none
role list
user add u:pw
user grant u --roles r
user grant u
user get u
auth enable
get /
-u u:pw set /x/1 one
-u u:pw get /x/1
-u u:pw set /y x
-u u:wrong get /x/1
-u root:secret rm /x/1
-u root:secret auth disable
auth disable
auth enable x
user revoke u --roles r
user get u
role revoke r --path /x/* --read
role revoke r --path /x/* --read
role remove r
role remove r
user remove u
user remove u
user remove root
role remove guest
`;

test("the same lines print the same, and a backup starts", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const member = await startLoner(lab, etcd, "m1");
  const theirs = typist(lab, member.clientUrl, "D1", etcd.etcdctl);
  const ours = typist(lab, member.clientUrl, "D2", await hostedCtl(lab));
  const [expected, actual] = await Promise.all([theirs(KEYS), ours(KEYS)]);
  expect(actual).toBe(expected);
  const expectedOfUsers = await theirs(USERS);
  expect(await ours(USERS)).toBe(expectedOfUsers);

  await ours("set /kept old");
  await lab.ok(etcd.etcdctl, ["--endpoints", member.clientUrl, "put", "kept", "new"]);
  await member.program.stop("SIGTERM");
  expect(await ours(`backup --with-v3 --data-dir ${member.dataDir} --backup-dir copy`)).toMatch(
    /^.*\n\(exit 0\)\n$/,
  );
  const flags = ["--force-new-cluster"];
  const again = await startAgain(lab, etcd, member, { flags, dataDir: join(lab.dir, "copy") });
  await again.program.says(READY);
  expect(await ours("get /kept")).toContain("\nold\n");
  expect(await lab.ok(etcd.etcdctl, ["--endpoints", member.clientUrl, "get", "kept"])).toBe("kept\nnew");
});

/** @returns a function that runs commands and resolves with their output and exit codes. */
function typist(
  lab: Lab,
  url: string,
  directory: string,
  program: string,
): (lines: string) => Promise<string> {
  const shell = new Shell(lab, HERE, { ETCDCTL_API: "2", ETCDCTL_ENDPOINTS: url, D: directory });
  const ready = shell.run(PIPES);
  const patient = `${program} --timeout 60s --total-timeout 60s`;
  return async (lines) => {
    await ready;
    let typed = "";
    for (const line of lines.trim().split("\n")) {
      const printed = await shell.run(`{ ${patient} ${line}; } </dev/null 2>&1; echo "(exit $?)"`);
      typed += `$ ${line}\n${printed}\n`;
    }
    return (
      typed
        // Only quorate prints hints, and a few line endings differ.
        .replaceAll(/^hint: .*\n/gm, "")
        .replaceAll(/(?<!\n)\(exit /g, "\n(exit ")
        // Indexes, times and IDs are masked, but exit codes are not.
        .replaceAll(/(?<!\(exit )\d+/g, "N")
    );
  };
}
