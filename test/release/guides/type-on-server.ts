/** Builds the packages, and types sessions that are marked `on server` into a freshly booted one. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { etcd36, etcd37, type Found, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { bootServer } from "#test/support/lab/server.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { Shell } from "#test/support/lab/shell.ts";
import type { ShellSession } from "#test/support/lab/typed.ts";
import { typeStrictly } from "#test/support/lab/typist.ts";

const ROOT = join(import.meta.dirname, "../../..");
export const PREVIOUS_RELEASE = join(ROOT, ".cache/previous-release");
const PREVIOUS = join(PREVIOUS_RELEASE, "release");
export const INSTALL_PAGE = "docs/start/install.md";
const INTERNET = requireBoth(findProgram("pebble", ["/usr/bin"]), findProgram("unbound", ["/usr/sbin"]));
const NEWEST_ETCD = [etcd37, etcd36].find((each) => each.type === "found")?.value.etcd;
const ETCD_MOUNT = NEWEST_ETCD === undefined ? {} : { etcd: dirname(NEWEST_ETCD) };
const SETUP = readFileSync(join(import.meta.dirname, "server-setup.sh"), "utf8");

/** The documents name releases, but the tests install test builds, whose versions end in "-test". */
export function nameTestBuilds(text: string, folders: readonly string[]): string {
  const files = folders.flatMap((folder) => readdirSync(folder));
  const versions = files.flatMap((file) => /^quorate_(.+)-test_/.exec(file)?.[1] ?? []);
  return text.replaceAll(/(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)/g, (each) =>
    versions.includes(each) ? `${each}-test` : each,
  );
}

/** Builds the test packages of a source tree, and returns their folder. */
export async function buildPackages(lab: Lab, format: "all" | "deb" | "image", root = ROOT): Promise<string> {
  const flags = ["--test-build", "--compression=0", "--output=packages", `--only=${format}`];
  await lab.ok(process.execPath, [join(root, "scripts/package.ts"), ...flags], {
    patienceMs: LONG_WAIT_TIMEOUT_MS,
  });
  return join(lab.dir, "packages");
}

/** Declares a test for each session. */
export function typeOnServer(sessions: readonly ShellSession[], servers: Found<string>): void {
  const packages = shareAcrossTests((release) => buildPackages(release, "all"));

  for (const { name, text } of sessions) {
    test(`${name}: its commands work on a server`, async (context) => {
      const needsPrevious = text.includes("install_previous");
      if (needsPrevious && !existsSync(PREVIOUS)) context.skip("run scripts/build-previous-release.sh");
      if (text.includes("start_internet") && INTERNET.type === "missing") context.skip(INTERNET.reason);
      const [lab, cgroup] = openLab(context, servers);
      const mounts = {
        release: await packages(lab),
        deploy: join(ROOT, "deploy"),
        usr: "/usr",
        ...ETCD_MOUNT,
      };
      const place = await bootServer(lab, cgroup, needsPrevious ? { ...mounts, previous: PREVIOUS } : mounts);
      const shell = new Shell(lab, place, {});
      const folders = needsPrevious ? [mounts.release, PREVIOUS] : [mounts.release];
      expect(await shell.run(nameTestBuilds(SETUP, folders))).toBe("");
      const surprise = await typeStrictly(shell, nameTestBuilds(text, folders));
      if (surprise !== undefined) console.error(await shell.run("journalctl --lines 20 | cut -c -300"));
      expect(surprise).toBeUndefined();
    });
  }
}
