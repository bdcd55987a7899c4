/** A file that a command says it has written survives a power cut right after the command's exit. */
import { createHash } from "node:crypto";
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilHealthy } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";

/** Returns the hash of each file below a folder. */
function hashFiles(folder: string): Record<string, string> {
  const files = globSync("**", { cwd: folder }).filter((file) => statSync(join(folder, file)).isFile());
  const hash = (file: string): string =>
    createHash("sha256")
      .update(readFileSync(join(folder, file)))
      .digest("hex");
  return Object.fromEntries(files.map((file) => [file, hash(file)]));
}

test("keys, join URLs, certificates, snapshots and backups survive a power cut", async (context) => {
  const [lab, [node]] = openLab(context, requireBoth(quorateNode, loopDisks));
  // Without these options, ext4 would cover for some missing syncs by itself.
  const disk = await LoopDisk.open(lab, "disk", "600m", ["noauto_da_alloc", "commit=600"]);
  const service = await Quorate.start(lab, { flags: ["--require-owner-key"] });
  const member = await startMember(lab, node, { name: "a", flags: [] });
  await waitUntilHealthy([member]);
  const env = { QUORATE_SERVER: service.url };

  // Cut the power after each command, because the next command's sync would also save this one's directory entries.
  const runAndCut = async (line: string): Promise<void> => {
    const before = hashFiles(disk.dir);
    await lab.ok("sh", ["-c", `"$0" ${line}`, QUORATE], { env });
    const written = hashFiles(disk.dir);
    expect(written, `${line} has written nothing`).not.toEqual(before);
    await disk.cutPower();
    await disk.powerOn();
    expect.soft(hashFiles(disk.dir), line).toEqual(written);
  };

  await runAndCut("new --owner-key-file disk/owner.key");
  await runAndCut("new 2> disk/printed-owner.key");
  await runAndCut("new --signed > disk/join-url");
  const joinUrl = await service.newSignedToken();
  await runAndCut(`credentials --join-url ${joinUrl} --wait 0s --name app --dir disk/app/tls > disk/app.env`);
  await runAndCut("pki init --dir disk/pki");
  await runAndCut("pki client --dir disk/pki --name app");
  await runAndCut("pki renew --dir disk/pki disk/pki/app-client.pem");
  await runAndCut("pki revoke --dir disk/pki disk/pki/app-client.pem");
  await runAndCut("registry backup --data-dir registry disk/registry.db");
  await runAndCut("registry backup --data-dir registry --to disk/backups/registry");
  await runAndCut("registry backup --backup-from disk/backups/registry disk/fetched.db");
  await runAndCut("registry copy --from disk/fetched.db --to disk/copies/registry");
  await runAndCut(`ctl --endpoints ${member.clientUrl} snapshot save disk/snapshot.db`);
  await runAndCut("ctl snapshot restore disk/snapshot.db --data-dir disk/restored/data");
  await member.program.stop();
  await runAndCut(`ctl snapshot export --data-dir ${member.dataDir} disk/exported.db`);
  await runAndCut(`ctl backup --data-dir ${member.dataDir} --backup-dir disk/copies/member`);
});
