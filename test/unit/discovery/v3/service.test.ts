import { describe, expect, test, vi } from "vitest";
import { ClientAddresses } from "#discovery/access/client-address.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { trackWatches, type Watches } from "#discovery/v3/watch-stream.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  PutRequestSchema,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RangeResponse,
  type WatchCreateRequest,
  WatchRequestSchema,
  type WatchResponse,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { Setting } from "#etcd-api/server/http2/http2.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { selectByStore } from "#test/support/test-store.ts";
import {
  data,
  headers,
  httpHeaders,
  message,
  rstStream,
  settings,
  windowUpdate,
} from "#test/unit/etcd-api/server/support/frames.ts";
import { RawClient } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { openServer, type ServerHarness } from "../http/socket.ts";
import { getNodeUrl, request } from "../support/make.ts";
import { utf8, V3TestClient, type WatchStream } from "./client.ts";

interface V3Harness extends ServerHarness {
  readonly client: V3TestClient;
  readonly token: Token;
  /** `/_etcd/registry/TOKEN`. */
  readonly folder: string;
  /** Registers node `n` as etcd 3.6 does. */
  readonly join: (n: number, value?: string) => Promise<unknown>;
  readonly getMemberKey: (n: number) => string;
}

async function openV3Harness(size = 3, options: Parameters<typeof openServer>[0] = {}): Promise<V3Harness> {
  const harness = await openServer(options);
  const client = new V3TestClient(harness.url);
  const token = (await harness.createToken(`?size=${size}`)).slice(1) as Token;
  const folder = `/_etcd/registry/${token}`;
  const getMemberKey = (n: number): string =>
    `${folder}/members/${computeDiscoveryMemberId([getPeerUrl(n)], token)}`;
  const join = (n: number, value = `m${n}=${getPeerUrl(n)}`): Promise<unknown> =>
    client.put(getMemberKey(n), value);
  return { ...harness, client, token, folder, getMemberKey, join };
}

const getPeerUrl = (n: number): string => `http://127.0.0.1:${1000 + n}`;

/** Formats each pair as `KEY=VALUE@REVISION`, without the token's prefix in the key. */
function formatPairs({ folder }: Pick<V3Harness, "folder">, kvs: RangeResponse["kvs"]): string[] {
  return kvs.map((kv) => {
    const { key, value, createRevision, modRevision, version } = kv;
    expect([modRevision, version]).toEqual([createRevision, 1n]);
    return `${Buffer.from(key).toString().replace(`${folder}/`, "")}=${Buffer.from(value).toString()}@${createRevision}`;
  });
}

const members = ({ folder }: V3Harness): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } => ({
  key: utf8(`${folder}/members`),
  rangeEnd: utf8(`${folder}/membert`),
});

function startWatch(v3: V3Harness, fields: Partial<Omit<WatchCreateRequest, "$typeName">> = {}): WatchStream {
  const watching = v3.client.watch();
  watching.send({ case: "createRequest", value: { ...members(v3), ...fields } });
  return watching;
}

function events(v3: V3Harness, { events: list }: WatchResponse): string[] {
  return list.map(({ type, kv }) =>
    type === 1 ? "DELETE" : (formatPairs(v3, kv === undefined ? [] : [kv])[0] ?? ""),
  );
}

