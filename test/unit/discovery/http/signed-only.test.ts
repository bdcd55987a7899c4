/** An attacker who has a signed token's URL tries every route of etcd's discovery protocols. */
import { expect, test } from "vitest";
import { hasVoidSegment } from "#discovery/http/paths.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { registerV3 } from "#discovery-api/client/v3/protocol.ts";
import { openDiscoveryRpc } from "#discovery-api/client/v3/rpc.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { requireSigned } from "../support/make.ts";
import { descriptor, registration } from "../support/signed-messages.ts";
import { buildDiscoveryConfig, utf8, V3TestClient } from "../v3/client.ts";
import { openServer } from "./socket.ts";

async function open(exists: boolean) {
  const server = await openServer({ allowCustomTokens: true });
  const key = new TokenKey();
  const post = async (message: Unsigned) =>
    server.app.request(`/${key.token}?signed`, {
      method: "POST",
      body: JSON.stringify(await signFor(server.discovery, key, message)),
    });
  const { now } = server.clock;
  if (exists) for (const message of [descriptor(now), registration(now, 1)]) await post(message);
  const find = () => server.discovery.tokens.find(key.token as Token);
  const before = await find();
  expect(before.type).toBe(exists ? "live" : "unknown");
  const expectUnchanged = async () => {
    expect(await find()).toEqual(before);
    expect((await server.discovery.tokens.list({ limit: 9 })).clusters).toHaveLength(exists ? 1 : 0);
  };
  const id = before.type === "live" ? requireSigned(before.cluster).members[0]?.id : "a1";
  return { ...server, key, token: key.token, id, expectUnchanged };
}

test.for([true, false])("no v2 request lists or changes a signed token (exists: %s)", async (exists) => {
  const { app, token, id, expectUnchanged } = await open(exists);
  const escaped = `%${token.charCodeAt(0).toString(16)}${token.slice(1)}`;
  // Only the part after /v2/keys/ is decoded, so no route matches these.
  const unknown = [escaped, `v2//keys%2F${escaped}`];
  const roots = [token, `/${token}/`, `v2/keys/${token}`, `v2//keys/%2F${escaped}`, ...unknown];
  const getAdvice = (root: string): string => (unknown.includes(root) ? "no such path" : "quorate join");
  for (const root of roots)
    for (const below of ["", "/_config", "/_config/size", `/${id}`, "/b2", "/x/_config/size"])
      for (const [method, query] of [
        ["GET", ""],
        ["GET", "wait=true&recursive=true&status"],
        ["PUT", "value=1"],
        ["PUT", "value=b=http://10.0.0.2:2380"],
        ["POST", "report&resize=1"],
        ["DELETE", "recursive=true"],
      ] as const) {
        const response = await app.request(`/${root}${below}?${query}`, { method });
        const isChange = (method === "PUT" || method === "DELETE") && !unknown.includes(root);
        const isVoid = isChange && hasVoidSegment(`/${root}${below}`, method);
        expect(response.status, `${method} ${root}${below}`).toBeGreaterThan(isVoid ? 399 : 400);
        const advice = method === "GET" || method === "PUT" ? getAdvice(root) : "cause";
        expect(await response.text()).toContain(isVoid ? "nothing was changed" : advice);
      }
  await expectUnchanged();
});

test.for([true, false])("no v3 request lists or changes a signed token (exists: %s)", async (exists) => {
  const { url, key, token, expectUnchanged } = await open(exists);
  const client = new V3TestClient(url);
  for (const name of [token, `https:/example.com/${token}`, `quorate:/${key.reveal()}@example.com`]) {
    const folder = `/_etcd/registry/${name}`;
    const members = { key: utf8(`${folder}/members/`), rangeEnd: utf8(`${folder}/members0`) };
    const watching = client.watch();
    watching.send({ case: "createRequest", value: members });
    for (const rejection of [
      await client.catchStatus(client.put(`${folder}/_config/size`, "1")),
      await client.catchStatus(client.put(`${folder}/members/b2`, "b=http://10.0.0.2:2380")),
      (await watching.next()).cancelReason,
    ])
      expect(rejection).toMatch(/^(?:7 )?this is a signed token[^@]*quorate join[^@]*$/);
    expect((await client.range(members)).kvs).toEqual([]);
  }
  await expectUnchanged();
});

test("a v3 member gets an error that names quorate join, and then stops", async ({
  signal,
  onTestFinished,
}) => {
  const { url, token } = await open(true);
  const rpc = await openDiscoveryRpc(buildDiscoveryConfig(url, token));
  onTestFinished(() => rpc.close());
  const reasons: string[] = [];
  const registered = registerV3(
    { token, name: "b", peerUrls: ["http://10.0.0.2:2380"] },
    {
      rpc,
      signal,
      mark: { exists: () => false, put: () => {} },
      sleep: () => Promise.resolve(),
      progress: () => {},
      retry: (_, reason) => reasons.push(reason),
    },
  );
  await expect(registered).rejects.toThrow("size key not found: this is a signed token");
  expect(reasons).toEqual([expect.stringContaining("quorate join")]);
});
