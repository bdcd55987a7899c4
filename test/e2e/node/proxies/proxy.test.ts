/** Our proxy in front of real members: both APIs, members that die and come back, gRPC streams. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import {
  etcdctl,
  type Member,
  startMember,
  waitUntilHealthy,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import type { Program } from "#test/support/lab/program.ts";
import { getFreePort } from "#test/support/ports.ts";

const SERVES = /v2 proxy started listening on client requests/;

/** Without this flag, etcdctl would list the members and bypass the proxy. */
const DIRECT = "--no-sync";

interface RunningProxy {
  readonly program: Program;
  readonly url: string;
  readonly dataDir: string;
}

async function startProxy(lab: Lab, name: string, flags: readonly string[]): Promise<RunningProxy> {
  const url = `http://127.0.0.1:${await getFreePort()}`;
  const dataDir = join(lab.dir, name);
  const own = ["--name", name, "--data-dir", dataDir, "--listen-client-urls", url];
  const program = lab.start(name, QUORATE, ["node", ...own, ...flags]);
  await program.waitForOutput(SERVES);
  return { program, url, dataDir };
}

async function v2(url: string, path: string, init?: RequestInit): Promise<{ status: number; text: string }> {
  const response = await fetch(`${url}${path}`, init);
  return { status: response.status, text: await response.text() };
}

