import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { computeClusterId, computeMemberId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { createLogger } from "#lib/log/logger.ts";
import type { NameResolver } from "#lib/resolver.ts";
import { bootstrap, findProxyPeers } from "#node/bootstrap/bootstrap.ts";
import type { ClusterClient } from "#node/bootstrap/cluster-client.ts";
import { startTokenService } from "#test/unit/discovery-api/client/token-service.ts";
import { createRecordingLogger, fakeClusterClient, fakeResolver, member, NOBODY } from "./support.ts";

const dataDir = (): string => join(mkdtempSync(join(tmpdir(), "bootstrap-")), "data");

function config(...argv: string[]): NodeConfig {
  const command = readNodeConfig(
    [`--data-dir=${dataDir()}`, ...argv],
    {},
    createLogger("fatal"),
    () => undefined,
  );
  if (command.type !== "run") throw new Error(command.type);
  return command.config;
}

function tools(client: ClusterClient = NOBODY, names: NameResolver = fakeResolver({}, {})) {
  const { logger, lines } = createRecordingLogger();
  return { names, client, logger, signal: new AbortController().signal, lines };
}

const A = "http://a:2380";
const B = "http://b:2380";

test.each([
  ["a,b", "--discovery=http://127.0.0.1:1/t", '--name "a,b" contains a comma'],
  ["a=b", "--discovery-srv=example.com", '--name "a=b" contains "="'],
  ["a,b", "--initial-cluster-state=existing", '--name "a,b" contains a comma'],
  ["a\u202e", "--initial-cluster-state=new", "contains a control or invisible character"],
  ["", "--discovery=http://127.0.0.1:1/t", "--name is missing"],
])("the name %j with %s is rejected before any request", async (name, flag, message) => {
  await expect(bootstrap(config(`--name=${name}`, flag), tools())).rejects.toThrow(message);
});

test("a member's name may contain a space, as in etcd", async () => {
  expect(await bootstrap(config("--name=a b"), tools())).toMatchObject({ members: [{ name: "a b" }] });
});

describe("static bootstrap", () => {
  const given = (...argv: string[]) =>
    config("--name=a", `--initial-advertise-peer-urls=${A}`, `--initial-cluster=a=${A},b=${B}`, ...argv);

  test("derives member and cluster IDs from peer URLs and the cluster token, as etcd does", async () => {
    const found = await bootstrap(given("--initial-cluster-token=t"), tools());
    const ids = [computeMemberId([A], "t"), computeMemberId([B], "t")];
    expect(found).toEqual({
      type: "member",
      isNew: true,
      memberId: ids[0],
      clusterId: computeClusterId(ids),
      members: [member(ids[0] ?? 0n, [A], "a"), member(ids[1] ?? 0n, [B], "b")],
    });
  });

  test("rejects a member that the running cluster has already seen start", async () => {
    const id = computeMemberId([A], "etcd-cluster");
    const known = { clusterId: 1n, members: [member(id, [A], "a", ["http://a:2379"])] };
    await expect(bootstrap(given(), tools(fakeClusterClient({ [B]: known })))).rejects.toThrow(
      `member ${id.toString(16)} has already been bootstrapped; ${B} knows it as "a"`,
    );
  });

  test.each([
    [
      "lists it as unstarted",
      { clusterId: 1n, members: [member(computeMemberId([A], "etcd-cluster"), [A], "a")] },
    ],
    ["is in another cluster", { clusterId: 1n, members: [member(9n, ["http://x:1"], "x", ["http://x:2"])] }],
  ])("accepts the member if a peer %s", async (_what, known) => {
    expect(await bootstrap(given(), tools(fakeClusterClient({ [B]: known })))).toMatchObject({
      type: "member",
      isNew: true,
    });
  });

  test("rejects an --initial-cluster that lacks the member, gives it another URL or repeats a URL", async () => {
    await expect(bootstrap(config("--name=c", `--initial-cluster=a=${A}`), tools())).rejects.toThrow(
      `couldn't find local name "c" in the initial cluster configuration`,
    );
    await expect(
      bootstrap(config("--name=a", "--initial-cluster=a=http://localhost:1"), tools()),
    ).rejects.toThrow(
      "--initial-cluster has a=http://localhost:1 but missing from --initial-advertise-peer-urls",
    );
    const twice = config("--name=a", `--initial-advertise-peer-urls=${A}`, `--initial-cluster=a=${A},b=${A}`);
    await expect(bootstrap(twice, tools())).rejects.toThrow("has duplicate url");
  });
});

test("members that bootstrap through DNS SRV derive the same cluster ID", async () => {
  const names = fakeResolver(
    { "_etcd-server._tcp.d.test": ["a.d.test.:2380", "b.d.test.:2380"] },
    { "a.d.test": ["192.0.2.1"], "b.d.test": ["192.0.2.2"] },
  );
  const start = (name: string) =>
    bootstrap(
      config(
        `--name=${name}`,
        "--discovery-srv=d.test",
        `--initial-advertise-peer-urls=http://${name}.d.test:2380`,
      ),
      tools(NOBODY, names),
    );
  const a = await start("a");
  const b = await start("b");
  expect(a).toMatchObject({ type: "member", isNew: true });
  expect(a.type === "member" && a.clusterId).toBe(b.type === "member" && b.clusterId);
  expect(a.type === "member" && a.memberId).toBe(computeMemberId(["http://a.d.test:2380"], "etcd-cluster"));
});

describe("a founder that finds its peers in DNS", () => {
  const C = "http://c:2380";
  const names = fakeResolver(
    { "_etcd-server._tcp.d.test": ["a.:2380", "b.:2380", "c.:2380"] },
    { a: ["192.0.2.1"], b: ["192.0.2.2"], c: ["192.0.2.3"] },
  );
  const start = (client: ClusterClient) =>
    bootstrap(
      config("--name=a", "--discovery-srv=d.test", `--initial-advertise-peer-urls=${A}`),
      tools(client, names),
    );
  const clusterId = computeClusterId([A, B, C].map((url) => computeMemberId([url], "etcd-cluster")));
  const started = member(9n, [C], "c", ["http://c:2379"]);

  test.each([
    [
      "does not list it",
      [],
      /second cluster under d.test, because http:\/\/c:2380 .* `etcdctl member add a /,
    ],
    ["has added it", [member(7n, [A])], /second cluster .* in the SRV records, and start with/],
    [
      "has seen it start",
      [member(7n, [A], "a", ["http://a:2379"])],
      /member 7 has already been bootstrapped/,
    ],
  ])("stops if a later peer is in another cluster that %s", async (_what, own, message) => {
    const founder = { clusterId, members: [member(8n, [B], "b")] };
    const running = { clusterId: 1n, members: [started, ...own] };
    await expect(start(fakeClusterClient({ [B]: founder, [C]: running }))).rejects.toThrow(message);
  });

  test.each([
    ["the other founders already serve", { clusterId, members: [started] }],
    ["a peer's cluster has never formed", { clusterId: 1n, members: [member(9n, [C], "c")] }],
  ])("starts if %s", async (_what, known) => {
    expect(await start(fakeClusterClient({ [C]: known }))).toMatchObject({ isNew: true, clusterId });
  });

  test("asks all peers at once, and starts if they are silent", async () => {
    const timeout = Promise.withResolvers<never>();
    const fetchMembers = vi.fn<ClusterClient["fetchMembers"]>(() => timeout.promise);
    const starting = start({ ...NOBODY, fetchMembers });
    await expect.poll(() => fetchMembers.mock.calls.length, { interval: 1 }).toBe(2);
    timeout.reject(new Error("timeout"));
    expect(await starting).toMatchObject({ isNew: true, clusterId });
  });
});

describe("bootstrap with a discovery URL", () => {
  const by = (tokenUrl: string, name: string, ...argv: string[]) =>
    config(
      `--name=${name}`,
      `--discovery=${tokenUrl}`,
      `--initial-advertise-peer-urls=http://${name}:2380`,
      ...argv,
    );

  test("derives the member ID from the whole URL and ignores --initial-cluster-token", async () => {
    const { tokenUrl } = await startTokenService(1);
    const own = by(tokenUrl, "a", "--initial-cluster-token=ignored");
    const found = await bootstrap(own, tools());
    expect(found).toMatchObject({
      type: "member",
      isNew: true,
      memberId: computeMemberId(["http://a:2380"], tokenUrl),
    });
    // The mark stays until the member has a log.
    expect(existsSync(join(own.dataDir, "discovery-registration"))).toBe(true);
  });

  test("reaches the service through --discovery-proxy", async () => {
    const service = await startTokenService(1);
    const proxy = `--discovery-proxy=${new URL(service.tokenUrl).origin}`;
    await bootstrap(by("http://discovery.invalid/t", "a", proxy), tools());
    expect(service.names()).toEqual(["a"]);
  });

  test("turns an extra member into a proxy when the cluster is full", async () => {
    const service = await startTokenService(2);
    service.register("b");
    service.register("a");
    const { lines, ...rest } = tools();
    expect(await bootstrap(by(service.tokenUrl, "c"), rest)).toEqual({
      type: "proxy",
      peerUrls: ["http://a:2380", "http://b:2380"],
      foundersId: computeClusterId(
        ["a", "b"].map((name) => computeMemberId([`http://${name}:2380`], service.tokenUrl)),
      ),
    });
    expect(lines.map(({ msg }) => msg)).toContain("discovery cluster is full, falling back to proxy");
    // Only quorate's service lists proxies.
    expect(service.names()).toEqual(["b", "a"]);
  });

  test("rejects an extra member with --discovery-fallback=exit", async () => {
    const service = await startTokenService(1);
    service.register("a");
    await expect(bootstrap(by(service.tokenUrl, "c", "--discovery-fallback=exit"), tools())).rejects.toThrow(
      "discovery: cluster is full",
    );
  });

  test("rejects --initial-cluster-state=existing", async () => {
    await expect(
      bootstrap(by("http://d/t", "a", "--initial-cluster-state=existing"), tools()),
    ).rejects.toThrow("discovery URL should not be set when joining existing initial cluster");
  });
});

test("a member that joins a running cluster takes its IDs and member list from that cluster", async () => {
  const known = {
    clusterId: 77n,
    members: [member(5n, [A], "x", ["http://a:2379"]), member(6n, [B])],
  };
  const own = config(
    "--name=b",
    "--initial-cluster-state=existing",
    `--initial-cluster=a=${A},b=${B}`,
    `--initial-advertise-peer-urls=${B}`,
  );
  expect(await bootstrap(own, tools(fakeClusterClient({ [A]: known })))).toEqual({
    type: "member",
    isNew: false,
    memberId: 6n,
    clusterId: 77n,
    members: known.members,
  });
});

test("a member does not join a cluster that is newer than its --cluster-version", async () => {
  const known = { clusterId: 77n, members: [member(5n, [A], "a"), member(6n, [B])], cluster: "3.6.0" };
  const flags = ["--name=b", "--initial-cluster-state=existing", `--initial-cluster=a=${A},b=${B}`];
  const joinAs = (version: string) =>
    bootstrap(config(...flags, `--cluster-version=${version}`), tools(fakeClusterClient({ [A]: known })));
  await expect(joinAs("3.5")).rejects.toThrow("incompatible");
  expect(await joinAs("3.6")).toMatchObject({ memberId: 6n });
});

describe("a proxy finds the peer URLs", () => {
  test("in --initial-cluster, which need not list the proxy", async () => {
    const urls = await findProxyPeers(
      config("--proxy=on", "--name=x", `--initial-cluster=b=${B},a=${A}`),
      tools(),
    );
    expect(urls.peerUrls).toEqual([A, B]);
  });

  test("through a discovery URL, once all members have registered", async () => {
    const service = await startTokenService(1);
    const urls = findProxyPeers(config("--proxy=on", `--discovery=${service.tokenUrl}`), tools());
    service.register("a");
    expect((await urls).peerUrls).toEqual(["http://a:2380"]);
  });

  test("through DNS SRV", async () => {
    const names = fakeResolver(
      { "_etcd-server-ssl._tcp.d.test": ["b.test:1"] },
      { "b.test": ["192.0.2.2"], localhost: ["127.0.0.1"] },
    );
    expect(
      await findProxyPeers(config("--proxy=on", "--discovery-srv=d.test"), tools(NOBODY, names)),
    ).toMatchObject({ peerUrls: ["https://b.test:1"] });
  });
});
