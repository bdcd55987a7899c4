/** Nodes that find their token full, against the real service. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { rejectRequest } from "#discovery/rules/rejection.ts";
import { startServing } from "#discovery/server.ts";
import { Discovery } from "#discovery/service/service.ts";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { bootstrap, findProxyPeers } from "#node/bootstrap/bootstrap.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { fakeResolver, NOBODY } from "./support.ts";

const TOOLS = {
  names: fakeResolver({}, {}),
  client: NOBODY,
  logger: silentLogger,
  signal: new AbortController().signal,
};
const PROXY = { type: "proxy", peerUrls: ["http://a:2380"], foundersId: expect.any(BigInt) as bigint };

const named = (name: string): string[] => [
  `--name=${name}`,
  `--initial-advertise-peer-urls=http://${name}:2380`,
];

/** Creates a token for one member. */
async function openToken(protocol: string) {
  const args = [
    "--listen-http=http://127.0.0.1:0",
    "--listen-dns=127.0.0.1:0",
    `--data-dir=${createTemporaryFolder()}`,
  ];
  const service = await startServing(
    must(readServeOptions(args, {}), () => "no options"),
    silentLogger,
  );
  onTestFinished(() => service.close());
  const [base = ""] = service.httpAddresses;
  const client = new DiscoveryClient(base);
  const { url } = await client.create({ size: 1 });
  const flags =
    protocol === "v2"
      ? [`--discovery=${url}`]
      : [`--discovery-token=${url.slice(-32)}`, `--discovery-endpoints=${base}`];
  const configure = (...more: string[]) =>
    buildNodeConfig(`--data-dir=${createTemporaryFolder()}`, ...flags, ...more);
  return {
    configure,
    start: (...more: string[]) => bootstrap(configure(...more), TOOLS),
    list: async () => {
      const { members, refusals } = await client.status(url);
      return [...members.map(({ name, role }) => `${role} ${name}`), ...refusals.map(({ reason }) => reason)];
    },
  };
}

function spyOnRegistrations() {
  const spy = vi.spyOn(Discovery.prototype, "register");
  onTestFinished(() => spy.mockRestore());
  return spy;
}

describe.each(["v2", "v3"])("with %s discovery", (protocol) => {
  test("a late node is listed as a proxy, and may return with an empty disk or another name", async () => {
    const { start, list } = await openToken(protocol);
    await start(...named("a"));
    expect(await start(...named("b"))).toEqual(PROXY);
    expect(await start(...named("b"))).toEqual(PROXY);
    expect(await start(...named("b"), "--name=c")).toEqual(PROXY);
    expect(await list()).toEqual(["member a", "proxy b"]);
  });

  test("a late node does not register if it has the default peer URL, or is told to exit", async () => {
    const { start, list } = await openToken(protocol);
    await start(...named("a"));
    expect([await start("--name=b"), await start("--name=c")]).toEqual([PROXY, PROXY]);
    await expect(start(...named("d"), "--discovery-fallback=exit")).rejects.toThrow("cluster is full");
    expect(await list()).toEqual(["member a"]);
  });

  test.each(["member_exists", "too_many_members"] as const)(
    "a node that loses the last place becomes a proxy although the service answers %s",
    async (code) => {
      const { start } = await openToken(protocol);
      const spy = spyOnRegistrations().mockImplementationOnce(async () => {
        await start(...named("a"));
        spy.mockImplementation(() => rejectRequest(code, "rejected"));
        return rejectRequest(code, "rejected");
      });
      expect(await start(...named("b"))).toEqual(PROXY);
    },
  );

  test("a founder that has lost its data does not become a proxy", async () => {
    const { start } = await openToken(protocol);
    await start(...named("a"));
    await expect(start(...named("a"))).rejects.toThrow("duplicate id");
  });

  test("a proxy without saved peer URLs finds them in the token, and is listed", async () => {
    const { start, configure, list } = await openToken(protocol);
    await start(...named("a"));
    expect(await findProxyPeers(configure(...named("b")), TOOLS)).toMatchObject({ peerUrls: PROXY.peerUrls });
    expect(await list()).toEqual(["member a", "proxy b"]);
  });

  test("a node that is told to fall back to a proxy needs no --advertise-client-urls", async () => {
    const { configure } = await openToken(protocol);
    expect(() =>
      configure("--discovery-fallback=proxy", "--listen-client-urls=http://127.0.0.1:1"),
    ).not.toThrow();
  });
});
