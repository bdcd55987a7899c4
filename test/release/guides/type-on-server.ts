/** Builds the packages, and types sessions that are marked `on server` into a freshly booted one. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { findMisfit } from "#scripts/package/node-fit.ts";
import { etcd36, etcd37, type Found, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { bootServer } from "#test/support/lab/server.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { Shell } from "#test/support/lab/shell.ts";
import type { ShellSession } from "#test/support/lab/typed.ts";
import { type Mismatch, typeStrictly } from "#test/support/lab/typist.ts";

const ROOT = join(import.meta.dirname, "../../..");
export const PREVIOUS_RELEASE = join(ROOT, ".cache/previous-release");
const PREVIOUS = join(PREVIOUS_RELEASE, "release");
export const INSTALL_PAGE = "docs/start/install.md";
export const LAN_PAGE = "docs/host/lan.md";
const INTERNET = requireBoth(findProgram("pebble", ["/usr/bin"]), findProgram("unbound", ["/usr/sbin"]));
const NEWEST_ETCD = [etcd37, etcd36].find((each) => each.type === "found")?.value.etcd;
const ETCD_MOUNT = NEWEST_ETCD === undefined ? {} : { etcd: dirname(NEWEST_ETCD) };
const SETUP = readFileSync(join(import.meta.dirname, "server-setup.sh"), "utf8");

/** The documents name releases, but some tests install test builds, whose versions end in "-test". */
export function nameTestBuilds(text: string, folders: readonly string[]): string {
  const files = folders.flatMap((folder) => readdirSync(folder));
  const versions = files.flatMap((file) => /^quorate_(.+)-test_/.exec(file)?.[1] ?? []);
  return text.replaceAll(/(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)/g, (each) =>
    versions.includes(each) ? `${each}-test` : each,
  );
}

/** Skips a test under a Node that `npm run package` would replace with a download. */
export function requireFittingNode(context: TestContext): void {
  const misfit = findMisfit();
  if (misfit !== undefined) context.skip(`the packages cannot include this Node, because it ${misfit}`);
}

/** Returns the arguments of `unshare` that run a source tree's packaging in a network that has only loopback. */
export function packageOffline(flags: readonly string[], root = ROOT): string[] {
  const script = [process.execPath, join(root, "scripts/package.ts"), "--compression=0", "--output=packages"];
  return [...UNSHARE, "sh", "-c", 'ip link set lo up && exec "$@"', "offline", ...script, ...flags];
}

/** Builds packages, and returns their folder. */
export async function buildRelease(lab: Lab, flags: readonly string[] = [], root = ROOT): Promise<string> {
  await lab.ok("unshare", packageOffline(flags, root), { patienceMs: LONG_WAIT_TIMEOUT_MS });
  return join(lab.dir, "packages");
}

/** Builds the test packages of a source tree, and returns their folder. */
export function buildPackages(lab: Lab, format: "deb" | "image", root = ROOT): Promise<string> {
  return buildRelease(lab, ["--test-build", `--only=${format}`], root);
}

/** Declares a test for each session. */
export function typeOnServer(sessions: readonly ShellSession[], servers: Found<string>): void {
  const packages = shareAcrossTests((release) => buildRelease(release));

  for (const { name, text } of sessions) {
    test(`${name}: its commands work on a server`, async (context) => {
      requireFittingNode(context);
      if (needsPrevious(text) && !existsSync(PREVIOUS)) context.skip("run scripts/build-previous-release.sh");
      if (text.includes("start_internet") && INTERNET.type === "missing") context.skip(INTERNET.reason);
      const [lab, cgroup] = openLab(context, servers);
      expect(await typeOnNewServer(lab, cgroup, await packages(lab), text)).toBeUndefined();
    });
  }
}

const needsPrevious = (text: string): boolean => text.includes("install_previous");

/** Boots a server that has the packages of the folder `release`, and types a session into it. */
export async function typeOnNewServer(
  lab: Lab,
  cgroup: string,
  release: string,
  text: string,
): Promise<Mismatch | undefined> {
  const previous = needsPrevious(text) ? { previous: PREVIOUS } : {};
  const mounts = { release, deploy: join(ROOT, "deploy"), usr: "/usr", ...ETCD_MOUNT, ...previous };
  const shell = new Shell(lab, await bootServer(lab, cgroup, mounts), {});
  const testBuilds = Object.values(previous);
  expect(await shell.run(nameTestBuilds(SETUP, testBuilds))).toBe("");
  const surprise = await typeStrictly(shell, nameTestBuilds(text, testBuilds));
  if (surprise !== undefined) console.error(await shell.run("journalctl --lines 20 | cut -c -300"));
  return surprise;
}
