/** Root's commands in a folder that belongs to a weaker user. The tests change this process's user for a moment. */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  lchownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { findLocalAgent } from "#agent/api/local-agent.ts";
import { openAgentAccess, openMemberAccess } from "#agent/api/operator-access.ts";
import { writePortRecord } from "#agent/api/port-record.ts";
import { readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { writeCredentials } from "#agent/tls/write-credentials.ts";
import { withStoppedMember } from "#cli/ctl/stopped-member.ts";
import { InstalledService } from "#cli/support/installed-service.ts";
import { collectServiceFiles, restoreServiceFiles } from "#discovery/registry/sqlite/service-files.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { readForeignFile, withPinnedFolder } from "#lib/files/foreign-files.ts";
import { createAuthority, getKeyPairFiles, issuePair, renewCertificate } from "#net/pki/authority.ts";
import { linux, rootUser } from "#test/support/host/features.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const USER = 54_321;
const DAY_MS = 86_400_000;
const KEY = new TokenKey();
const NOT_FOLLOWED = /is a link that user 54321 has made/;

/** Creates the user's folder, and a folder with a CA and a certificate that only root can read. */
async function createSite() {
  const base = createTemporaryFolder();
  chmodSync(base, 0o755);
  const home = join(base, "home");
  mkdirSync(home);
  chownSync(home, USER, USER);
  const secrets = join(base, "secrets");
  const authority = await createAuthority(secrets, "CA", DAY_MS, new Date());
  const files = getKeyPairFiles(secrets, "root");
  await issuePair(
    authority,
    files,
    { commonName: "root", hosts: [], usages: ["client"] },
    DAY_MS,
    new Date(),
  );
  const link = (name: string, target: string): string => {
    symlinkSync(target, join(home, name));
    lchownSync(join(home, name), USER, USER);
    return join(home, name);
  };
  return { home, secrets, authority, files, link };
}

type Site = Awaited<ReturnType<typeof createSite>>;

describe("root in a user's folder", () => {
  beforeEach((context) => {
    requireFound(context, linux);
    requireFound(context, rootUser);
  });

  test.for<[string, (site: Site) => unknown]>([
    [
      "the directory for credentials",
      ({ link, secrets }) =>
        writeCredentials(KEY, { dir: join(link("tls", secrets), "app"), name: "app", validityMs: DAY_MS }),
    ],
    [
      "a certificate to renew",
      ({ link, authority, files }) =>
        renewCertificate(authority, link("app.pem", files.certFile), new Date()),
    ],
    [
      "the admin key for a backup",
      ({ link, home, files }) => {
        link("admin.key", files.keyFile);
        return collectServiceFiles(home);
      },
    ],
    [
      "the admin key to send to the service",
      ({ link, home, files }) => {
        const settings = join(home, "discovery.env");
        writeFileSync(settings, `QUORATE_ADMIN_KEY=${link("admin.key", files.keyFile)}\n`);
        return InstalledService.find({ settings, dataDir: home })?.readAdminKey();
      },
    ],
    [
      "the folder for a restored ACME key",
      ({ link, home, secrets }) => {
        link("acme", secrets);
        return restoreServiceFiles([{ path: "acme/ca/account.key", content: Buffer.from("key") }], home);
      },
    ],
    [
      "the agent's socket",
      ({ link, home, files }) => {
        mkdirSync(join(home, "agent"));
        link("agent/agent.sock", files.keyFile);
        return findLocalAgent(KEY, home);
      },
    ],
    [
      "the lock of a stopped member",
      ({ link, home, secrets }) => {
        mkdirSync(join(home, "member/snap"), { recursive: true });
        link("member/lock", join(secrets, "nologin"));
        return withStoppedMember({ dataDir: home, walDir: "" }, () => Promise.resolve());
      },
    ],
  ])("does not follow that user's link in place of %s", async ([, run]) => {
    const site = await createSite();
    const before = readdirSync(site.secrets);
    await expect(Promise.resolve(site).then(run)).rejects.toThrow(NOT_FOLLOWED);
    expect(readdirSync(site.secrets)).toEqual(before);
  });

  test("follows root's links, and the user's links to the user's own files", async () => {
    const { home, files, link } = await createSite();
    writeFileSync(join(home, "own"), "own");
    chownSync(join(home, "own"), USER, USER);
    expect(readForeignFile(link("to-own", "../home/own")).content.toString()).toBe("own");
    const toKey = link("to-key", files.keyFile);
    expect(() => readForeignFile(toKey)).toThrow(`chown -h root ${toKey}`);
    lchownSync(toKey, 0, USER);
    expect(readForeignFile(toKey).content).toEqual(readFileSync(files.keyFile));
  });

  test("stays in a folder that the user replaces with a link after the check", async () => {
    const { home, secrets, link } = await createSite();
    mkdirSync(join(home, "tls"));
    withPinnedFolder(join(home, "tls/new.pem"), (path) => {
      renameSync(join(home, "tls"), join(home, "moved"));
      link("tls", secrets);
      writeFileSync(path, "");
    });
    expect(readdirSync(join(home, "moved"))).toEqual(["new.pem"]);
  });

  test("leaves renewed credentials with that user", async () => {
    const request = { dir: (await createSite()).home, name: "app", validityMs: DAY_MS };
    const { certFile } = await writeCredentials(KEY, request);
    chownSync(certFile, USER, USER);
    await writeCredentials(KEY, request);
    expect(statSync(certFile)).toMatchObject({ uid: USER, gid: USER });
  });

  test("uses a TLS key from an agent's record only if the agent's user can read it", async () => {
    const { home, secrets, authority, files } = await createSite();
    const { certFile, keyFile } = files;
    mkdirSync(join(home, "agent"));
    writeFileSync(join(home, "agent/agent.sock"), "");
    await writePortRecord(home, {
      token: KEY.token,
      peerFiles: { ...files, caFile: authority.caFile },
      clientFiles: { cacert: authority.caFile, cert: certFile, key: keyFile, insecureSkipTlsVerify: false },
    });
    chownSync(join(home, "agent/port.json"), USER, USER);
    const noFlags = { peerCacert: "", peerCert: "", peerKey: "", dataDir: home };
    const uses = [
      async () => (await openAgentAccess(KEY, noFlags)).openTls(),
      () => openMemberAccess(KEY, readEtcdctlCredentials({}), findLocalAgent(KEY, home)),
    ];

    // Root's group must not count either.
    chmodSync(secrets, 0o755);
    chmodSync(keyFile, 0o640);
    for (const use of uses) await expect(use()).rejects.toThrow("names a TLS file that its user cannot read");
    const named = await openAgentAccess(KEY, { ...noFlags, peerCert: certFile, peerKey: keyFile });
    await expect(named.openTls()).resolves.toBeDefined();
    chownSync(keyFile, 0, USER);
    for (const use of uses) await expect(use()).resolves.toBeDefined();
    expect([process.geteuid?.(), process.getegid?.()]).toEqual([0, process.getgid?.()]);
  });
});

test.for(["cacert", "cert", "key"])(
  "a pipe that the agent's record names as its %s is not read",
  async (field) => {
    const dataDir = createTemporaryFolder();
    const pipe = join(dataDir, "pipe");
    execFileSync("mkfifo", [pipe]);
    const file = import.meta.filename;
    const clientFiles = { cacert: file, cert: file, key: file, insecureSkipTlsVerify: false, [field]: pipe };
    const peerFiles = { caFile: clientFiles.cacert, certFile: clientFiles.cert, keyFile: clientFiles.key };
    mkdirSync(join(dataDir, "agent"));
    await writePortRecord(dataDir, { token: KEY.token, clientFiles, peerFiles });
    const values = { peerCacert: "", peerCert: "", peerKey: "", dataDir, allowsStoppedAgent: true };
    const { openTls, local } = await openAgentAccess(KEY, values);
    await expect(openTls()).rejects.toThrow("pipe is not a regular file");
    await expect(openMemberAccess(KEY, readEtcdctlCredentials({}), local)).rejects.toThrow(
      "pipe is not a regular file",
    );
  },
);
