/** DNS tokens: their creation, their edits, and the records that follow from both. */

import { describe, expect, test } from "vitest";
import { Responder } from "#discovery/dns/responder.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { editMemberList } from "#discovery/rules/dns/dns-token.ts";
import { TokenClient } from "#discovery-api/client/token-client.ts";
import type { MemberChange, TokenStatus } from "#discovery-api/messages/token-status.ts";
import { toHashedLabel } from "#discovery-api/signed/token-domain.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { newDnsCluster, rules } from "../support/make.ts";
import { buildDiscoveryConfig, utf8, V3TestClient } from "../v3/client.ts";
import { form, type HarnessOptions, openHarness, readRejection } from "./harness.ts";
import { openServer } from "./socket.ts";

const TWO = "member=a=http://10.0.0.1:2380&member=b=http://10.0.0.2:2380";
const getDomain = ({ settings, token }: TokenCluster): string =>
  settings.domain ?? `${toHashedLabel(token)}.zone.test`;

async function openToken(query = TWO, options: HarnessOptions = {}) {
  const allowedDomains = ["example.com"];
  const harness = await openHarness({ getDomain, allowedDomains, ...options });
  const { app, discovery } = harness;
  const created = await app.request(`/new?${query}`);
  const path = new URL(await created.text()).pathname;
  const zones = { zones: ["zone.test"], allowedDomains, nameServers: [], nameServerAddresses: [] };
  const responder = new Responder({ ...zones, tokens: discovery.tokens, clientPort: 2379 });
  const read = async (): Promise<TokenCluster> => {
    const found = await discovery.tokens.find(path.slice(1) as Token);
    if (found.type !== "live") throw new Error(`the token is ${found.type}`);
    return found.cluster;
  };
  return {
    ...harness,
    path,
    read,
    responder,
    domain: getDomain(await read()),
    ownerKey: created.headers.get("X-Quorate-Owner-Key") ?? "",
    /** Sends a PUT, or a DELETE if there is no URL. */
    edit: (name: string, url?: string, headers: Record<string, string> = {}) =>
      app.request(`${path}/members/${name}`, {
        headers,
        ...(url === undefined ? { method: "DELETE" } : { method: "PUT", body: form({ url }) }),
      }),
    /** Returns the peers' SRV records and the addresses, with `D` for the domain. */
    listRecords: (cluster: TokenCluster): string[] =>
      responder
        .listRecords(cluster)
        .filter(({ name }) => name.endsWith(getDomain(cluster)))
        .flatMap((set) => {
          if (set.type === "A" || set.type === "AAAA") return `${set.name} ${set.ttl} ${set.data.join()}`;
          if (set.type !== "SRV" || !set.name.startsWith("_etcd-server")) return [];
          return `SRV ${set.ttl} ${set.data.map(({ target, port }) => `${target}:${port}`).join(" ")}`;
        })
        .map((line) => line.replaceAll(getDomain(cluster), "D")),
  };
}

test.for(["", "&domain=e.example.com"])("the records of a DNS token follow its edits (%j)", async (more) => {
  const { edit, read, listRecords } = await openToken(TWO + more);
  expect(listRecords(await read())).toEqual([
    "SRV 30 a.D:2380 b.D:2380",
    "a.D 30 10.0.0.1",
    "b.D 30 10.0.0.2",
    "client.D 30 10.0.0.1,10.0.0.2",
  ]);
  expect((await edit("Infra-C", "http://[2001:db8::3]:2380")).status).toBe(201);
  expect((await edit("d", "http://d.elsewhere.test:2380")).status).toBe(201);
  expect((await edit("b", "http://10.0.0.9:2390")).status).toBe(200);
  expect((await edit("a")).status).toBe(200);
  expect(listRecords(await read())).toEqual([
    "SRV 30 b.D:2390 infra-c.D:2380 d.elsewhere.test:2380",
    "b.D 30 10.0.0.9",
    "infra-c.D 30 2001:db8::3",
    "client.D 30 10.0.0.9",
    "client.D 30 2001:db8::3",
  ]);
});

