/** The two requests that make a service agree with a list of members, and the operator's way to put a token back. */
import { describe, expect, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { toBearerHeader } from "#discovery-api/client/http/token-service.ts";
import type { ListChange, TokenStatus } from "#discovery-api/messages/token-status.ts";
import { toHashedLabel } from "#discovery-api/signed/token-domain.ts";
import { type HarnessOptions, openHarness } from "./http/harness.ts";
import { ADMIN_KEY, writeSecretFile } from "./support/start-service.ts";

const KEY = "8e0f5a1c-77b2-4c0e-9d35-0b6f1e2a4c98";

/** Turns `a=1 b=2` into the members a and b at 10.0.0.1 and 10.0.0.2. */
const list = (members: string, scheme = "http"): string =>
  members.replaceAll(/(\w+)=(\d+) ?/g, `member=$1=${scheme}://10.0.0.$2:2380&`);
const THREE = list("a=1 b=2 c=3");

async function open(options: HarnessOptions = {}) {
  const harness = await openHarness({
    allowedDomains: ["example.com"],
    getDomain: ({ token, settings }) => settings.domain ?? `${toHashedLabel(token)}.zone.test`,
    ...options,
    access: { adminKeyFile: writeSecretFile(`ops ${ADMIN_KEY}`), ...options.access },
  });
  const send = async (method: string, url: string, body?: string, headers: Record<string, string> = {}) => {
    const response = await harness.app.request(url, {
      method,
      headers,
      body: body === undefined ? null : new URLSearchParams(body),
    });
    return {
      status: response.status,
      text: await response.text(),
      warning: response.headers.get("x-quorate-warning") ?? "",
      ownerKey: response.headers.get("x-quorate-owner-key") ?? undefined,
    };
  };
  const create = (body: string) => send("POST", "/new", body, { "Idempotency-Key": KEY });
  const replace = (url: string, body: string, key?: string) =>
    send("PUT", `${url}/members`, body, toBearerHeader(key));
  return {
    ...harness,
    send,
    create,
    replace,
    /** Like `replace`, but it must succeed. */
    apply: async (url: string, body: string): Promise<ListChange> => {
      const { status, text } = await replace(url, body);
      expect({ status, text }).toEqual({ status: 200, text });
      return JSON.parse(text) as ListChange;
    },
    restore: (url: string, body: string, key = ADMIN_KEY) =>
      send("PUT", `/admin/tokens/${url.split("/").at(-1)}`, body, toBearerHeader(key)),
    readStatus: async (url: string) => JSON.parse((await send("GET", `${url}?status`)).text) as TokenStatus,
    /** The record, with the index that every write raises. */
    readStored: (url: string) => harness.discovery.tokens.find(url.slice(-32) as Token),
  };
}

const summarize = ({ members }: ListChange): string[] =>
  members.map(({ name, change }) => `${name} ${change}`);
const listUrls = ({ members }: TokenStatus): string[] =>
  members.map(({ name, peer_urls }) => `${name}=${peer_urls.join()}`);

describe("/new with members and an idempotency key", () => {
  test("gives the same URL and owner key at a service that has lost everything", async () => {
    const options = { access: { requireOwnerKey: true } };
    const first = await (await open(options)).create(THREE);
    expect(first).toMatchObject({ status: 200, ownerKey: expect.any(String), warning: "" });
    expect(await (await open(options)).create(list("a=1 b=2 c=9"))).toEqual(first);
  });

  test("does not depend on an admin key, which may be lost with the registry", async () => {
    const options = { access: { requireOwnerKey: true } };
    const { send, create } = await open(options);
    const first = await send("POST", "/new", THREE, { "Idempotency-Key": KEY, ...toBearerHeader(ADMIN_KEY) });
    expect(await create(THREE)).toEqual(first);
    expect(await (await open(options)).create(THREE)).toEqual(first);
  });

  test("is the only request whose token is derived", async () => {
    const services = [await open(), await open()];
    const openTokens = await Promise.all(services.map(({ create }) => create("size=3")));
    const unkeyed = await Promise.all(services.map(({ send }) => send("POST", "/new", THREE)));
    expect(new Set([...openTokens, ...unkeyed].map(({ text }) => text)).size).toBe(4);
  });

  test.for([
    [list("c=3 a=1 b=2"), /^$/],
    [list("a=1 b=2 c=9"), /^the token has other members or settings, and was not changed.* PUT /],
    [`${THREE}client-scheme=https`, /^the token has other members or settings/],
    [list("a=1"), /^the token was not changed, and would reject this list: the list lacks 2 members/],
  ] as const)("never edits the token when it is repeated with %s", async ([body, warning]) => {
    const { create, readStored } = await open();
    const { text: url } = await create(THREE);
    const before = await readStored(url);
    expect(await create(body)).toMatchObject({
      status: 200,
      text: url,
      warning: expect.stringMatching(warning),
    });
    expect(await readStored(url)).toEqual(before);
  });

  test.for([
    [`${THREE}domain=E.example.com.`, 200],
    [`${THREE}domain=f.example.com`, 422],
    [`${THREE}domain=`, 422],
    [THREE, 422],
    ["size=3&domain=e.example.com", 422],
  ] as const)("compares the kind and the domain when it is repeated with %s", async ([body, status]) => {
    const { create } = await open();
    await create(`${list("a=1")}domain=e.example.com`);
    expect((await create(body)).status).toBe(status);
  });

  test("says that the list is missing when it is repeated without one", async () => {
    const { create } = await open();
    await create(THREE);
    expect(await create("")).toMatchObject({ status: 422, text: expect.stringContaining("lists no member") });
  });
});

describe("/new", () => {
  test.for([
    ["members=a=http://10.0.0.1:2380", 'unknown parameter "members"; send member=NAME=URL once'],
    ["member[0]=a=http://10.0.0.1:2380", 'unknown parameter "member[0]"'],
    ["member.a=http://10.0.0.1:2380", 'unknown parameter "member.a"'],
    ['{"member":["a=http://10.0.0.1:2380"]}', "send member=NAME=URL once"],
    ["member=", 'member is ""; expected NAME=URL'],
    ["member=%0A", "expected NAME=URL"],
    [`${THREE}member=`, 'member is ""'],
    [`${THREE}client_scheme=https`, "did you mean client-scheme?"],
    [`${THREE}clientPort=1`, "did you mean client-port?"],
    [`${THREE}client-scheme=tls`, 'client-scheme is "tls"; expected http or https'],
    [`${THREE}idempotency-key=${KEY}`, "send the key in the header Idempotency-Key"],
  ] as const)("rejects %s, instead of creating another token than was meant", async ([body, message]) => {
    const { send, logged } = await open();
    expect(await send("POST", "/new", body)).toMatchObject({
      status: 400,
      text: expect.stringContaining(message),
    });
    expect(logged.join()).not.toContain("token created");
  });

  test("ignores parameters that are meant for somebody else", async () => {
    const { send } = await open();
    expect((await send("GET", "/new?size=3&_=1&utm_source=x&membership=gold&[=&=")).status).toBe(200);
  });
});

describe("PUT /TOKEN/members", () => {
  test("writes nothing for the same list, in any order or case", async () => {
    const { create, apply, readStored } = await open();
    const body = "client-scheme=https&srv-name=Blue&domain=e.example.com";
    const { text: url } = await create(THREE + body);
    const before = await readStored(url);
    for (const same of [THREE + body, list("c=3 B=2 a=1"), `${THREE}size=3&label=`])
      expect(await apply(url, same)).toEqual({
        changed: false,
        members: [],
        settings: [],
        steps: [],
        warnings: [],
      });
    expect(await readStored(url)).toEqual(before);
  });

  test("removes, moves and adds at once, and gives the steps for each", async () => {
    const { create, apply, readStatus, logged } = await open();
    const { text: url } = await create(THREE);
    const result = await apply(url, list("e=5 d=1 c=9 b=2"));
    expect(summarize(result)).toEqual(["a removed", "c moved", "e added", "d added"]);
    expect(
      result.members.map(({ steps }) => /etcdctl member (?:remove|update|add)/.exec(steps.join())?.[0]),
    ).toEqual(["remove", "update", "add", "add"].map((verb) => `etcdctl member ${verb}`));
    expect(result.steps).toEqual([
      expect.stringContaining("one member at a time"),
      expect.stringContaining("--initial-cluster"),
    ]);
    expect(result.warnings).toEqual([expect.stringContaining("an even size")]);
    expect(listUrls(await readStatus(url)).join(" ")).toBe(
      "b=http://10.0.0.2:2380 c=http://10.0.0.9:2380 e=http://10.0.0.5:2380 d=http://10.0.0.1:2380",
    );
    expect(logged.join().match(/(?<="msg":"member )\w+/g)).toEqual(["removed", "moved", "added", "added"]);
  });

  test.for([
    ["swap their addresses", list("a=2 b=1 c=3"), ["a moved", "b moved"]],
    ["all change their scheme", list("a=1 b=2 c=3", "https"), ["a moved", "b moved", "c moved"]],
  ] as const)("only checks the final list, so members can %s", async ([, body, changes]) => {
    const { create, apply } = await open();
    expect(summarize(await apply((await create(THREE)).text, body))).toEqual(changes);
  });

  test.for([
    ["http", "https", "", /--peer-cert-file.*client records have changed to https.*client-scheme=http$/],
    ["https", "http", "", /quorum,the client records have changed to http .*client-scheme=https$/],
    ["https", "http", "client-scheme=https", /keeps its quorum$/],
  ] as const)(
    "says what else changes when peers go from %s to %s with the settings %j",
    async ([from, to, settings, steps]) => {
      const { create, apply } = await open();
      const { text: url } = await create(list("a=1 b=2 c=3", from) + settings);
      const result = await apply(url, list("a=1 b=2 c=3", to));
      expect(result.steps.join()).toMatch(steps);
      expect(result.members[0]?.steps.join()).toContain(`member update ID --peer-urls ${to}://a.`);
    },
  );

  test("never advises a step that would cost a small cluster its quorum", async () => {
    const { create, apply } = await open();
    const { text: url } = await create(list("a=1 b=2"));
    expect((await apply(url, list("b=2"))).members[0]?.steps.join()).toMatch(/^(?!.*stop).*member remove/);
    expect((await apply(url, list("c=3"))).steps).toEqual([
      expect.stringContaining("do not remove its last member"),
    ]);
  });

  test("changes the settings that it names, and restores the default for an empty one", async () => {
    const { create, apply, readStatus } = await open();
    const { text: url } = await create(`${THREE}label=blue&client-port=4001&srv-name=old`);
    const result = await apply(url, `${THREE}client-scheme=https&client-port=&srv-name=NEW`);
    expect(result.changed).toBe(true);
    expect(new Set(result.settings)).toEqual(
      new Set([
        { name: "client-port", from: "4001" },
        { name: "client-scheme", to: "https" },
        { name: "srv-name", from: "old", to: "new" },
      ]),
    );
    expect(result.steps.join()).toMatch(/--advertise-client-urls.*--discovery-srv-name/);
    expect(await readStatus(url)).toMatchObject({ label: "blue", client_port: 2379, client_scheme: "https" });
  });

  test.for([
    ["", 400, "lists no member"],
    [list("a=1"), 400, "lacks 2 members (b, c), but one request may only remove one"],
    [list("x=1 y=2 z=3"), 400, "DELETE URL/members/NAME"],
    [list("a=1 b=2 c=3 a=1"), 400, 'the name "a" is taken'],
    [list("a=1 b=2 c=3 d=4 D=5"), 400, 'the name "D" is taken'],
    [list("a=9 b=9 c=3"), 400, 'conflicts with member "a"'],
    [list("a=3 b=2 c=3"), 400, 'conflicts with member "c"'],
    [list("a=1 b=2") + list("c=3", "https"), 400, "use the same scheme"],
    [`${list("a=9 b=2")}member=c=http://c.elsewhere.test:2380`, 400, "cannot move to the host name"],
    [list("a=1 b=2 c=3 d=4 e=5 f=6"), 403, "--max-size"],
    [`${list("a=9 b=2 c=3")}size=5`, 400, "the size is 5"],
    [`${list("a=9 b=2 c=3")}domain=e.example.com`, 400, "domain cannot be changed"],
    [`${list("a=9 b=2 c=3")}label=no good`, 400, 'label is "no good"'],
    [`${list("a=9 b=2")}members=c=http://10.0.0.3:2380`, 400, 'unknown parameter "members"'],
    [`${list("a=9 b=2")}member=`, 400, 'member is ""'],
  ] as const)("rejects %j in plain text, and changes nothing", async ([body, status, message]) => {
    const { create, replace, readStored } = await open({ maxSize: 5 });
    const { text: url } = await create(THREE);
    const before = await readStored(url);
    const response = await replace(url, body);
    expect(response).toMatchObject({ status, text: expect.stringContaining(message) });
    expect(response.text).not.toContain("errorCode");
    expect(await readStored(url)).toEqual(before);
  });

  test("accepts a list without two members after each was deleted, as its error advises", async () => {
    const { create, send, apply } = await open();
    const { text: url } = await create(THREE);
    for (const name of ["a", "b"]) await send("DELETE", `${url}/members/${name}`);
    expect(summarize(await apply(url, list("x=1 y=2 z=3")))).toEqual([
      "c removed",
      "x added",
      "y added",
      "z added",
    ]);
  });

  test("never creates a token, and says how a lost one comes back", async () => {
    const { replace, readStored } = await open();
    const url = `/${"a".repeat(32)}`;
    expect(await replace(url, THREE)).toMatchObject({
      status: 404,
      text: expect.stringMatching(/Idempotency-Key.*quorate token restore/),
    });
    expect((await readStored(url)).type).toBe("unknown");
  });

  test("does not edit an open token", async () => {
    const { create, replace } = await open();
    expect((await replace((await create("size=3")).text, THREE)).status).toBe(403);
  });

  test("needs the owner key that /new returned, or an admin key", async () => {
    const { create, replace } = await open({ access: { requireOwnerKey: true } });
    await create(THREE);
    const { text: url, ownerKey } = await create(THREE);
    const statuses: number[] = [];
    for (const key of [undefined, KEY, ownerKey, ADMIN_KEY])
      statuses.push((await replace(url, THREE, key)).status);
    expect(statuses).toEqual([401, 401, 200, 200]);
  });

  test("counts against --rate-limit", async () => {
    const { create, replace } = await open({ rateLimit: 2 });
    const { text: url } = await create(THREE);
    expect([(await replace(url, THREE)).status, (await replace(url, THREE)).status]).toEqual([200, 429]);
  });
});

describe("PUT /admin/tokens/TOKEN", () => {
  const LOST = `http://localhost/${"5".repeat(32)}`;

  test("puts back a lost token with its domain, and gives it a new owner key", async () => {
    const { restore, replace, readStatus } = await open({ access: { requireOwnerKey: true } });
    const { status, ownerKey } = await restore(LOST, `${THREE}client-scheme=https`);
    expect(status).toBe(201);
    const domain = `${toHashedLabel("5".repeat(32))}.zone.test`;
    expect(await readStatus(LOST)).toMatchObject({ kind: "dns", size: 3, domain, client_scheme: "https" });
    expect((await replace(LOST, list("a=1 b=2 c=9"), ownerKey)).status).toBe(200);
  });

  test.for([
    ["a short token", "abc", THREE, ADMIN_KEY, 400],
    ["a signed token", "5".repeat(48), THREE, ADMIN_KEY, 400],
    ["a token of 40 digits", "5".repeat(40), THREE, ADMIN_KEY, 400],
    ["an open token", LOST, "size=3", ADMIN_KEY, 400],
    ["an invalid list", LOST, list("a=1 b=1"), ADMIN_KEY, 400],
    ["a wrong key", LOST, THREE, KEY, 401],
  ] as const)("creates nothing for %s", async ([, url, body, key, status]) => {
    const { restore, discovery } = await open();
    expect((await restore(url, body, key)).status).toBe(status);
    expect((await discovery.tokens.stats()).clusters).toBe(0);
  });

  test.for([THREE, "size=3"])("never replaces the live token of %s", async (body) => {
    const { create, restore, readStored } = await open();
    const { text: url } = await create(body);
    const before = await readStored(url);
    expect((await restore(url, list("x=9"))).status).toBe(409);
    expect(await readStored(url)).toEqual(before);
  });

  test("undoes a deletion, after which the idempotency key and the owner key work again", async () => {
    const { create, send, restore } = await open({ access: { requireOwnerKey: true } });
    const first = await create(THREE);
    await send("DELETE", first.text, undefined, toBearerHeader(first.ownerKey));
    expect(await create(THREE)).toMatchObject({
      status: 410,
      text: expect.stringContaining("quorate token restore"),
    });
    expect(await restore(first.text, THREE)).toMatchObject({ status: 201, ownerKey: undefined });
    expect(await create(THREE)).toEqual(first);
  });

  test("leaves the key's holder with a warning instead of an owner key that no longer works", async () => {
    const { text: url } = await (await open()).create(THREE);
    const { create, restore } = await open({ access: { requireOwnerKey: true } });
    await restore(url, THREE);
    expect(await create(THREE)).toEqual({
      status: 200,
      text: url,
      ownerKey: undefined,
      warning: expect.stringContaining("the operator has restored this token"),
    });
  });
});

describe("?zone=", () => {
  test("prints absolute SRV and address records below any domain, even if the service has no DNS", async () => {
    const { app, createToken } = await openHarness();
    const path = await createToken(
      "?member=A=http://10.0.0.1:2380&member=b=http://[fd00::2]:2380&client-scheme=https",
    );
    const response = await app.request(`${path}?zone=Etcd.Example.org.`);
    expect(response.headers.get("content-type")).toContain("text/plain");
    expect((await response.text()).split("\n")).toEqual([
      ...["_etcd-server", "_etcd-client-ssl", "_etcd", "_etcdv3"].flatMap((service) =>
        ["a", "b"].map(
          (name) =>
            `${service}._tcp.etcd.example.org. 30 IN SRV 0 1 ${service === "_etcd-server" ? 2380 : 2379} ${name}.etcd.example.org.`,
        ),
      ),
      "a.etcd.example.org. 30 IN A 10.0.0.1",
      "b.etcd.example.org. 30 IN AAAA fd00::2",
      "client.etcd.example.org. 30 IN A 10.0.0.1",
      "client.etcd.example.org. 30 IN AAAA fd00::2",
      "",
    ]);
  });

  test("claims nothing, and waits until an open token is complete", async () => {
    const { create, send, put, discovery } = await open();
    const { text: url } = await create("size=2&client-scheme=https");
    await put(`${url}/1`, "a=http://10.0.0.1:2380");
    expect(await send("GET", `${url}?zone=e.example.com`)).toMatchObject({
      status: 409,
      text: expect.stringMatching(/^some members have not registered/),
    });
    await put(`${url}/2`, "b=http://10.0.0.2:2380");
    expect((await send("GET", `${url}?zone=e.example.com`)).text).toContain(
      "_etcd-client-ssl._tcp.e.example.com. 30 IN SRV 0 1 2379 b.e.example.com.",
    );
    expect(await discovery.tokens.findByDomain("e.example.com")).toBeUndefined();
  });

  test.for(["", "localhost", "a b.example", "a_b.example", "10.0.0.1", "a.example%0A$INCLUDE"])(
    "rejects the domain %j",
    async (domain) => {
      const { create, send } = await open();
      const response = await send("GET", `${(await create(THREE)).text}?zone=${domain}`);
      expect(response).toMatchObject({
        status: 400,
        text: expect.stringMatching(/^zone is ".*"; expected the domain/),
      });
    },
  );

  test("does not print a smaller cluster than the token has", async () => {
    const { create, send } = await open();
    const { text: url } = await create(`${list("a=1 b=2")}member=c=http://a.etcd.example.org:2380`);
    expect(await send("GET", `${url}?zone=etcd.example.org`)).toMatchObject({
      status: 400,
      text: expect.stringContaining("only 2 of the 3 members"),
    });
  });

  test("rejects a domain that leaves no room for a name, and accepts the length that it advises", async () => {
    const { create, send } = await open();
    const { text: url } = await create(THREE);
    const print = (length: number) =>
      send("GET", `${url}?zone=${"abcdefghi.".repeat(30).slice(0, length - 1)}z`);
    expect(await print(236)).toMatchObject({
      status: 400,
      text: expect.stringContaining("at most 235 characters"),
    });
    expect((await print(235)).text.split("\n")).toHaveLength((await print(15)).text.split("\n").length);
  });
});
