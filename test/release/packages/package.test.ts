/**
 * The output of `npm pack` has the right files, installs in an empty folder, and runs on each supported Node version.
 * A project can import it, and run the examples.
 */
import { cpSync, existsSync, globSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Found, findProgram } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { getFreePort } from "#test/support/ports.ts";

const ROOT = join(import.meta.dirname, "../../..");
/** The supported versions of Node. npm has packages of them for every system. */
const RUNTIMES = ["26"] as const;
/** The Node of Ubuntu 22.04. */
const TOO_OLD = "12";
/** The oldest Node that can import quorate from a clone. */
const OLDEST_IMPORTER = "18";
/** Most of this is better-sqlite3, which has its sources and the binaries of all systems. */
const INSTALLED_BYTES_MAX = 50e6;
const RUNTIME = `node-${process.platform}-${process.arch}`;

const PUBLISHED =
  /^package\/(LICENSE|NOTICE|SECURITY\.md|CHANGELOG\.md|README\.md|package\.json|bin\/.+|deploy\/.+|dist\/[^/]+\.js|dist\/index\.(?:cjs|d\.c?ts)|dist\/licenses\.txt|docs\/.+\.(?:md|png|svg)|migrations\/[^/]+\.sql|public\/.+)$/;
/** npm's errors for an unreachable registry. */
const OFFLINE = /^npm error code (ECONN\w+|ENOTFOUND|EAI_AGAIN|ENETUNREACH|EHOSTUNREACH|ETIMEDOUT)$/m;

/** Packing needs npm and a built checkout. */
const packable: Found<string> = existsSync(join(ROOT, "dist/main.js"))
  ? findProgram("npm")
  : { type: "missing", reason: "npm run build was not run" };

test("a package installs in an empty folder, serves under Node 26, and runs the examples", async (context) => {
  const [lab, npm] = openLab(context, packable);
  const run = async (args: readonly string[], env = {}): Promise<void> => {
    const flags = ["--prefer-offline", "--no-audit", "--no-fund", "--fetch-retry-mintimeout=1000"];
    const { code, output } = await lab.run(npm, [...args, ...flags], {
      env,
      patienceMs: LONG_WAIT_TIMEOUT_MS,
    });
    const [, offline] = OFFLINE.exec(output) ?? [];
    if (offline !== undefined) context.skip(`npm reaches no registry (${offline})`);
    if (code !== 0) throw new Error(`npm ${args.join(" ")} ended with ${code}\n${output}`);
  };
  const findArchive = (name: string): string => globSync(join(lab.dir, `${name}.*.tgz`))[0] ?? "";

  const runtimes = [TOO_OLD, OLDEST_IMPORTER, ...RUNTIMES].map((version) => `${RUNTIME}@${version}`);
  await run(["pack", ROOT, ...runtimes, "--ignore-scripts", "--pack-destination", lab.dir]);
  const files = (await lab.ok("tar", ["-tzf", findArchive("quorate-*")])).split("\n");
  expect(files.filter((file) => !PUBLISHED.test(file))).toEqual([]);

  const withNode = (version: string): { PATH: string } => ({
    PATH: `${join(lab.dir, version)}:${process.env["PATH"]}`,
  });
  for (const version of [TOO_OLD, OLDEST_IMPORTER, ...RUNTIMES]) {
    const folder = join(lab.dir, version);
    mkdirSync(folder);
    const program = ["--strip-components=2", "--occurrence=1", "package/bin/node"];
    await lab.ok("tar", ["-xzf", findArchive(`${RUNTIME}-${version}`), "-C", folder, ...program]);
  }
  const home = join(lab.dir, "global");
  await run(["install", "--global", "--prefix", home, findArchive("quorate-*")], withNode(RUNTIMES[0]));
  expect(Number.parseInt(await lab.ok("du", ["-sk", home]), 10) * 1024).toBeLessThan(INSTALLED_BYTES_MAX);
  expect(globSync("**/config.gypi", { cwd: home })).toEqual([]);
  expect(await lab.run(join(home, "bin/quorate"), ["version"], { env: withNode(TOO_OLD) })).toMatchObject({
    code: 1,
    output: expect.stringMatching(
      /^quorate needs Node 26 or newer, and found v12\S+ install a newer .*\n$/,
    ) as string,
  });

  for (const version of RUNTIMES) {
    const env = withNode(version);
    expect(await lab.ok("node", ["--version"], { env })).toMatch(`v${version}.`);
    const url = `http://127.0.0.1:${await getFreePort()}`;
    const flags = ["--listen-http", url, "--listen-dns="];
    const service = lab.start(`under Node ${version}`, join(home, "bin/quorate"), ["serve", ...flags], {
      env,
    });
    await service.waitForOutput(/ready to serve discovery requests/);
    expect(await lab.ok("curl", ["-s", `${url}/new?size=3`])).toMatch(new RegExp(`^${url}/[0-9a-f]{32}$`));
    expect(await lab.ok("curl", ["-s", `${url}/docs/search?q=token`])).toContain("<mark>");
    expect(await lab.ok("curl", ["-s", `${url}/docs/start/how-it-works`])).toContain(
      '<img src="../../docs/images/',
    );
    await service.stop();
  }

  await useFromProject(lab, join(home, "lib/node_modules/quorate"));

  // The nodes load their threads and pages only after npm has removed the files.
  const urls = [];
  for (const version of RUNTIMES) {
    const url = `http://127.0.0.1:${await getFreePort()}`;
    const flags = [
      `--name=node${version}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=http://127.0.0.1:${await getFreePort()}`,
    ];
    await lab
      .start(version, join(home, "bin/quorate"), ["node", ...flags], { env: withNode(version) })
      .waitForOutput(READY);
    urls.push(url);
  }
  await run(["uninstall", "--global", "--prefix", home, "quorate"]);
  for (const url of urls) {
    expect(await lab.ok("curl", ["-s", `${url}/v3/maintenance/snapshot`, "-d{}"])).toContain('"blob"');
    expect(await lab.ok("curl", ["-fsS", `${url}/ui/`])).toContain("Healthy");
  }
});