test("the response to each edit names its etcdctl step, and a repeated edit changes nothing", async () => {
  const { edit, domain, logged } = await openToken();
  const describeEdit = async (name: string, url?: string): Promise<string> => {
    const { change, steps } = (await (await edit(name, url)).json()) as MemberChange;
    return `${change}: ${steps.join("; ").replaceAll(domain, "D")}`;
  };
  expect(await describeEdit("c", "http://10.0.0.3:2380")).toMatch(
    /^added: .*`etcdctl member add c --learner --peer-urls http:\/\/c\.D:2380`.* IP addresses as peer URLs, use http:\/\/10\.0\.0\.3:2380 .*dns-members add-a-member/,
  );
  expect(await describeEdit("c", "http://10.0.0.3:2380")).toBe("unchanged: ");
  expect(await describeEdit("c", "http://10.0.0.4:2380")).toContain(
    "moved: if `etcdctl member list` shows IP addresses as peer URLs, run `etcdctl member update ID --peer-urls http://10.0.0.4:2380`",
  );
  expect(await describeEdit("c", "http://10.0.0.4:2390")).toContain(
    "moved: run `etcdctl member update ID --peer-urls http://c.D:2390`; if `etcdctl member list` shows IP addresses as peer URLs, use http://10.0.0.4:2390 instead",
  );
  expect(await describeEdit("c")).toMatch(
    /^removed: .*`etcdctl member remove ID`.* c at http:\/\/10.0.0.4:2390/,
  );
  expect(logged.join().match(/(?<="msg":"member )\w+/g)).toEqual(["added", "moved", "moved", "removed"]);
});

test("a member on another machine leaves the client ports of members that share one as they are", async () => {
  const { edit, read, responder } = await openToken(
    "member=a=http://10.0.0.1:12380&member=b=http://10.0.0.1:22380",
  );
  await edit("c", "http://10.0.0.2:2380");
  const clients = responder.listRecords(await read()).find(({ name }) => name.startsWith("_etcd-client."));
  expect(clients?.data).toMatchObject([{ port: 12379 }, { port: 22379 }, { port: 2379 }]);
});

test("the status of a DNS token claims no registration, no ID and no expiry", async () => {
  const { app, path, domain } = await openToken();
  const status = (await (await app.request(`${path}?status`)).json()) as TokenStatus;
  expect(status).toMatchObject({
    kind: "dns",
    size: 2,
    registered: 0,
    permanent: true,
    summary: "2 members listed in DNS",
  });
  expect(status.members[0]).toEqual({
    id: "",
    name: "a",
    peer_urls: ["http://10.0.0.1:2380"],
    published_url: `http://a.${domain}:2380`,
    rank: 0,
    role: "member",
  });
});

test.for([
  ["c_1", "http://10.0.0.3:2380", '"c_1" cannot be part of a host name'],
  ["c.d", "http://10.0.0.3:2380", "cannot be part of a host name"],
  ["c".repeat(64), "http://10.0.0.3:2380", "cannot be part of a host name"],
  ["A", "http://10.0.0.3:2380", 'is taken by member "a"'],
  ["c", "10.0.0.3:2380", "is not a URL"],
  ["c", "http://10.0.0.3", "has no port"],
  ["c", "http://10.0.0.3:2380,http://10.0.0.4:2380", "one URL"],
  ["c", "https://10.0.0.3:2380", "use the same scheme"],
  ["c", "http://10.0.0.1:02380", 'conflicts with member "a"'],
  ["c", "http://127.0.0.1:2380", "loopback addresses for all members or for none"],
  ["c", "http://0.0.0.0:2380", "cannot be published"],
  ["c", "http://[fe80::1%25eth0]:2380", "cannot be published"],
  ["c", `http://${"x.".repeat(32)}test:2380`, "cannot be published"],
  ["c", "http://e.example.com:2380", "would have no address"],
  ["c", "http://c.E.example.com.:2380", "would have no address"],
  ["c", "http://c.dc1.e.example.com:2380", "would have no address"],
  ["Client", "http://10.0.0.3:2380", "is reserved"],
] as const)("neither /new nor any edit accepts the member %s=%s", async ([name, url, message]) => {
  const query = `${TWO}&domain=e.example.com`;
  const { app, path, edit, read } = await openToken(query);
  const before = await read();
  const list = `${query}&member=${encodeURIComponent(`${name}=${url}`)}`;
  const creation = await app.request(`/new?${list}`);
  const replacement = await app.request(`${path}/members?${list}`, { method: "PUT" });
  for (const response of [creation, replacement, await edit(name, url)])
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(message)]);
  expect(await read()).toEqual(before);
});

test.for([
  ["http://10.0.0.2:2380", "give each member its own address or port"],
  ["https://10.0.0.3:2380", "use the same scheme for all members"],
  ["http://127.0.0.1:2380", "use loopback addresses for all members or for none"],
] as const)(
  "no request can put a member at %s, which conflicts with another member",
  async ([url, advice]) => {
    const { app, path, edit, read } = await openToken();
    const before = await read();
    const moved = `member=b=http://10.0.0.2:2380&member=a=${url}`;
    const responses = {
      creation: await app.request(`/new?${moved}`),
      move: await edit("a", url),
      addition: await edit("c", url),
      listWithMove: await app.request(`${path}/members?${moved}`, { method: "PUT" }),
      listWithAddition: await app.request(`${path}/members?${TWO}&member=c=${url}`, { method: "PUT" }),
    };
    for (const [request, response] of Object.entries(responses))
      expect([request, response.status, await response.text()]).toEqual([
        request,
        400,
        expect.stringContaining(advice),
      ]);
    expect(await read()).toEqual(before);
  },
);

test.for([
  ["a", undefined, 400, "is the last one"],
  ["x", undefined, 404, 'no member named "x"; its members are a'],
  ["a", "", 400, 'url is ""; give the member'],
  ["a", "http://a.DOMAIN:2380", 400, "in this token's own domain"],
  ["a", "http://a.dc1.DOMAIN:2380", 400, "in this token's own domain"],
  ["a", "http://a.elsewhere.test:2380", 400, "cannot move to the host name"],
  ["b", "http://10.0.0.2:2380", 403, "--max-size"],
] as const)("the edit %s=%s of a single member changes nothing", async ([name, url, status, message]) => {
  const { edit, read, domain } = await openToken("member=a=http://10.0.0.1:2380", { maxSize: 1 });
  const before = await read();
  const response = await edit(name, url?.replace("DOMAIN", domain));
  expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(message)]);
  expect(await read()).toEqual(before);
});

