import { spawn } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Etcd3 } from "etcd3";
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import { type Cluster, type ClusterOptions, startCluster } from "#local-cluster/start-cluster.ts";
import { startService } from "#local-cluster/start-service.ts";
import { getFreePort } from "#test/support/ports.ts";
import { ROOT, run, serveHttp } from "#test/unit/cli/support/command.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { listLeftovers, useScratch } from "./scratch.ts";

const IMPORT = `const { startCluster } = await import(${JSON.stringify(join(ROOT, "src/local-cluster/start-cluster.ts"))});`;

async function startTestCluster(options?: ClusterOptions): Promise<Cluster> {
  const cluster = await startCluster(options);
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Runs one request without retries, so it fails if the member does not serve yet. */
async function kv(url: string | undefined, method: string, request: object): Promise<unknown> {
  const response = await fetch(`${url}/v3/kv/${method}`, {
    method: "POST",
    headers: { connection: "close" },
    body: JSON.stringify({ key: btoa("a"), ...request }),
  });
  expect(response.status).toBe(200);
  return response.json();
}

describe.runIf(process.platform === "linux")("startCluster", () => {
  test("survives a killed and a paused leader, and stop leaves nothing behind", async () => {
    const scratch = useScratch();
    const cluster = await startTestCluster({ size: 3, extra: 1 });
    const getClientUrl = (name: string) => cluster.members.find((member) => member.name === name)?.clientUrl;
    expect(cluster.members.map(({ isProxy }) => isProxy)).toEqual([false, false, false, true]);
    expect(await (await fetch(`${cluster.url}?status`)).json()).toMatchObject({ state: "complete", size: 3 });
    const client = new Etcd3({ hosts: cluster.endpoints });
    await client.put("a").value("1");
    client.close();
    expect(await kv(getClientUrl("infra4"), "range", {})).toMatchObject({ kvs: [{ value: btoa("1") }] });

    const killed = await cluster.kill("leader");
    const next = await cluster.leader();
    expect(next).not.toBe(killed);
    await kv(getClientUrl(next), "put", { value: btoa("2") });
    expect(await cluster.start(killed)).toBe(killed);
    const local = { serializable: true };
    expect(await kv(getClientUrl(killed), "range", local)).toMatchObject({ kvs: [{ value: btoa("2") }] });

    const paused = await cluster.pause("leader");
    await kv(getClientUrl(await cluster.leader()), "put", { value: btoa("3") });
    await cluster.resume(paused);
    expect(await kv(getClientUrl(paused), "range", local)).toMatchObject({ kvs: [{ value: btoa("3") }] });

    await expect(cluster.start(paused)).rejects.toThrow(`${paused} is running: nothing to start`);
    await expect(cluster.kill("infra7")).rejects.toThrow('unknown name "infra7"; expected one of leader, ');
    const names = ["infra1", "infra2", "infra3"];
    await cluster.kill("infra1");
    // The quorum disappears while the start waits for it.
    await Promise.all([cluster.start("infra1"), cluster.kill("infra2"), cluster.kill("infra3")]);
    await cluster.kill("infra1");
    await expect(cluster.leader()).rejects.toThrow("no leader: 0 of 3 members running, quorum is 2");
    for (const name of names) await cluster.start(name);
    expect(await kv(getClientUrl("infra1"), "range", local)).toMatchObject({ kvs: [{ value: btoa("3") }] });

    await cluster.pause("infra2");
    await Promise.all([cluster.stop(), cluster[Symbol.asyncDispose]()]);
    expect(listLeftovers(scratch)).toEqual([]);
    await expect(cluster.start("infra1")).rejects.toMatchObject({ code: "not_running" });
  });

  test("bootstraps through DNS, and resumes the cluster of a dataDir", async () => {
    const dataDir = join(useScratch(), "kept");
    const first = await startTestCluster({ dns: true, dataDir });
    const resolver = new Resolver();
    resolver.setServers([first.dns?.server ?? ""]);
    expect(await resolver.resolveSrv(`_etcd-server._tcp.${first.dns?.domain}`)).toHaveLength(1);
    expect(await resolver.resolveSrv(`_etcd-client._tcp.${first.dns?.domain}`)).toMatchObject([
      { port: Number(new URL(first.endpoints[0] ?? "").port) },
    ]);
    await kv(first.endpoints[0], "put", { value: btoa("1") });
    await expect(startCluster({ dataDir })).rejects.toMatchObject({ code: "port_taken" });
    await first.stop();
    const second = await startTestCluster({ dataDir });
    expect([second.url, second.endpoints]).toEqual([first.url, first.endpoints]);
    expect(await kv(second.endpoints[0], "range", {})).toMatchObject({ kvs: [{ value: btoa("1") }] });
  });

  test("bootstraps without a service by default, and resumes that cluster only without one", async () => {
    const dataDir = join(useScratch(), "kept");
    const first = await startTestCluster({ size: 3, dataDir });
    expect(first.url).toBeUndefined();
    expect(existsSync(join(dataDir, "discovery.log"))).toBe(false);
    await kv(first.endpoints[0], "put", { value: btoa("1") });
    await first.stop();
    await expect(startCluster({ dataDir, discovery: true })).rejects.toThrow("without a discovery service");
    const up = await runHere(["up", `--data-dir=${dataDir}`, "--exec", "true"]);
    expect(up).toMatchObject({ code: 1, stderr: expect.stringContaining("without a discovery service") });
    const second = await startTestCluster({ dataDir });
    expect(await kv(second.endpoints[2], "range", {})).toMatchObject({ kvs: [{ value: btoa("1") }] });
  });

  test("has a url with the option discovery", async () => {
    await using cluster = await startCluster({ discovery: true });
    expectTypeOf(cluster.url).toEqualTypeOf<string>();
    expect(await (await fetch(`${cluster.url}?status`)).json()).toMatchObject({ state: "complete", size: 1 });
  });

  test.for<[unknown, string, string | RegExp]>([
    [{ size: 0 }, "usage", "startCluster: size must be an integer from 1 to 9, but is 0"],
    [{ size: "3" }, "usage", "size must be an integer from 1 to 9, but is '3'"],
    [{ flags: "--a" }, "usage", "flags must be an array of strings"],
    [{ sise: 3 }, "usage", "startCluster has no option sise; did you mean size?"],
    [3, "usage", "startCluster takes an object, but got 3"],
    [{ etcd: "/absent/etcd" }, "program_missing", 'cannot find an executable "/absent/etcd"'],
    [{ dataDir: import.meta.filename }, "folder", "cannot read the directory"],
    [{ flags: ["--no-such-flag"] }, "cannot_form", /^infra1 exited \(exit code 2\): .*no-such-flag/],
    [
      { timeoutMs: 1, discovery: true },
      "timeout",
      "discovery did not start serving within 0.001 s; discovery is still starting; discovery ",
    ],
  ])("rejects %j and leaves nothing behind", async ([options, code, message]) => {
    const scratch = useScratch();
    const failed = startCluster(options as ClusterOptions);
    await expect(failed).rejects.toThrow(message);
    await expect(failed).rejects.toMatchObject({ code });
    expect(listLeftovers(scratch)).toEqual([]);
  });

  test("times out under a test's fake timers, and names the endpoints that it waited for", async () => {
    const flags = [`--listen-client-urls=http://127.0.0.1:${await getFreePort()}`];
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    await expect(startCluster({ flags, timeoutMs: 2000 })).rejects.toThrow(
      /^the members did not start serving at http:\/\/127\.0\.0\.1:\d+ within 2 s; .+; infra1 (?:last logged: |has logged nothing)/,
    );
  });

  test("restarts a member in its first working directory after the caller has left it", async () => {
    const scratch = useScratch();
    mkdirSync(join(scratch, "logs"));
    const script = `${IMPORT} process.chdir(process.env.TMPDIR);
      const cluster = await startCluster({ flags: ["--log-outputs=stderr,logs/member.log"] });
      process.chdir("/");
      await cluster.start(await cluster.kill("infra1"));
      await cluster.stop();`;
    const outcome = await run(process.execPath, ["--input-type=module", "-e", script]);
    expect(outcome).toMatchObject({ code: 0, stderr: "" });
  });

  test("leaves nothing behind when its caller's process group gets SIGKILL while a member is paused", async () => {
    const scratch = useScratch();
    const script = `${IMPORT} await (await startCluster()).pause("leader"); process.kill(0, "SIGKILL");`;
    const child = spawn(process.execPath, ["--input-type=module", "-e", script], { detached: true });
    expect(await once(child, "exit")).toEqual([null, "SIGKILL"]);
    await expect.poll(() => listLeftovers(scratch)).toEqual([]);
  });

  test("lets a caller that forgets stop() exit, prints nothing and handles no signal", async () => {
    const scratch = useScratch();
    const script = `${IMPORT} await startCluster(); console.log(process.eventNames().join().includes("SIG"));`;
    const outcome = await run(process.execPath, ["--input-type=module", "-e", script], { env: { PATH: "" } });
    expect(outcome).toEqual({ code: 0, signal: null, stdout: "false\n", stderr: "" });
    await expect.poll(() => listLeftovers(scratch)).toEqual([]);
  });

  test("never removes a dataDir that holds other files", async () => {
    const dataDir = join(useScratch(), "mine");
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, "thesis.txt"), "");
    await expect(startCluster({ dataDir })).rejects.toMatchObject({ code: "folder" });
    expect(existsSync(join(dataDir, "thesis.txt"))).toBe(true);
  });
});

describe.runIf(process.platform === "linux")("startService", () => {
  test("takes flags, and keeps its tokens in a dataDir", async () => {
    const scratch = useScratch();
    const options = { dataDir: join(scratch, "kept"), port: await getFreePort(), flags: ["--max-size=2"] };
    const first = await startService(options);
    onTestFinished(() => first.stop());
    expect((await fetch(`${first.url}/new?size=3`)).status).toBe(400);
    const url = await (await fetch(`${first.url}/new?size=2`)).text();
    await first.stop();
    const second = await startService(options);
    onTestFinished(() => second.stop());
    expect(await (await fetch(`${url}?status`)).json()).toMatchObject({ size: 2 });
    await second.stop();
    expect(listLeftovers(scratch)).toEqual(["kept"]);
  });

  test("does not mistake another server on its port for its own", async () => {
    const scratch = useScratch();
    const other = await serveHttp((_request, response) => response.end('{"health":"true"}'));
    onTestFinished(other.close);
    const port = Number(new URL(other.url).port);
    await expect(startService({ port })).rejects.toThrow(
      /^discovery exited \(exit code 1\): .*port is in use/,
    );
    expect(listLeftovers(scratch)).toEqual([]);
  });
});