describe.each(selectPrograms("etcd 3.5", "etcd 3.4"))("%s", (_name, found) => {
  test("serves v2 and v3 through the proxy while members die and come back", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const cluster = await Cluster.found(lab, [etcd, etcd, etcd], { flags: [] });
    const { members } = cluster;
    const flags = ["--initial-cluster", cluster.initialCluster];
    const quick = ["--proxy-failure-wait", "500", "--proxy-refresh-interval", "500"];
    const proxy = await startProxy(lab, "p1", ["--proxy", "on", ...quick, ...flags]);
    const ctl = async (api: "2" | "3", ...args: string[]): Promise<string> =>
      etcdctl(lab, etcd, [proxy.url], api, ...args);

    await ctl("2", DIRECT, "set", "/a", "one");
    expect(await ctl("2", DIRECT, "get", "--quorum", "/a")).toBe("one");
    // A member reports that it is unhealthy if its read takes more than a second.
    await expect.poll(() => ctl("2", "cluster-health")).toContain("cluster is healthy");
    await ctl("3", "put", "b", "one");
    expect(await ctl("3", "get", "b", "--print-value-only")).toBe("one");
    const own = JSON.parse((await v2(proxy.url, "/v2/config/local/proxy")).text) as { endpoints: string[] };
    expect(own.endpoints.toSorted()).toEqual(members.map(({ clientUrl }) => clientUrl).toSorted());

    // Without a start revision, a watch misses the events before it is established.
    const watch = lab.start("watch", etcd.etcdctl, [`--endpoints=${proxy.url}`, "watch", "--rev=1", "b"], {
      env: { ETCDCTL_API: "3" },
    });
    const poll = v2(proxy.url, "/v2/keys/a?wait=true&waitIndex=1");
    expect(JSON.parse((await poll).text)).toMatchObject({ node: { value: "one" } });
    await watch.waitForOutput(/one/);

    const [first, ...others] = members;
    await first?.program.stop("SIGKILL");
    await waitUntilHealthy(others);
    await ctl("2", DIRECT, "set", "/a", "two");
    await ctl("3", "put", "b", "two");
    await watch.waitForOutput(/two/);
    expect(await ctl("2", DIRECT, "get", "--quorum", "/a")).toBe("two");

    await Promise.all(others.map(async ({ program }) => program.stop("SIGKILL")));
    await expect
      .poll(async () => v2(proxy.url, "/v2/keys/a"))
      .toEqual({
        status: 503,
        text: expect.stringContaining("httpproxy: zero endpoints currently available"),
      });
    expect((await v2(proxy.url, "/metrics")).text).toMatch(
      /etcd_proxy_dropped_total\{method="GET",proxying_error="zero_endpoints"\} [1-9]/,
    );
    await Promise.all(members.map((member) => cluster.restart(member)));
    await expect.poll(async () => (await v2(proxy.url, "/v2/keys/a?quorum=true")).status).toBe(200);
    expect(await ctl("3", "get", "b", "--print-value-only")).toBe("two");

    // A restarted proxy remembers its cluster.
    await proxy.program.stop("SIGTERM");
    const kept = JSON.parse(readFileSync(join(proxy.dataDir, "proxy", "cluster"), "utf8")) as object;
    expect(kept).toMatchObject({ PeerURLs: members.map(({ peerUrl }) => peerUrl).toSorted() });
    const again = await startProxy(lab, "p1", ["--discovery", "http://127.0.0.1:9/gone"]);
    expect(await etcdctl(lab, etcd, [again.url], "2", DIRECT, "get", "/a")).toBe("two");
  });

  test("gets its proxy back after a restart, but another cluster on the same addresses does not", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const places = await Promise.all(
      [0, 1, 2].map(async () => ({ clientPort: await getFreePort(), peerPort: await getFreePort() })),
    );
    const formatList = (prefix: string): string =>
      `--initial-cluster=${places.map(({ peerPort }, at) => `${prefix}${at}=http://127.0.0.1:${peerPort}`).join()}`;
    const start = (prefix: string, token: string, at: number): Promise<Member> => {
      const flags = [formatList(prefix), `--initial-cluster-token=${token}`];
      return startMember(lab, etcd, { name: `${prefix}${at}`, ...places[at], flags });
    };
    let running = await Promise.all(places.map((_, at) => start("ours", "same", at)));
    await waitUntilReady(running);
    const quick = ["--proxy-failure-wait=500", "--proxy-refresh-interval=500"];
    const proxy = await startProxy(lab, "p1", ["--proxy=on", formatList("ours"), ...quick]);
    const askName = async (): Promise<string> =>
      (await lab.run("curl", ["-s", `${proxy.url}/v2/stats/self`])).output;
    const preferred = Number(/^\{"name":"ours(\d)/.exec(await askName())?.[1]);
    await running[preferred]?.program.stop("SIGKILL");
    await expect.poll(askName).toMatch(new RegExp(`^{"name":"ours[^${preferred}]`));
    running[preferred] = await start("ours", "same", preferred);
    await expect.poll(askName).toContain(`{"name":"ours${preferred}"`);

    // With the same token, the new cluster even gets the same ID.
    for (const token of ["another", "same"]) {
      await Promise.all(running.map(({ program }) => program.stop("SIGKILL")));
      running = await Promise.all(places.map((_, at) => start(token, token, at)));
      await waitUntilReady(running);
      const id = (await fetch(`${running[0]?.peerUrl}/members`)).headers.get("x-etcd-cluster-id");
      await expect.poll(askName).toMatch(new RegExp(`other names.*belongs to cluster ${id}`));
    }
  });

  test("is reached over TLS by the proxy, and a read-only proxy rejects writes", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const authority = await makeAuthority(lab);
    const { cert, key } = await authority.issue("member", ["IP:127.0.0.1"]);
    const tls = ["--cert-file", cert, "--key-file", key, "--trusted-ca-file", authority.ca];
    const peerTls = tls.map((flag) => flag.replace(/^--/, "--peer-"));
    const peerPort = await getFreePort();
    const flags = ["--initial-cluster", `m1=https://127.0.0.1:${peerPort}`, ...tls, ...peerTls];
    const member = await startMember(lab, etcd, { name: "m1", peerPort, scheme: "https", flags });
    await waitUntilReady([member]);

    const proxy = await startProxy(lab, "p1", ["--proxy", "on", "--proxy-lend-cert", ...flags]);
    await etcdctl(lab, etcd, [proxy.url], "2", DIRECT, "set", "/a", "one");
    await etcdctl(lab, etcd, [proxy.url], "3", "put", "b", "one");
    expect(await etcdctl(lab, etcd, [proxy.url], "3", "get", "b", "--print-value-only")).toBe("one");

    const reading = await startProxy(lab, "p2", ["--proxy", "readonly", "--proxy-lend-cert", ...flags]);
    expect(await etcdctl(lab, etcd, [reading.url], "2", DIRECT, "get", "/a")).toBe("one");
    expect(await v2(reading.url, "/v2/keys/a", { method: "PUT", body: "value=2" })).toEqual({
      status: 501,
      text: "",
    });
    await expect(etcdctl(lab, etcd, [reading.url], "3", "get", "b")).rejects.toThrow("proxy is read-only");
    expect((await lab.run(QUORATE, ["doctor", reading.url])).output).toContain("is a read-only proxy");
    expect(await etcdctl(lab, etcd, [reading.url], "2", DIRECT, "get", "/a")).toBe("one");
  });
});
