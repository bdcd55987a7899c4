/** The procedure of docs/cluster/replace-secret.md, and what each credential reaches before and after it. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import { awaitBackup } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitStatus } from "#test/support/lab/fleet/operator.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { Application } from "./application.ts";
import { createNewSecret, type Secrets } from "./secrets.ts";

const PORTS = [2379, 2380, 2384];

/** Issues a certificate as anybody who has the secret could, and returns its folder. */
async function forge(
  lab: Lab,
  host: Host,
  joinUrl: string,
  purpose: "peer CA" | "client CA",
): Promise<string> {
  const authority = new DerivedAuthority(requireJoinUrl(joinUrl).key, purpose);
  const hosts = ["127.0.0.1", host.address];
  const { cert, key } = await authority.issue({ commonName: "root", hosts, usages: ["client"] });
  const folder = join(lab.dir, purpose);
  mkdirSync(folder);
  writeFileSync(join(folder, "cert.pem"), cert);
  writeFileSync(join(folder, "key.pem"), key);
  return folder;
}

/** The ports that give any HTTP response. An intruder does not verify the server. */
async function listOpenPorts(lab: Lab, host: Host, folder?: string): Promise<readonly number[]> {
  const identity = folder === undefined ? [] : ["--cert", `${folder}/cert.pem`, "--key", `${folder}/key.pem`];
  const results = await Promise.all(
    PORTS.map((port) =>
      lab.run("curl", ["-sk", "--http1.1", ...identity, `https://${host.address}:${port}/version`]),
    ),
  );
  return PORTS.filter((_, at) => results[at]?.code === 0);
}

test.for(selectPrograms("etcd 3.6", "etcd 3.5", "etcd 3.4", "etcd 3.7", "quorate node"))(
  "%s keeps every acknowledged write while its secret is replaced, and the old secret then reaches nothing",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const fleet = await Fleet.open(lab, kind, 3);
    fleet.image = { env: fleet.backupEnv };
    const hosts = await fleet.found("m1", "m2", "m3");
    const [m1, m2, m3] = hosts;
    await awaitBackup(fleet.backups, 1);
    await fleet.succeed("credentials", "--name=app", "--dir=old-app");
    const application = new Application(
      hosts.map(({ clientUrl }) => clientUrl),
      join(lab.dir, "old-app"),
    );
    lab.onClose(() => application.stop());
    const intruders = [
      undefined,
      "old-app",
      await forge(lab, m1, fleet.joinUrl, "client CA"),
      await forge(lab, m1, fleet.joinUrl, "peer CA"),
    ];
    const tryIntruders = () => Promise.all(intruders.map((folder) => listOpenPorts(lab, m1, folder)));

    const { old, both, fresh } = await createNewSecret(fleet);
    const restart = async (host: Host, secrets: Secrets) => {
      await secrets.giveTo(host);
      const { rotation } = await both.awaitHealthy();
      const before = application.acknowledged.length;
      await expect.poll(() => application.acknowledged.length).toBeGreaterThan(before);
      return rotation;
    };
    expect(await restart(m1, both)).toMatchObject({ safeSteps: [1], remaining: ["m2", "m3"] });
    expect(await restart(m2, both)).toMatchObject({ safeSteps: [1], remaining: ["m3"] });
    expect(await restart(m3, both)).toMatchObject({ step: 2 });
    expect(await tryIntruders()).toEqual([[], [2379], [2379], [2380, 2384]]);

    await both.succeed("credentials", "--name=app", "--dir=new-app");
    application.credentials = join(lab.dir, "new-app");
    // A client that finds the members by SRV records expects the token's DNS name in their certificates.
    for (const [{ joinUrl }, folder] of [
      [old, "old-app"],
      [fresh, "new-app"],
    ] as const) {
      const files = [
        "--cacert",
        `${folder}/ca.pem`,
        "--cert",
        `${folder}/cert.pem`,
        "--key",
        `${folder}/key.pem`,
      ];
      const url = `https://${await fleet.service.fetchDomain(joinUrl)}:2379/version`;
      await lab.ok("curl", [
        "-sS",
        "--http1.1",
        "--noproxy",
        "*",
        "--connect-to",
        `::${m1.address}:`,
        ...files,
        url,
      ]);
    }
    await awaitStatus(both, ({ rotation }) => expect(rotation?.safeSteps).toContain(3));

    expect(await restart(m1, fresh)).toMatchObject({ safeSteps: [3], remaining: ["m2", "m3"] });
    expect(await restart(m2, fresh)).toMatchObject({ safeSteps: [3], remaining: ["m3"] });
    expect(await restart(m3, fresh)).toMatchObject({ step: "done" });
    await application.stop();
    const stored = new Set(
      (await fresh.succeed("ctl", "get", "--prefix", "--keys-only", "written/")).split("\n"),
    );
    expect(application.acknowledged.filter(({ key }) => !stored.has(key))).toEqual([]);
    await context.annotate(
      `${application.acknowledged.length} writes; the longest pause was ${application.longestPauseMs} ms`,
    );

    expect(await tryIntruders()).toEqual([[], [], [], []]);
    expect(await listOpenPorts(lab, m1, "new-app")).toEqual([2379]);
    await old.succeed("backup", "fetch", `--backup-from=${fleet.backups}`, "old.db");
    expect(await both.succeed("adopt", "--finish", `--delete-backups=${fleet.backups}`)).toMatch(
      /Deleted [1-3] old backup/,
    );
    const oldToken = abbreviateToken(requireJoinUrl(old.joinUrl).key.token);
    expect(readdirSync(fleet.backups).filter((name) => name.includes(oldToken))).toEqual([]);
    expect((await old.operate("backup", "list", `--backup-from=${fleet.backups}`)).output).toContain(
      "has no backup",
    );
    await fresh.succeed("backup", "fetch", `--backup-from=${fleet.backups}`, "new.db");
  },
);