describe("a v3 range", () => {
  test("returns a new token's size, and its members in key order", async () => {
    const v3 = await openV3Harness();
    const { client, folder, getMemberKey } = v3;
    await v3.join(1);
    await v3.join(2);
    const all = await client.range({ key: utf8(`${folder}/`), rangeEnd: utf8(`${folder}0`) });
    const short = (n: number): string => getMemberKey(n).slice(folder.length + 1);
    const [first, second] = [
      `${short(1)}=m1=${getPeerUrl(1)}@3`,
      `${short(2)}=m2=${getPeerUrl(2)}@4`,
    ].toSorted();
    expect(formatPairs(v3, all.kvs)).toEqual(["_config/size=3@2", first, second]);
    expect(all).toMatchObject({ count: 3n, more: false, header: { revision: 4n, raftTerm: 1n } });
  });

  test("supports sorting, revisions, filters, limit, keysOnly and countOnly", async () => {
    const v3 = await openV3Harness();
    for (const n of [1, 2, 3]) await v3.join(n);
    const range = async (fields: object): Promise<string[]> =>
      formatPairs(v3, (await v3.client.range({ ...members(v3), ...fields })).kvs).map((text) =>
        text.slice(-1),
      );
    const created = { sortTarget: RangeRequest_SortTarget.CREATE };
    expect(await range({ ...created, sortOrder: RangeRequest_SortOrder.ASCEND })).toEqual(["3", "4", "5"]);
    expect(await range({ ...created, sortOrder: RangeRequest_SortOrder.DESCEND })).toEqual(["5", "4", "3"]);
    expect(await range({ sortTarget: RangeRequest_SortTarget.VALUE })).toEqual(["3", "4", "5"]);
    expect(await range({ ...created, revision: 4n })).toEqual(["3", "4"]);
    expect(await range({ ...created, minModRevision: 4n })).toEqual(["4", "5"]);
    expect(await range({ ...created, maxCreateRevision: 4n })).toEqual(["3", "4"]);
    const limited = await v3.client.range({ ...members(v3), ...created, limit: 2n, keysOnly: true });
    expect(limited).toMatchObject({ more: true, count: 3n });
    expect(limited.kvs.map((kv) => kv.value.length)).toEqual([0, 0]);
    expect(await v3.client.range({ ...members(v3), countOnly: true })).toMatchObject({
      kvs: [],
      count: 3n,
    });
    expect(await v3.client.catchStatus(range({ sortTarget: 5 }))).toBe("3 etcdserver: invalid sort option");
    expect(await v3.client.catchStatus(range({ revision: 6n }))).toBe(
      "11 etcdserver: mvcc: required revision is a future revision",
    );
  });

  test("outside a single token is denied", async () => {
    const { client, folder, token } = await openV3Harness();
    for (const [key, rangeEnd] of [
      ["foo", ""],
      ["/_etcd/registry/", "/_etcd/registry0"],
      [folder, `${folder.slice(0, -1)}z`],
      [`${folder}/members`, `${folder}1`],
      [`${folder}/members`, "\0"],
      [`/_etcd/registry/${token}/../x/members`, ""],
    ] as const) {
      expect(await client.catchStatus(client.range({ key: utf8(key), rangeEnd: utf8(rangeEnd) }))).toMatch(
        /^7 etcdserver: permission denied: this is a discovery service/,
      );
    }
    // `etcdctl endpoint health` treats this error as healthy.
    expect(await client.catchStatus(client.range({ key: utf8("health") }))).toBe(
      "7 etcdserver: permission denied",
    );
    expect(await client.catchStatus(client.range({}))).toBe("3 etcdserver: key is not provided");
  });

  test("for a missing token's size gets an error the first time, and an empty result the second", async () => {
    const { client, token, discovery } = await openV3Harness();
    await discovery.deleteToken(token);
    const names: readonly (readonly [name: string, why: RegExp])[] = [
      [
        "nobody",
        /^5 this custom token does not exist.* replace this member .*: etcdctl put \/_etcd\/registry\/nobody\/_config\/size 3$/,
      ],
      ["a".repeat(32), /^5 no such token: .*curl 'http:\/\/127\.0\.0\.1:(?!8087\b)\d+\/new/],
      [token, /^5 this token was deleted at .*curl 'http:\/\/127\.0\.0\.1:(?!8087\b)\d+\/new/],
      [
        `http:/quorate.test/${token}`,
        new RegExp(`^5 expected a token, not a discovery URL; use --discovery-token ${token}$`),
      ],
    ];
    for (const [name, why] of names) {
      const size = { key: utf8(`/_etcd/registry/${name}/_config/size`) };
      expect(await client.catchStatus(client.range(size))).toMatch(why);
      expect(await client.range(size)).toMatchObject({ kvs: [], count: 0n });
    }
  });
});

describe("a v3 registration", () => {
  test("can be repeated with the same value only until the token is complete", async () => {
    const v3 = await openV3Harness(2);
    await v3.join(1);
    expect(await v3.client.put(v3.getMemberKey(1), `m1=${getPeerUrl(1)}`, { prevKv: true })).toMatchObject({
      header: { revision: 3n },
      prevKv: { createRevision: 3n },
    });
    await v3.join(2);
    expect(await v3.client.catchStatus(v3.join(1))).toMatch(/^6 .*etcdctl member remove/);
  });

  test("can be repeated once after the token is complete if its response was lost", async () => {
    const v3 = await openV3Harness(1);
    await v3.join(1);
    v3.discovery.recordLostResponse(v3.token, computeDiscoveryMemberId([getPeerUrl(1)], v3.token), 3);
    await v3.join(1);
    expect(await v3.client.catchStatus(v3.join(1))).toMatch(/^6 /);
  });

  test("does not count as lost when another address repeats it and cancels the call", async () => {
    const v3 = await openV3Harness(2);
    const value = `m1=${getNodeUrl(1)}`;
    const id = computeDiscoveryMemberId([getNodeUrl(1)], v3.token);
    await v3.discovery.register(request(1, { token: v3.token, protocol: "v3", id, value }));
    const recordLostResponse = vi.spyOn(v3.discovery, "recordLostResponse");
    const client = await RawClient.connect(v3.port);
    const register = v3.discovery.register.bind(v3.discovery);
    vi.spyOn(v3.discovery, "register").mockImplementationOnce(async (received) => {
      client.send(rstStream(1));
      await client.roundTrip();
      return register(received);
    });
    const put = { key: utf8(`${v3.folder}/members/${id}`), value: utf8(value) };
    client.send(
      headers(1, httpHeaders("POST", "/etcdserverpb.KV/Put", "content-type", "application/grpc")),
      data(1, message(encodeMessage(PutRequestSchema, put))),
    );
    await expect
      .poll(async () => (await fetch(`${v3.url}/metrics`)).text())
      .toContain("quorate_registration_answers_lost_total 1");
    expect(recordLostResponse).not.toHaveBeenCalled();
  });

  test("beyond the token's size is recorded, not rejected", async () => {
    const v3 = await openV3Harness(1);
    for (const n of [1, 2, 3]) await v3.join(n);
    expect((await v3.client.range(members(v3))).count).toBe(3n);
  });

  test("that is invalid is rejected with a status code and the reason", async () => {
    const v3 = await openV3Harness();
    const { client, folder } = v3;
    await v3.join(1);
    const tryPut = (key: string, value: string, fields = {}): Promise<string> =>
      client.catchStatus(client.put(key, value, fields));
    expect(await tryPut(v3.getMemberKey(1), `other=${getPeerUrl(1)}`)).toMatch(
      /^9 the peer URL .* is taken by member "m1"/,
    );
    expect(await tryPut(v3.getMemberKey(2), `m1=${getPeerUrl(2)}`)).toMatch(
      /^9 .*give each member a unique --name/,
    );
    expect(await tryPut(v3.getMemberKey(2), "m2")).toMatch(/^3 .*expected NAME=URL/);
    expect(await tryPut("/_etcd/registry/nobody/members/1", "a=http://h:1")).toMatch(
      /^5 .*etcdctl put \/_etcd\/registry\/nobody\/_config\/size 3/,
    );
    expect(await tryPut(`/_etcd/registry/${"a".repeat(32)}/members/1`, "a=http://h:1")).toMatch(
      /^5 no such token/,
    );
    for (const key of ["foo", `${folder}/members/xyz`, `${folder}/members/`, `${folder}/other`, folder])
      expect(await tryPut(key, "x")).toMatch(
        /^7 etcdserver: permission denied: this is a discovery service; only/,
      );
    expect(await tryPut(v3.getMemberKey(2), `m2=${getPeerUrl(2)}`, { lease: 7n })).toMatch(/^3 lease/);
    expect(await tryPut("", "x")).toBe("3 etcdserver: key is not provided");
  });

  test("for a deleted token is rejected with the reason, and the token has no keys", async () => {
    const v3 = await openV3Harness();
    await v3.discovery.deleteToken(v3.token);
    expect((await v3.client.range(members(v3))).count).toBe(0n);
    expect(await v3.client.catchStatus(v3.join(1))).toMatch(/^5 this token was deleted at/);
  });
});

describe("with v2 and v3 on one token,", () => {
  const v2Url = ({ token }: V3Harness): string => `http://quorate.test/${token}`;
  const v2Join = (v3: V3Harness, n: number): Promise<Response> =>
    v3.put(`${v2Url(v3)}/${computeDiscoveryMemberId([getPeerUrl(n)], v2Url(v3))}`, `v${n}=${getPeerUrl(n)}`);

  test("a member is rejected if its protocol differs from the first member's", async () => {
    const v3First = await openV3Harness();
    await v3First.join(1);
    const rejected = await v2Join(v3First, 2);
    expect(rejected.status).toBe(400);
    expect(await rejected.text()).toMatch(/used --discovery-token \(v3\), not a discovery URL \(v2\)/);

    const v2First = await openV3Harness();
    expect((await v2Join(v2First, 1)).status).toBe(201);
    expect(await v2First.client.catchStatus(v2First.join(2))).toMatch(/^9 .*, not --discovery-token \(v3\);/);
    // A machine that restarts with the other protocol is still the same member, and must not be registered twice.
    expect(
      await v2First.client.catchStatus(v2First.client.put(v2First.getMemberKey(1), `v1=${getPeerUrl(1)}`)),
    ).toMatch(/^9 /);
  });

  test("each protocol can read the other's registrations", async () => {
    const v3 = await openV3Harness();
    await v3.join(1);
    const id = v3.getMemberKey(1).split("/").at(-1);
    expect(await (await v3.app.request(v2Url(v3))).json()).toMatchObject({
      node: { nodes: [{ key: `/${v3.token}/${id}`, value: `m1=${getPeerUrl(1)}`, createdIndex: 3 }] },
    });
    const other = await openV3Harness();
    await v2Join(other, 1);
    expect(formatPairs(other, (await other.client.range(members(other))).kvs)).toEqual([
      `members/${computeDiscoveryMemberId([getPeerUrl(1)], other.token)}=v1=${getPeerUrl(1)}@3`,
    ]);
  });

  test("a v3 watch that has counted a deleted member never gets a complete list", async () => {
    const v3 = await openV3Harness();
    for (const n of [1, 2]) await v3.join(n);
    const readNext = async (): Promise<bigint> =>
      ((await v3.client.range(members(v3))).header?.revision ?? 0n) + 1n;
    const startRevision = await readNext();
    const outdated = startWatch(v3, { startRevision });
    await outdated.next();
    const id = v3.getMemberKey(1).split("/").at(-1);
    expect((await v3.app.request(`${v2Url(v3)}/${id}`, { method: "DELETE" })).status).toBe(200);
    const current = startWatch(v3, { startRevision: await readNext() });
    await current.next();
    await v3.join(3);
    const resumed = startWatch(v3, { startRevision });
    await resumed.next();
    expect(events(v3, await current.next())).toEqual([expect.stringContaining("=m3=")]);
    for (const watch of [outdated, resumed])
      expect(await Promise.race([watch.next(), watch.ended])).toMatch(/^14 a registration .* was removed/);
  });
});

describe("a custom v3 token", () => {
  const NAME = "D4C6-MY/TOKEN";
  const KEY = `/_etcd/registry/${NAME}/_config/size`;

  test("is created by putting its size, which cannot change, and is readable through v2", async () => {
    const { client, app } = await openV3Harness();
    await client.put(KEY, "+2");
    await client.put(KEY, "2");
    expect(await client.catchStatus(client.put(KEY, "3"))).toMatch(/^9 .*cannot be changed to 3/);
    const found = await client.range({ key: utf8(KEY) });
    expect(found.kvs[0]?.value).toEqual(utf8("2"));
    const v2 = await app.request(`/v2/keys/_etcd/registry/${NAME}/_config/size`);
    expect(await v2.json()).toMatchObject({ node: { value: "2" } });
  });

  test.each(["0", "-1", "abc", "1.5", " 2", "0x2", "1000000", "99999999999999999999"])(
    "is rejected with a size of %j",
    async (size) => {
      const { client } = await openV3Harness();
      expect(await client.catchStatus(client.put(KEY, size))).toMatch(/^3 /);
    },
  );

  test("is rejected if its name is all hex, custom tokens are off, or the rate limit is reached", async () => {
    const { client, folder } = await openV3Harness();
    const config = `${folder}/_config/size`;
    await client.put(config, "3");
    expect(await client.catchStatus(client.put(config, "5"))).toMatch(
      /^7 the size of a token that is all hex/,
    );
    expect(
      await client.catchStatus(client.put(`/_etcd/registry/${"0".repeat(32)}/_config/size`, "3")),
    ).toMatch(/^7 /);
    const closed = await openV3Harness(3, { allowCustomTokens: false });
    expect(await closed.client.catchStatus(closed.client.put(KEY, "3"))).toMatch(
      /^7 .*--allow-custom-tokens/,
    );
    const limited = await openV3Harness(3, { rateLimit: 1 });
    const create = (name: string) => limited.client.put(`/_etcd/registry/${name}/_config/size`, "3");
    await create("A");
    expect(await limited.client.catchStatus(create("B"))).toMatch(/^8 too many new tokens/);
  });
});

describe("a v3 watch", () => {
  test("confirms its creation, then sends past events and new events in order", async () => {
    const v3 = await openV3Harness();
    await v3.join(1);
    await v3.join(2);
    const watching = startWatch(v3, { startRevision: 3n });
    expect(await watching.next()).toMatchObject({ created: true, watchId: 0n, header: { revision: 4n } });
    expect(events(v3, await watching.next()).map((text) => text.slice(-2))).toEqual(["@3", "@4"]);
    await v3.join(3);
    const third = await watching.next();
    expect(third).toMatchObject({ watchId: 0n, header: { revision: 5n } });
    expect(events(v3, third)[0]).toMatch(/=m3=.*@5$/);
    expect(v3.polls.size).toBe(1);
  });

  test("can start now or at a future revision, and cover one key or a token that is created later", async () => {
    const v3 = await openV3Harness();
    await v3.join(1);
    const fromNow = startWatch(v3);
    const fromLater = startWatch(v3, { startRevision: 5n });
    const ofOne = startWatch(v3, { key: utf8(v3.getMemberKey(3)), rangeEnd: new Uint8Array() });
    const early = startWatch(v3, {
      key: utf8("/_etcd/registry/LATER/_config/size"),
      rangeEnd: new Uint8Array(),
    });
    for (const each of [fromNow, fromLater, ofOne, early]) await each.next();
    await v3.join(2);
    await v3.join(3);
    await v3.client.put("/_etcd/registry/LATER/_config/size", "3");
    expect(events(v3, await fromNow.next())[0]).toMatch(/@4$/);
    expect(events(v3, await fromLater.next())[0]).toMatch(/@5$/);
    expect(events(v3, await ofOne.next())[0]).toMatch(/@5$/);
    expect(events(v3, await early.next())[0]).toMatch(selectByStore({ sqlite: /=3@6$/, etcd: /=3@2$/ }));
  });

  test("is rejected if its stream already has 4 watches", async () => {
    const v3 = await openV3Harness();
    const watching = v3.client.watch();
    for (let n = 0; n <= 4; n++) watching.send({ case: "createRequest", value: members(v3) });
    for (let n = 0; n < 4; n++) expect(await watching.next()).toMatchObject({ canceled: false });
    expect(await watching.next()).toMatchObject({
      cancelReason: "etcdserver: more than 4 watches on a stream",
    });
  });

  test("shares a stream with others, and supports ids, filters, progress requests and cancellation", async () => {
    const v3 = await openV3Harness();
    const watching = startWatch(v3, { watchId: 7n });
    expect(await watching.next()).toMatchObject({ created: true, watchId: 7n });
    watching.send({ case: "createRequest", value: { ...members(v3), filters: [0] } });
    expect(await watching.next()).toMatchObject({ created: true, watchId: 0n });
    watching.send({ case: "createRequest", value: { ...members(v3), watchId: 7n } });
    expect(await watching.next()).toMatchObject({
      watchId: -1n,
      canceled: true,
      cancelReason: "mvcc: duplicate watch ID provided on the WatchStream",
    });
    await v3.join(1);
    expect(await watching.next()).toMatchObject({ watchId: 7n, events: [{}] });
    watching.send({ case: "progressRequest", value: {} });
    expect(await watching.next()).toMatchObject({ watchId: -1n, events: [], header: { revision: 3n } });
    watching.send({ case: "cancelRequest", value: { watchId: 7n } });
    expect(await watching.next()).toMatchObject({ watchId: 7n, canceled: true });
    await v3.join(2);
    watching.send({ case: "progressRequest", value: {} });
    expect(await watching.next()).toMatchObject({ watchId: -1n, events: [], header: { revision: 4n } });
  });

  test("may have the highest ID and start at the highest revision", async () => {
    const v3 = await openV3Harness();
    const highest = 2n ** 63n - 1n;
    const watching = startWatch(v3, { watchId: highest, startRevision: highest });
    expect(await watching.next()).toMatchObject({ created: true, watchId: highest });
    await v3.join(1);
    watching.send({ case: "cancelRequest", value: { watchId: highest } });
    expect(await watching.next()).toMatchObject({ canceled: true, watchId: highest });
  });

  test("fails if its request repeats a nested message", async () => {
    const { client } = await openV3Harness();
    const single = encodeMessage(WatchRequestSchema, {
      requestUnion: { case: "progressRequest", value: {} },
    });
    const repeated = Buffer.alloc(1000 * single.length, single);
    expect(await client.catchStatus(client.call("Watch/Watch", repeated, (bytes) => bytes))).toBe(
      "3 etcdserver: request is too large",
    );
  });

  test("over more than one token is cancelled", async () => {
    const v3 = await openV3Harness();
    const watching = startWatch(v3, { key: utf8("/_etcd/registry/"), rangeEnd: utf8("/_etcd/registry0") });
    expect(await watching.next()).toMatchObject({ created: true, canceled: true, watchId: -1n });
  });

  test("gets DELETE events when its token is deleted", async () => {
    const v3 = await openV3Harness();
    await v3.join(1);
    const watching = startWatch(v3, { prevKv: true });
    await watching.next();
    await v3.discovery.deleteToken(v3.token);
    const delivered = await watching.next();
    expect(events(v3, delivered)).toEqual(["DELETE"]);
    expect(delivered.events[0]).toMatchObject({ kv: { modRevision: 4n }, prevKv: { createRevision: 3n } });
  });

  test("ends with UNAVAILABLE if its token is deleted while its client does not read", async () => {
    const v3 = await openV3Harness(1);
    const buildLongValue = (n: number): string =>
      Array.from({ length: 16 }, (_url, at) => `${"x".repeat(240)}${n}=${getPeerUrl(n * 16 + at)}`).join();
    for (let n = 0; n < 40; n++) await v3.join(n, buildLongValue(n));
    const requestUnion = { case: "createRequest", value: { ...members(v3), startRevision: 1n } } as const;
    const client = await RawClient.connect(v3.port);
    client.send(
      settings([Setting.initialWindowSize, 1000]),
      headers(1, httpHeaders("POST", "/etcdserverpb.Watch/Watch", "content-type", "application/grpc")),
      data(1, message(encodeMessage(WatchRequestSchema, { requestUnion })), false),
    );
    await client.waitForFrame(({ type, payload }) => type === "data" && payload.includes("xxx"));
    await v3.discovery.deleteToken(v3.token);
    await expect.poll(() => v3.polls.size).toBe(0);
    client.send(windowUpdate(0, 1_000_000), windowUpdate(1, 1_000_000));
    expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "14" });
  });

  test("delivers a history too large for one message completely and in order", async () => {
    const v3 = await openV3Harness(1, { trustsClients: true });
    const long = "x".repeat(240);
    for (let n = 0; n < 250; n++) {
      await v3.discovery.register({
        token: v3.token,
        protocol: "v3",
        id: computeDiscoveryMemberId([getPeerUrl(n)], v3.token),
        value: `${long}${n}=${getPeerUrl(n)}`,
        from: "127.0.0.1",
        discoveryUrls: [],
      });
    }
    const watching = startWatch(v3, { startRevision: 1n });
    await watching.next();
    const seen: string[] = [];
    while (seen.length < 250) seen.push(...events(v3, await watching.next()));
    expect(seen.map((text) => Number(text.split("@").at(-1)))).toEqual(
      Array.from({ length: 250 }, (_event, at) => at + 3),
    );
  });

  test("ends with UNAVAILABLE on shutdown, so that its client reconnects", async () => {
    const v3 = await openV3Harness();
    const watching = startWatch(v3);
    await watching.next();
    await v3.server.close(1000);
    expect(await watching.ended).toMatch(/^14 etcdserver: server stopped/);
  });

  test('ends with "server stopped" if it is the oldest when its token has too many', async () => {
    const { discovery } = await openServer();
    const watches = trackWatches(discovery, silentLogger);
    const ended: string[] = [];
    const watch = (name: string): Parameters<Watches["add"]>[0] => {
      const self: Parameters<Watches["add"]>[0] = {
        token: "token" as Token,
        notify() {},
        reread() {},
        fail(error) {
          ended.push(`${name} ${error.message}`);
          watches.delete(self);
        },
      };
      return self;
    };
    for (let n = 0; n <= 2000; n++) watches.add(watch(`t${n}`));
    expect(ended).toEqual(["t0 etcdserver: server stopped"]);
    expect(watches.size).toBe(2000);
  });
});