test.for([1, 3])("/new rejects two members for a size of %i", async (size) => {
  const response = await (await openHarness()).app.request(`/new?size=${size}&${TWO}`);
  expect(await response.text()).toContain(`the size is ${size}, but the request lists 2 members`);
});

test("a member cannot take the name of a name server", () => {
  const cluster = newDnsCluster([{ name: "a", peerUrl: "http://10.0.0.1:1" }], {
    settings: { domain: "example.com" },
  });
  const reserving = { ...rules(), reservedNames: new Set(["ns.example.com"]) };
  const edit = { name: "NS", peerUrl: "http://10.0.0.2:1" };
  expect(() => editMemberList(reserving, cluster, edit)).toThrow("name server");
});

test("the page's form that adds a member does not move one with the same name", async () => {
  const { app, path, read } = await openToken();
  const before = await read();
  const headers = { Accept: "text/html" };
  expect(await (await app.request(path, { headers })).text()).toContain(
    '<input type="hidden" name="from" value="">',
  );
  const body = form({ from: "", name: "a", url: "http://10.0.0.9:2380" });
  const response = await app.request(`${path}/members`, { method: "POST", headers, body });
  expect([response.status, await response.text()]).toEqual([
    400,
    expect.stringMatching(/<h1>The edit failed.*is taken/s),
  ]);
  expect(await read()).toEqual(before);
});

test("a form does not undo another edit of its member, until it is sent again with that edit in view", async () => {
  const { app, path, read, edit } = await openToken();
  const headers = { Accept: "text/html" };
  const from = "http://10.0.0.1:2380";
  const move = async (shown: string) => {
    const body = form({ from: shown, name: "a", url: "http://10.0.0.9:2380" });
    const response = await app.request(`${path}/members`, { method: "POST", headers, body });
    return `${response.status} ${await response.text()}`;
  };
  await edit("a", "http://10.0.0.8:2380");
  expect(await move(from)).toMatch(
    /^409.*has moved.*name="from" value="http:..10.0.0.8:2380".*value="http:..10.0.0.9:2380"/s,
  );
  expect(await move("http://10.0.0.8:2380")).toMatch(/^303/);
  await edit("a");
  expect(await move("http://10.0.0.9:2380")).toMatch(/^404.*no member named/s);
  expect((await read()).members.map(({ name }) => name)).toEqual(["b"]);
});

test.for(["name=c&from=", "name=%60reboot%60&from=http://10.0.0.9:2380", "name=c&from=%60reboot%60"])(
  "the link to a result with %s shows no steps that its author has made up",
  async (query) => {
    const { app, path } = await openToken();
    const response = await app.request(`${path}/members?${query}`, { headers: { Accept: "text/html" } });
    expect([303, 400]).toContain(response.status);
    expect(await response.text()).not.toContain('id="steps"');
  },
);

test("a list that curl sends without -X PUT gets that advice in plain text", async () => {
  const { app, path } = await openToken();
  const response = await app.request(`${path}/members`, { method: "POST", body: new URLSearchParams(TWO) });
  expect(await response.text()).toMatch(/^the list of members was sent with POST; .*-X PUT/);
});

test("concurrent removals leave one member", async () => {
  const { edit, read } = await openToken();
  const responses = await Promise.all(["a", "b"].map(async (name) => edit(name)));
  expect(responses.filter(({ ok }) => ok)).toHaveLength(1);
  expect((await read()).members).toHaveLength(1);
});

