/**
 * The output of `npm pack` has the right files, installs in an empty folder, and runs.
 * A project can import it, and run the examples.
 */
import { cpSync, existsSync, globSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type Found, findProgram, oldNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { getFreePort } from "#test/support/ports.ts";

const ROOT = join(import.meta.dirname, "../../..");
/** The largest parts are better-sqlite3, with its sources and the binaries of all systems, and AWS's libraries. */
const INSTALLED_BYTES_MAX = 110e6;

const PUBLISHED =
  /^package\/(LICENSE|NOTICE|SECURITY\.md|CHANGELOG\.md|README\.md|package\.json|bin\/.+|deploy\/.+|dist\/[^/]+\.js|dist\/index\.(?:cjs|d\.c?ts)|dist\/licenses\.txt|docs\/.+\.(?:md|png|svg)|migrations\/[^/]+\.sql|public\/.+)$/;
/** npm's errors for an unreachable registry. */
const OFFLINE = /^npm error code (ECONN\w+|ENOTFOUND|EAI_AGAIN|ENETUNREACH|EHOSTUNREACH|ETIMEDOUT)$/m;

/** Packing needs npm and a built checkout. */
const packable: Found<string> = existsSync(join(ROOT, "dist/main.js"))
  ? findProgram("npm")
  : { type: "missing", reason: "npm run build was not run" };

test("a package installs in an empty folder, serves, and runs the examples", async (context) => {
  const [lab, [npm, node]] = openLab(context, requireBoth(packable, oldNode));
  const withOldNode = { PATH: `${dirname(node)}:${process.env["PATH"]}` };
  const run = async (args: readonly string[]): Promise<void> => {
    const flags = ["--prefer-offline", "--no-audit", "--no-fund", "--fetch-retry-mintimeout=1000"];
    const { code, output } = await lab.run(npm, [...args, ...flags], {
      patienceMs: LONG_WAIT_TIMEOUT_MS,
    });
    const [, offline] = OFFLINE.exec(output) ?? [];
    if (offline !== undefined) context.skip(`npm reaches no registry (${offline})`);
    if (code !== 0) throw new Error(`npm ${args.join(" ")} ended with ${code}\n${output}`);
  };

  await run(["pack", ROOT, "--ignore-scripts", "--pack-destination", lab.dir]);
  const [archive = ""] = globSync(join(lab.dir, "quorate-*.tgz"));
  const files = (await lab.ok("tar", ["-tzf", archive])).split("\n");
  expect(files.filter((file) => !PUBLISHED.test(file))).toEqual([]);

  const home = join(lab.dir, "global");
  await run(["install", "--global", "--prefix", home, archive]);
  const quorate = join(home, "bin/quorate");
  expect(Number.parseInt(await lab.ok("du", ["-sk", home]), 10) * 1024).toBeLessThan(INSTALLED_BYTES_MAX);
  expect(globSync("**/config.gypi", { cwd: home })).toEqual([]);
  expect(await lab.run(quorate, ["version"], { env: withOldNode })).toMatchObject({
    code: 1,
    output: expect.stringMatching(
      /^quorate needs Node 26 or newer, and found v12\S+ install a newer .*\n$/,
    ) as string,
  });

  const url = `http://127.0.0.1:${await getFreePort()}`;
  const service = lab.start("service", quorate, ["serve", "--listen-http", url, "--listen-dns="]);
  await service.waitForOutput(/ready to serve discovery requests/);
  expect(await lab.ok("curl", ["-s", `${url}/new?size=3`])).toMatch(new RegExp(`^${url}/[0-9a-f]{32}$`));
  expect(await lab.ok("curl", ["-s", `${url}/docs/search?q=token`])).toContain("<mark>");
  expect(await lab.ok("curl", ["-s", `${url}/docs/start/how-it-works`])).toContain(
    '<img src="../../docs/images/',
  );
  await service.stop();

  await useFromProject(lab, join(home, "lib/node_modules/quorate"), withOldNode);

  // The node loads its threads and pages only after npm has removed the files.
  const clientUrl = `http://127.0.0.1:${await getFreePort()}`;
  const flags = [
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=http://127.0.0.1:${await getFreePort()}`,
  ];
  await lab.start("node", quorate, ["node", ...flags]).waitForOutput(READY);
  await run(["uninstall", "--global", "--prefix", home, "quorate"]);
  expect(await lab.ok("curl", ["-s", `${clientUrl}/v3/maintenance/snapshot`, "-d{}"])).toContain('"blob"');
  expect(await lab.ok("curl", ["-fsS", `${clientUrl}/ui/`])).toContain("Healthy");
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
async function useFromProject(lab: Lab, installed: string, withOldNode: { PATH: string }): Promise<void> {
  const node = process.execPath;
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
  const env = { ...withOldNode, NO_COLOR: "1" };
  const vitest = [join(tools, "vitest/vitest.mjs"), "run", "--dir", "examples"];
  expect(await lab.ok(node, vitest, { env })).toMatch(/Test Files +2 passed \(2\)/);
  expect(await lab.ok(node, ["examples/embedded-service.ts"], { env })).toMatch(
    /^discovery URL: \S+\ninitial cluster: (?:infra\d=\S+){3}(?:\nSRV record: \S+:2380){3}$/,
  );
  expect(await lab.ok(node, ["-e", REGISTER], { env })).toBe("a=http://a:1");
}