test("unsupported gRPC methods get an explanatory error, and the health check succeeds", async () => {
  const { client } = await openV3Harness();
  const callMethod = (method: string): Promise<string> =>
    client.catchStatus(client.call(method, new Uint8Array(), (bytes) => bytes));
  for (const method of ["KV/DeleteRange", "KV/Txn", "KV/Compact"])
    expect(await callMethod(method)).toMatch(/^7 .*it supports only Range, Put and Watch/);
  expect(await callMethod("Auth/Authenticate")).toBe("9 etcdserver: authentication is not enabled");
  expect(await callMethod("Lease/LeaseGrant")).toMatch(/^12 unknown service etcdserverpb.Lease/);
  expect(await client.call("/grpc.health.v1.Health/Check", new Uint8Array(), (bytes) => [...bytes])).toEqual([
    8, 1,
  ]);
});

test("a gRPC client's address is the socket's, or the one that a trusted proxy forwards", () => {
  const clients = new ClientAddresses(["10.0.0.0/8"]);
  const from = (remoteAddress: string, ...forwarded: string[]): string =>
    clients.getCallAddress({ remoteAddress, metadataAll: () => forwarded });
  expect(from("127.0.0.1:5")).toBe("127.0.0.1");
  expect(from("[::ffff:192.0.2.7]:5")).toBe("192.0.2.7");
  expect(from("192.0.2.7:5", "198.51.100.1")).toBe("192.0.2.7");
  expect(from("10.1.1.1:5", "198.51.100.1, 10.2.2.2")).toBe("198.51.100.1");
  // HAProxy adds a header line of its own after the one that the client has forged.
  expect(from("10.1.1.1:5", "203.0.113.9", "198.51.100.1")).toBe("198.51.100.1");
  expect(from("")).toBe("");
});