describe("who may edit", () => {
  test("an edit needs the owner key if the token has one, also from the page's form", async () => {
    const { app, path, edit, read, ownerKey } = await openToken(TWO, { access: { requireOwnerKey: true } });
    const url = "http://10.0.0.3:2380";
    const post = (key: string, headers: Record<string, string> = { "Sec-Fetch-Site": "same-origin" }) =>
      app.request(`${path}/members`, {
        method: "POST",
        body: form({ name: "c", url, key }),
        headers,
      });
    const rejected = [
      await edit("a"),
      await edit("a", url, { Authorization: "Bearer wrong" }),
      await post("wrong"),
      await post(ownerKey, { "Sec-Fetch-Site": "cross-site" }),
      await post(ownerKey, { Origin: "http://evil.test" }),
    ];
    expect(rejected.map(({ status }) => status)).toEqual([401, 401, 401, 400, 400]);
    expect((await post(ownerKey)).headers.get("location")).toBe(`..${path}/members?name=c&from=`);
    await edit("a", undefined, { Authorization: `Bearer ${ownerKey}` });
    expect((await read()).members.map(({ name }) => name)).toEqual(["b", "c"]);
  });

  test("an open token cannot be edited, even if it is permanent and complete", async () => {
    const { edit, put, path } = await openToken("size=1&domain=e.example.com");
    await put(`${path}/1`, "a=http://10.0.0.1:2380");
    const response = await edit("a", "http://10.0.0.9:2380");
    expect([response.status, await response.text()]).toEqual([
      403,
      expect.stringContaining("an open token cannot be edited"),
    ]);
  });

  test("edits count against --rate-limit", async () => {
    const { edit } = await openToken(TWO, { rateLimit: 2 });
    expect((await edit("a", "http://10.0.0.8:2380")).status).toBe(200);
    expect((await edit("a", "http://10.0.0.9:2380")).status).toBe(429);
  });
});

describe("etcd's discovery protocols", () => {
  const ADVICE = /--discovery-srv dns\w+\.zone\.test .*--initial-cluster a=http:\/\/10.0.0.1:2380,b=/;

  test("v2 fails at its first read with both ways out, and cannot change the token", async () => {
    const { app, path, put, read } = await openToken();
    const before = await read();
    const ownWatch = `/a?wait=true&waitIndex=${before.createdIndex + 1}`;
    for (const rest of ["/_config/size", "", "?wait=true&status", ownWatch])
      expect((await readRejection(app.request(path + rest))).cause).toMatch(ADVICE);
    expect((await put(`${path}/a`, "a=http://10.0.0.1:2380")).status).toBe(403);
    expect((await put(`${path}/f`, "f=http://10.0.0.6:2380")).status).toBe(403);
    expect((await readRejection(app.request(`${path}/a`, { method: "DELETE" }))).cause).toContain(
      "/members/NAME",
    );
    expect(await read()).toEqual(before);
  });

  test("v3 gets the explanation, and then the missing size that ends etcd", async () => {
    const { url, createToken } = await openServer({ getDomain });
    const key = utf8(`/_etcd/registry${await createToken(`?${TWO}`)}/_config/size`);
    const client = new V3TestClient(url);
    await expect(client.range({ key })).rejects.toThrow(ADVICE);
    expect((await client.range({ key })).kvs).toEqual([]);
  });

  test("the agent does not wait for a DNS token or an unknown token over v3", async ({ signal }) => {
    const { url, createToken } = await openServer({ getDomain });
    const read = (token: string) => {
      const flags = { discovery: "", discoveryProxy: "", discoveryV3: buildDiscoveryConfig(url, token) };
      return new TokenClient(flags, NO_TLS, signal).read();
    };
    await expect(read((await createToken(`?${TWO}`)).slice(1))).rejects.toMatchObject({
      code: "refused_by_service",
    });
    await expect(read("0".repeat(32))).rejects.toMatchObject({ code: "token_unknown" });
  });
});

test("one edit gets the same warnings as the whole list, also on the page", async () => {
  const { app, edit, path } = await openToken();
  const url = "http://10.0.0.1:2390";
  const { warnings } = (await (await edit("c", url)).json()) as MemberChange;
  const body = new URLSearchParams(`${TWO}&member=c=${url}`);
  const list = await app.request(`${path}/members`, { method: "PUT", body });
  expect(await list.json()).toMatchObject({ warnings });
  expect(warnings).toEqual([
    expect.stringContaining('client.DOMAIN leaves out "c"'),
    '"a", "c" share the host 10.0.0.1, and would fail together',
  ]);
  const page = await app.request(`${path}/members`, {
    method: "POST",
    headers: { Accept: "text/html" },
    body: form({ name: "c", url }),
  });
  const result = new URL(page.headers.get("location") ?? "", `http://localhost${path}/members`);
  expect(await (await app.request(result, { headers: { Accept: "text/html" } })).text()).toContain(
    "share the host",
  );
});
