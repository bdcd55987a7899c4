/** The procedure of docs/cluster/replace-secret.md, and what each credential reaches before and after it. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { requireJoinUrl } from "#client/signed/join-url.ts";
import { ETCDS, etcd36, etcd37, quorateNode } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { abbreviateToken } from "#wire/signed/messages.ts";
import { Application } from "./application.ts";
import { FOUNDERS, type Secrets, Site } from "./site.ts";

const PORTS = [2379, 2380, 2384];

/** Issues a certificate as anybody who has the secret could, and returns its folder. */
function forge(lab: Lab, site: Site, joinUrl: string, purpose: "peer CA" | "client CA"): string {
  const authority = new DerivedAuthority(requireJoinUrl(joinUrl).key, purpose);
  const hosts = ["127.0.0.1", site.getAddress(1)];
  const { cert, key } = authority.issue({ commonName: "root", hosts, usages: ["client"] });
  const folder = join(lab.dir, purpose);
  mkdirSync(folder);
  writeFileSync(join(folder, "cert.pem"), cert);
  writeFileSync(join(folder, "key.pem"), key);
  return folder;
}

/** The ports that give any HTTP response. An intruder does not verify the server. */
async function listOpenPorts(lab: Lab, site: Site, folder?: string): Promise<readonly number[]> {
  const identity = folder === undefined ? [] : ["--cert", `${folder}/cert.pem`, "--key", `${folder}/key.pem`];
  const results = await Promise.all(
    PORTS.map((port) =>
      lab.run("curl", ["-sk", "--http1.1", ...identity, `https://${site.getAddress(1)}:${port}/version`]),
    ),
  );
  return PORTS.filter((_, at) => results[at]?.code === 0);
}

test.for([...ETCDS, ["etcd 3.6", etcd36], ["etcd 3.7", etcd37], ["quorate node", quorateNode]] as const)(
  "%s keeps every acknowledged write while its secret is replaced, and the old secret then reaches nothing",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const service = await Quorate.start(lab);
    const site = new Site(lab, kind, service);
    const old = await site.found();
    await site.ok([old], "credentials", "--name=app", "--dir=old-app");
    const application = new Application(
      FOUNDERS.map((n) => `https://${site.getAddress(n)}:2379`),
      join(lab.dir, "old-app"),
    );
    lab.onClose(() => application.stop());
    const intruders = [
      undefined,
      "old-app",
      forge(lab, site, old, "client CA"),
      forge(lab, site, old, "peer CA"),
    ];
    const tryIntruders = () => Promise.all(intruders.map((folder) => listOpenPorts(lab, site, folder)));

    const fresh = await site.createJoinUrl([old], "adopt");
    const both: Secrets = [fresh, old];
    const restart = async (n: number, secrets: Secrets) => {
      await site.start(n, secrets);
      const { rotation } = await site.awaitStatus(both);
      const before = application.acknowledged.length;
      await expect.poll(() => application.acknowledged.length).toBeGreaterThan(before);
      return rotation;
    };
    expect(await restart(1, both)).toMatchObject({ safeSteps: [1], remaining: ["m2", "m3"] });
    expect(await restart(2, both)).toMatchObject({ safeSteps: [1], remaining: ["m3"] });
    expect(await restart(3, both)).toMatchObject({ step: 2 });
    expect(await tryIntruders()).toEqual([[], [2379], [2379], [2380, 2384]]);

    await site.ok(both, "credentials", "--name=app", "--dir=new-app");
    application.credentials = join(lab.dir, "new-app");
    // A client that finds the members by SRV records expects the token's DNS name in their certificates.
    for (const [joinUrl, folder] of [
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
      const url = `https://${await service.fetchDomain(joinUrl)}:2379/version`;
      await lab.ok("curl", [
        "-sS",
        "--http1.1",
        "--noproxy",
        "*",
        "--connect-to",
        `::${site.getAddress(1)}:`,
        ...files,
        url,
      ]);
    }
    await site.awaitStatus(both, ({ rotation }) => rotation?.safeSteps.includes(3));

    expect(await restart(1, [fresh])).toMatchObject({ safeSteps: [3], remaining: ["m2", "m3"] });
    expect(await restart(2, [fresh])).toMatchObject({ safeSteps: [3], remaining: ["m3"] });
    expect(await restart(3, [fresh])).toMatchObject({ step: "done" });
    await application.stop();
    const stored = new Set(
      (await site.ok([fresh], "ctl", "get", "--prefix", "--keys-only", "written/")).split("\n"),
    );
    expect(application.acknowledged.filter(({ key }) => !stored.has(key))).toEqual([]);
    await context.annotate(
      `${application.acknowledged.length} writes; the longest pause was ${application.longestPauseMs} ms`,
    );

    expect(await tryIntruders()).toEqual([[], [], [], []]);
    expect(await listOpenPorts(lab, site, "new-app")).toEqual([2379]);
    await site.ok([old], "backup", "fetch", `--backup-from=${site.backups}`, "old.db");
    expect(await site.ok(both, "adopt", "--finish", `--delete-backups=${site.backups}`)).toMatch(
      /Deleted [1-3] old backup/,
    );
    const oldToken = abbreviateToken(requireJoinUrl(old).key.token);
    expect(readdirSync(site.backups).filter((name) => name.includes(oldToken))).toEqual([]);
    expect((await site.run([old], "backup", "list", `--backup-from=${site.backups}`)).output).toContain(
      "has no backup",
    );
    await site.ok([fresh], "backup", "fetch", `--backup-from=${site.backups}`, "new.db");
  },
);
