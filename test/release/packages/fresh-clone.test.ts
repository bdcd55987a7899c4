/** The setup of a clone, with the real npm. These tests see the last commit, not the working tree. */
import { chmodSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, oldNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS, type Program } from "#test/support/lab/program.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";

const SERVICE_READY = /ready to serve discovery requests/;

async function clone(lab: Lab): Promise<string> {
  const folder = join(lab.dir, "a clone");
  await lab.ok("git", ["clone", "--quiet", "--no-hardlinks", ROOT, folder]);
  return folder;
}

/** npm cannot pass on the lab's SIGKILL, so the service would outlive the test. */
function stopGently(lab: Lab, npm: Program): void {
  lab.beforeClose(() => npm.stop());
}

test("all commands can start at once in a fresh clone, without root", async (context) => {
  const [lab] = openLab(context, findProgram("npm"));
  const folder = await clone(lab);
  const isRoot = process.getuid?.() === 0;
  const env: Record<string, string> = {};
  if (isRoot) {
    chmodSync(lab.dir, 0o777);
    await lab.ok("chown", ["-R", "65534:65534", folder]);
    // This user can read neither root's settings nor its cache.
    const registry = await lab.ok("npm", ["config", "get", "registry"]);
    Object.assign(env, {
      HOME: lab.dir,
      npm_config_registry: registry,
      npm_config_cache: join(lab.dir, "npm"),
    });
    Object.assign(env, { npm_config_userconfig: join(lab.dir, "npmrc"), NODE_COMPILE_CACHE: "" });
  }
  const asUser = isRoot ? "setpriv --reuid=65534 --regid=65534 --clear-groups" : "";
  const start = (line: string) =>
    lab.start(line, "sh", ["-c", `cd "$0" && exec ${asUser} ${line}`, folder], {
      env,
      patienceMs: LONG_WAIT_TIMEOUT_MS,
    });

  const service = start("npm start -- --listen-http http://127.0.0.1:0 --listen-dns 127.0.0.1:0");
  stopGently(lab, service);
  const commands = [
    [start("bin/quorate version"), /^quorate \d/m],
    // A member with a user loads all three native addons.
    [
      start("npm run up -- --size=1 --port=0 --exec 'bin/quorate ctl user add alice:secret'"),
      /alice created/,
    ],
    [start("npm test -- test/unit/index.test.ts"), /Test Files.*1 passed/],
  ] as const;
  for (const [command, expected] of commands) {
    expect(await command.waitForExit()).toMatchObject({ code: 0 });
    expect(command.output).toMatch(expected);
  }
  await service.waitForOutput(SERVICE_READY);
  expect(await service.stop()).toMatchObject({ code: 0 });
  expect(service.output).toContain('"msg":"stopped"');
});

test("real etcd boots from a token and from the DNS records of `npm start` in a fresh clone", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, namespaces));
  const npmStart = ["start", "--prefix", await clone(lab), "--"];
  // The namespace cannot reach npm's registry, so the first start happens outside.
  await lab.ok("npm", [...npmStart, "--help"], { patienceMs: LONG_WAIT_TIMEOUT_MS });
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const service = lab.start("npm start", "npm", [...npmStart, "--listen-dns", "127.0.0.1:53"], { place });
  stopGently(lab, service);
  await service.waitForOutput(SERVICE_READY);
  const curl = (...args: string[]): Promise<string> => lab.ok("curl", ["-fsS", ...args], { place });

  const token = await curl("http://127.0.0.1:8087/new?size=1");
  const listed = await curl("http://127.0.0.1:8087/new", "-d", "member=b=http://127.0.0.1:12380");
  const domain = await curl(`${listed}?domain`);
  const members = [
    await startMember(lab, etcd, { name: "a", flags: ["--discovery", token], place }),
    await startMember(lab, etcd, {
      name: "b",
      flags: ["--discovery-srv", domain],
      advertised: `b.${domain}`,
      peerPort: 12380,
      place,
    }),
  ];
  for (const { program, clientUrl } of members) {
    await program.waitForOutput(READY);
    expect(await lab.ok(etcd.etcdctl, ["--endpoints", clientUrl, "put", "a", "b"], { place })).toBe("OK");
  }
});

test.for(["npm start", "npm run up", "npm test", "bin/quorate version"])(
  "%s says in one line that Ubuntu 22.04's Node is too old",
  async (line, context) => {
    const [lab, node] = openLab(context, oldNode);
    const env = { PATH: dirname(node) + delimiter + process.env["PATH"], npm_config_loglevel: "silent" };
    expect(await lab.run("sh", ["-c", `cd "$0" && ${line}`, await clone(lab)], { env })).toMatchObject({
      code: 1,
      output: expect.stringMatching(/^quorate needs Node 26 or newer, and found v12\..*\n$/),
    });
  },
);