/** Uses all of the API's declarations, but neither Node's types nor a library that has `Symbol.asyncDispose`. */
const TYPED = `import { type Cluster, DiscoveryClient, startCluster } from "quorate";
export async function size(): Promise<number> {
  await using plain: Cluster = await startCluster({ size: 3 });
  // @ts-expect-error A cluster without a discovery service has no URL.
  new DiscoveryClient(plain.url);
  await using cluster = await startCluster({ size: 3, discovery: true });
  // @ts-expect-error The declarations are not \`any\`.
  await cluster.kill(1);
  return (await new DiscoveryClient(cluster.url).status(cluster.url)).size;
}`;

/** Registers a member, and prints the initial cluster or the error. */
const REGISTER = `import("quorate").then(async ({ DiscoveryClient, startCluster }) => {
  const cluster = await startCluster({ dns: true });
  const client = new DiscoveryClient(new URL(cluster.url).origin);
  const { url } = await client.create({ size: 1 });
  console.log((await client.register(url, { name: "a", peerUrls: ["http://a:1"] })).initialCluster);
  await cluster.stop();
}).catch((error) => console.log(error.message));`;

/**
 * Uses quorate from another project.
 * @param installed The folder of the installed package.
 */
async function useFromProject(lab: Lab, installed: string): Promise<void> {
  const getNodePath = (version: string): string => join(lab.dir, version, "node");
  const node = getNodePath(RUNTIMES[0]);
  const tools = join(ROOT, "node_modules");
  const link = (name: string, folder: string): void =>
    symlinkSync(folder, join(lab.dir, "node_modules", name));
  mkdirSync(join(lab.dir, "node_modules"));
  link("quorate", installed);
  writeFileSync(join(lab.dir, "package.json"), '{ "type": "module" }');
  writeFileSync(join(lab.dir, "typed.ts"), TYPED);
  for (const module of ["nodenext", "preserve"])
    await lab.ok(join(tools, ".bin/tsc"), [
      "typed.ts",
      "--noEmit",
      "--strict",
      "--target",
      "es2022",
      "--module",
      module,
    ]);
  expect(await lab.ok(node, ["-p", 'typeof require("quorate").startCluster'])).toBe("function");

  for (const name of ["etcd3", "vitest"]) link(name, join(tools, name));
  cpSync(join(ROOT, "examples"), join(lab.dir, "examples"), { recursive: true });
  // The members must use the importing Node, because the one on the PATH is too old.
  const env = { PATH: `${join(lab.dir, TOO_OLD)}:${process.env["PATH"]}`, NO_COLOR: "1" };
  const vitest = [join(tools, "vitest/vitest.mjs"), "run", "--dir", "examples"];
  expect(await lab.ok(node, vitest, { env })).toMatch(/Test Files +2 passed \(2\)/);
  expect(await lab.ok(node, ["examples/embedded-service.ts"], { env })).toMatch(
    /^discovery URL: \S+\ninitial cluster: (?:infra\d=\S+){3}(?:\nSRV record: \S+:2380){3}$/,
  );

  const old = getNodePath(OLDEST_IMPORTER);
  expect(await lab.ok(old, ["-e", REGISTER], { env })).toContain("quorate needs Node 26 or newer");
  expect(await lab.ok(old, ["-e", REGISTER])).toBe("a=http://a:1");
}