describe("an id that a v2 member holds", () => {
  test("cannot be taken by a new v3 member", async () => {
    const { client, folder, token, put } = await openV3Harness(1);
    await put(`/${token}/abc`, `a=${getPeerUrl(1)}`);
    expect(await client.catchStatus(client.put(`${folder}/members/abc`, `b=${getPeerUrl(2)}`))).toMatch(
      /^6 the id abc belongs to member "a"/,
    );
  });

  test("cannot be taken by a v2 founder that registers again with v3", async () => {
    const { client, createToken, put } = await openV3Harness();
    const path = await createToken("?size=1");
    await put(`${path}/abc`, `a=${getPeerUrl(1)}`);
    const id = computeDiscoveryMemberId([getPeerUrl(1)], path.slice(1));
    await put(`${path}/${id}`, `b=${getPeerUrl(2)}`);
    expect(
      await client.catchStatus(client.put(`/_etcd/registry${path}/members/${id}`, `a=${getPeerUrl(1)}`)),
    ).toMatch(/^6 the id \w+ belongs to member "b"/);
  });
});

test.each(["KV/Range", "KV/Put"])("a request to %s may have 64 fields, but no more", async (method) => {
  const { client } = await openV3Harness();
  const call = (fields: number) =>
    client.catchStatus(client.call(method, Buffer.alloc(2 * fields, Buffer.of(0x18, 0)), (bytes) => bytes));
  expect(await call(64)).toBe("3 etcdserver: key is not provided");
  expect(await call(65)).toBe("3 etcdserver: request is too large");
});
