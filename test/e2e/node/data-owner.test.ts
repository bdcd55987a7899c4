/** A program that runs as one user, on data that root has restored, says which `chown` cures that. */
import { chmodSync, chownSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, type Found, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { getFreePort } from "#test/support/ports.ts";

const NOBODY = 65_534;
const MAIN = join(import.meta.dirname, "../../../src/main.ts");
const setpriv: Found<string> =
  process.getuid?.() === 0
    ? findProgram("setpriv")
    : { type: "missing", reason: "only root can switch users" };

function startAsNobody(lab: Lab, args: readonly string[]): Program {
  chmodSync(lab.dir, 0o755);
  const user = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"];
  return lab.start(args.join(" "), "setpriv", [...user, process.execPath, MAIN, ...args]);
}

/** Expects the start to fail, runs the `chown` that it advises, and expects the next start to succeed. */
async function followAdvice(lab: Lab, args: readonly string[], ready: RegExp): Promise<Program> {
  const failed = startAsNobody(lab, args);
  expect(await failed.waitForExit()).toMatchObject({ code: 1 });
  expect(failed.output).toContain("belongs to root, but this process runs as nobody");
  expect(failed.output).not.toContain("discovery failed");
  const [, chownArguments = ""] = /`sudo chown (.*?)`/.exec(failed.output) ?? [];
  await lab.ok("sh", ["-c", `chown ${chownArguments}`]);
  const program = startAsNobody(lab, args);
  await program.waitForOutput(ready);
  return program;
}

test.for([
  ["node", "a new directory"],
  ["node", "the user's own directory"],
  ["join", "the user's own directory"],
] as const)(
  "quorate %s advises chown after root has restored into %s",
  async ([command, target], context) => {
    const [lab, [etcd]] = openLab(context, requireBoth(etcd35, setpriv));
    const old = await startSingleMember(lab, etcd, "a");
    await etcdctl(lab, etcd, [old.clientUrl], "3", "put", "greeting", "hello");
    await etcdctl(lab, etcd, [old.clientUrl], "3", "snapshot", "save", "backup.db");
    await old.program.stop("SIGKILL");
    const dataDir = join(lab.dir, "restored");
    if (target !== "a new directory") {
      mkdirSync(dataDir, 0o700);
      chownSync(dataDir, NOBODY, NOBODY);
    }
    const member = ["--name=a", `--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${old.peerUrl}`];
    await lab.ok(QUORATE, [
      "ctl",
      "snapshot",
      "restore",
      "backup.db",
      ...member,
      `--initial-cluster=a=${old.peerUrl}`,
    ]);

    const program = command === "node" ? ["node"] : ["join", "--", etcd.etcd, "--discovery-srv=example.test"];
    const urls = [
      `--listen-peer-urls=${old.peerUrl}`,
      `--listen-client-urls=${old.clientUrl}`,
      `--advertise-client-urls=${old.clientUrl}`,
    ];
    await followAdvice(lab, [...program, ...member, ...urls], READY);
    expect(await etcdctl(lab, etcd, [old.clientUrl], "3", "get", "greeting")).toBe("greeting\nhello");
  },
);

test("quorate serve advises chown for root's registry, even behind a link and with a space in its path", async (context) => {
  const [lab] = openLab(context, setpriv);
  const url = `http://127.0.0.1:${await getFreePort()}`;
  mkdirSync(join(lab.dir, "second disk"), 0o700);
  symlinkSync("second disk", join(lab.dir, "registry"));
  const args = ["serve", `--listen-http=${url}`, "--listen-dns=", `--data-dir=${lab.dir}/registry`];
  const asRoot = lab.start("serve", QUORATE, args);
  await asRoot.waitForOutput(/ready to serve/);
  await asRoot.stop();
  await followAdvice(lab, args, /ready to serve/);
  expect((await fetch(`${url}/new`)).status).toBe(200);
});
