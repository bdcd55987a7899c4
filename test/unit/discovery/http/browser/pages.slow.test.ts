/** Browsers get pages, and other clients are unaffected. test/release/browser covers appearance and live updates. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { fakeConnection, type Harness, openHarness } from "#test/unit/discovery/http/harness.ts";
import { buildLongValue, listClusters } from "#test/unit/discovery/support/make.ts";

const BROWSER = { Accept: "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8" };

test("browsers get HTML pages, and other clients get JSON", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  await put(`${path}/a1`, "m1=http://10.0.0.1:2380");
  const plain = await app.request(path);
  expect(await plain.text()).toMatch(/^\{"action":"get","node":\{"key":"\/[0-9a-f]{32}","dir":true,"nodes":/);
  expect(plain.headers.get("vary")).toBe("Accept");

  const page = await app.request(path, { headers: BROWSER });
  expect(page.status).toBe(200);
  expect(Object.fromEntries(page.headers)).toEqual({
    "cache-control": "no-store",
    "content-security-policy":
      "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "content-type": "text/html; charset=utf-8",
    "referrer-policy": "strict-origin",
    vary: "Accept",
    "x-content-type-options": "nosniff",
    "x-robots-tag": "noindex, nofollow",
  });
  expect(await page.text()).toContain("<h1>1 of 3 members registered</h1>");

  // A request for a key or the status gets JSON, even from a browser.
  for (const query of ["?status", "/a1", "/_config/size", "/a1?wait=true&waitIndex=1"]) {
    const { headers } = await app.request(path + query, { headers: BROWSER });
    expect(headers.get("content-type")).toMatch(/json$/);
  }
});

test("a page's stylesheet link resolves from every path, and unknown assets and documents get 404", async () => {
  const { app, createToken, put } = await openHarness();
  await put("/v2/keys/discovery/blue/_config/size", "3");
  const path = await createToken();
  for (const place of [path, `${path}/`, "/v2/keys/discovery/blue", "/nothing/here"]) {
    const url = `http://quorate.test${place}`;
    const text = await (await app.request(url, { headers: BROWSER })).text();
    const [, style = ""] = /rel="stylesheet" href="([^"]+)"/.exec(text) ?? [];
    expect(new URL(style, url).pathname).toMatch(/^\/assets\/base\./);
    const asset = await app.request(new URL(style, url).href);
    expect([place, asset.status]).toEqual([place, 200]);
  }
  expect((await app.request("/assets/page.css")).status).toBe(404);
  expect((await app.request("/docs/")).headers.get("content-type")).toBe("text/html; charset=utf-8");
  expect((await app.request("/docs/absent")).status).toBe(404);
});

test("the form creates a token and redirects to its page, or shows the error", async () => {
  const { app } = await openHarness({ allowedDomains: ["example.com"], maxSize: 5 });
  const send = (fields: Readonly<Record<string, string>>): Response | Promise<Response> =>
    app.request("/new", { method: "POST", headers: BROWSER, body: new URLSearchParams(fields) });
  const made = await send({ size: "5" });
  expect([made.status, made.headers.get("location")]).toEqual([303, expect.stringMatching(/^[0-9a-f]{32}$/)]);

  // Browsers send a multi-line field and an empty field like this.
  const member = "infra0=http://10.0.1.10:2380\r\ninfra1=http://10.0.1.11:2380\r\n";
  const listed = await send({ label: "", domain: "a.example.com", member });
  const page = await app.request(`/${listed.headers.get("location")}`, { headers: BROWSER });
  expect(await page.text()).toContain("<h1>2 members listed in DNS</h1>");
  expect((await send({ size: "2", domain: "b.example.com", label: "" })).status).toBe(303);

  const rejected = await send({ size: "2", domain: "else.test" });
  expect(rejected.status).toBe(403);
  const text = await rejected.text();
  expect(text).toMatch(/role="alert">[^<]*else\.test/);
  expect(text).toContain('<form method="post" action="new" class="card">');
  expect(text).not.toContain('value="7"');
});

test("the page of a deleted, expired or unknown token says that a running cluster is not affected", async () => {
  const { app, createToken, clock } = await openHarness({ tokenTtlMs: 1000 });
  const expired = await createToken();
  const deleted = await createToken();
  await app.request(deleted, { method: "DELETE" });
  const headline = async (path: string): Promise<[number, string | undefined]> => {
    const response = await app.request(path, { headers: BROWSER });
    const text = await response.text();
    expect(text).toContain("is not affected");
    return [response.status, /<h1>([^<]+)/.exec(text)?.[1]];
  };
  expect(await headline(deleted)).toEqual([404, "Token deleted"]);
  clock.now += 1000;
  expect(await headline(expired)).toEqual([404, "Token expired"]);
  expect(await headline("/0123456789abcdef0123456789abcdef")).toEqual([404, "Token not found"]);
  expect(await headline("/0123456789abcdef")).toEqual([404, "Token not found"]);
  expect((await app.request(expired)).headers.get("content-type")).toBe("application/json");
});

test("with custom tokens disabled, a browser gets a page that names --allow-custom-tokens", async () => {
  const { app } = await openHarness({ allowCustomTokens: false });
  const response = await app.request("/v2/keys/discovery/x", { headers: BROWSER });
  expect(response.headers.get("content-type")).toBe("text/html; charset=utf-8");
  expect(await response.text()).toContain("--allow-custom-tokens");
});

test("member names are HTML-escaped", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  expect((await put(`${path}/a1`, "<script>alert(1)</script>=http://10.0.0.1:2380")).status).toBe(201);
  const text = await (await app.request(path, { headers: BROWSER })).text();
  expect(text).toContain("<b>&lt;script&gt;alert(1)&lt;/script&gt;</b>");
});

test("member names and URLs are shell-quoted in the page's commands", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=2");
  const fetchTokenPage = async (): Promise<string> =>
    (await app.request(`http://quorate.test${path}`, { headers: BROWSER })).text();
  // etcd keeps the query of its discovery URL; the id is a hash of all of it.
  const discoveryUrl = `http://quorate.test${path}?$(reboot)`;
  const id = computeDiscoveryMemberId(["http://10.0.0.1:2380"], discoveryUrl);
  const place = `http://quorate.test${path}/${id}`;
  expect((await put(`${place}?$(reboot)`, "m1=http://10.0.0.1:2380")).status).toBe(201);
  expect(await fetchTokenPage()).toContain(`<code>quorate doctor &#39;${discoveryUrl}&#39;</code>`);
  expect(await fetchTokenPage()).toContain(`<code>curl -X DELETE ${place}</code>`);
  expect((await put(`${path}/b2`, "$(reboot)=http://10.0.0.2:2380")).status).toBe(201);
  expect(await fetchTokenPage()).toContain(
    "<code>&#39;m1=http://10.0.0.1:2380,$(reboot)=http://10.0.0.2:2380&#39;</code>",
  );
});

test("the page's event stream reports each change and the deletion of the token", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=1");
  const response = await app.request(path, { headers: { Accept: "text/event-stream" } });
  const reader = (response.body ?? new ReadableStream()).getReader();
  const next = async (): Promise<string> =>
    new TextDecoder().decode((await reader.read()).value as Uint8Array);
  expect(await next()).toMatch(/^event: change\n/);
  expect(await (await app.request("/metrics")).text()).toContain("quorate_pages_open 1");
  await put(`${path}/a1`, "m1=http://10.0.0.1:2380", fakeConnection("10.0.0.1"));
  expect(await next()).toMatch(/^event: change\n/);
  await app.request(path, { method: "DELETE" });
  expect(await next()).toMatch(/^event: change\n/);
  await reader.cancel();
  expect(await (await app.request("/metrics")).text()).toContain("quorate_pages_open 0");
});

test("with --public-url, a Host header neither changes the page nor locks out other members", async () => {
  const publicUrl = "https://d.example.com";
  const { app, createToken, put } = await openHarness({ publicUrl });
  const path = await createToken();
  const register = (base: string, n: number): Promise<Response> => {
    const peerUrl = `http://10.0.0.${n}:2380`;
    return put(`${base}${path}/${computeDiscoveryMemberId([peerUrl], base + path)}`, `m${n}=${peerUrl}`);
  };
  expect((await register(`${publicUrl}.evil.test`, 1)).status).toBe(201);
  expect(await (await app.request(path, { headers: BROWSER })).text()).not.toContain("evil.test");
  const honest = await register(publicUrl, 2);
  expect(honest.status).toBe(201);
  expect(honest.headers.get("x-quorate-warning")).toContain(`"m1" does not match ${publicUrl}`);
  expect((await register("http://alias.test", 3)).status).toBe(400);
});

test("a page stays small whatever the members and the path contain", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken("?size=20");
  for (let n = 0; n < 30; n++) expect((await put(`${path}/${n}`, buildLongValue(n))).status).toBe(201);
  for (const place of [path, path + "/".repeat(15_000)]) {
    const text = await (await app.request(place, { headers: BROWSER })).text();
    expect(text.length).toBeLessThan(40_000);
    expect(text).toContain("And 15 more");
  }
});

async function fetchPage({ app }: Harness, path: string, init: RequestInit = {}): Promise<string> {
  return (await app.request(path, { ...init, headers: BROWSER })).text();
}

test("a rejected form keeps its input and marks the field at fault", async () => {
  const harness = await openHarness({ allowedDomains: ["example.com"] });
  const send = (fields: Record<string, string>): Promise<string> =>
    fetchPage(harness, "/new", { method: "POST", body: new URLSearchParams(fields) });
  const bySize = await send({ size: "5", domain: "else.test" });
  expect(bySize.match(/<form/g)).toHaveLength(1);
  expect(bySize).toContain('value="5" checked');
  expect(bySize).toMatch(/value="else.test"[^>]* aria-invalid="true"/);
  const byMembers = await send({ member: "<a>=http://a:1", "client-scheme": "https" });
  expect(byMembers).toContain("<option selected>https<");
  expect(byMembers).toMatch(/aria-invalid="true"[^>]*>&lt;a&gt;=http:\/\/a:1<\/textarea>/);
  expect(byMembers).not.toContain('name="size"');
});

test.each(["", "\r\n", " "])(
  "the form with the member list %j creates no token, and says what to enter",
  async (member) => {
    const { app, discovery } = await openHarness();
    const response = await app.request("/new", {
      method: "POST",
      headers: BROWSER,
      body: new URLSearchParams({ member }),
    });
    expect(response.status).toBe(400);
    expect(await response.text()).toMatch(/<\/textarea>.*role="alert">[^<]*such as infra0=http:/s);
    expect(await listClusters(discovery)).toEqual([]);
  },
);

test("the page says which traffic its commands leave unencrypted, and when they need certificates", async () => {
  const harness = await openHarness();
  const readNotices = async (peerScheme: string, clientScheme: string): Promise<string[] | null> => {
    const path = await harness.createToken(`?size=3&client-scheme=${clientScheme}`);
    await harness.put(`${path}/a1`, `a=${peerScheme}://10.0.0.1:2380`);
    return (await fetchPage(harness, path)).match(/\w+(?= traffic is)|certificates(?=<\/a>)/g);
  };
  expect(await readNotices("http", "")).toEqual(["all"]);
  expect(await readNotices("http", "https")).toEqual(["peer", "certificates"]);
  expect(await readNotices("https", "http")).toEqual(["client", "certificates"]);
  expect(await readNotices("https", "")).toEqual(["certificates"]);
});

test("the home page offers a list of members even if the service allows no domains", async () => {
  const harness = await openHarness();
  expect(await fetchPage(harness, "/")).toContain('href="./?by=members"');
  const page = await fetchPage(harness, "/?by=members");
  expect(page).toContain('<textarea name="member"');
  expect(page).toMatch(/curl \S+\/new [^<]*member=local1=[^<]*member=local2=[^<]*member=local3=/);
  expect(page).not.toMatch(/name="(?:size|domain)"/);
});

test("the home page's commands save the owner key, if the service issues one", async () => {
  const harness = await openHarness({ access: { requireOwnerKey: true } });
  for (const path of ["/", "/?by=members"])
    expect(await fetchPage(harness, path)).toMatch(/<code>\(umask 077; curl -D token-headers.txt [^<]*\)</);
});

test("the pages link to the console only if the service has one", async () => {
  const adminKeyFile = join(createTemporaryFolder(), "admin");
  writeFileSync(adminKeyFile, "ops admin-secret-0123456789");
  const link = '<a href="admin">Console</a>';
  expect(await fetchPage(await openHarness({ access: { adminKeyFile } }), "/")).toContain(link);
  expect(await fetchPage(await openHarness(), "/")).not.toContain(link);
});

test("a DNS token's page has buttons and commands for every member, at a fixed size for each", async () => {
  const harness = await openHarness({ getDomain: () => "d.test" });
  const measurePage = async (count: number): Promise<number> => {
    const names = Array.from({ length: count }, (_, n) => `${"m".repeat(60)}${100 + n}`);
    const members = names.map((name, n) => `member=${name}=http://10.0.0.${100 + n}:2380`);
    const page = await fetchPage(harness, await harness.createToken(`?${members.join("&")}`));
    for (const before of ['<button [^>]*"Move ', '<button [^>]*"Remove ', "etcd --name ", "node --name "])
      expect([...page.matchAll(new RegExp(`${before}(\\w+)`, "g"))].map(([, name]) => name)).toEqual(names);
    expect(page).toContain("endpoint health --cluster");
    return page.length;
  };
  for (const count of [17, 100]) expect(await measurePage(count)).toBeLessThan(20_000 + count * 6000);
});

test("a DNS token's last member cannot be removed", async () => {
  const harness = await openHarness();
  const single = await fetchPage(harness, await harness.createToken("?member=a=http://10.0.0.1:2380"));
  expect(single.match(/\w+(?= member<\/button><\/div>)/g)).toEqual(["Add", "Move"]);
});

test("only a complete token's page has a command for a proxy, and it says why etcd's own are not listed", async () => {
  const harness = await openHarness();
  const path = await harness.createToken("?size=1");
  expect(await fetchPage(harness, path)).not.toContain("--proxy on");
  await harness.put(`${path}/a1`, "a1=http://10.0.0.1:2380");
  const page = await fetchPage(harness, path);
  expect(page).toMatch(new RegExp(`quorate node --proxy on[^<]*--discovery http://localhost${path} `));
  expect(page).toMatch(/lists neither this proxy nor etcd&rsquo;s own, because/);
});

test("every link from a page to the documentation leads to a page and a heading that exist", async () => {
  const harness = await openHarness();
  const complete = await harness.createToken("?size=1");
  await harness.put(`${complete}/a1`, "a1=http://10.0.0.1:2380");
  const listed = await harness.createToken("?member=a=http://10.0.0.1:2380");
  for (const path of ["/", await harness.createToken(), complete, listed]) {
    const links = (await fetchPage(harness, path)).matchAll(/href="(docs\/[^"#]+)#?([^"]*)"/g);
    for (const [, page, heading] of links)
      expect(await fetchPage(harness, `/${page}`)).toContain(heading ? `id="${heading}"` : "<article");
  }
});

test("only a browser may send an empty domain", async () => {
  const { app } = await openHarness({ allowedDomains: ["example.com"] });
  expect((await app.request("/new?domain=", { headers: BROWSER })).status).toBe(303);
  expect((await app.request("/new?domain=")).status).toBe(400);
});

test("a banner appears when the registry cannot be written", async () => {
  const warning = /The registry cannot be written.*The disk is full\./;
  expect(await fetchPage(await openHarness(), "/")).not.toContain('role="alert"');
  const harness = await openHarness();
  harness.discovery.checkWritable = () =>
    Promise.reject(new EnvironmentError("disk_full", "the disk is full"));
  for (const path of ["/", await harness.createToken()])
    expect(await fetchPage(harness, path)).toMatch(warning);
});

test("a refusal and the troubleshooting advice are shown until the member has registered", async () => {
  const harness = await openHarness();
  const path = await harness.createToken("?size=2");
  for (const name of ["a1", "a2", "a2"]) await harness.put(`${path}/${name}`, `${name}=http://10.0.0.1:2380`);
  expect(await fetchPage(harness, path)).toMatch(
    /1 registration rejected.*<b>a2<.*Troubleshoot.*curl [^<]*\?status.*expire <time[^>]+>9 Jan 2026, 03:04 UTC/s,
  );
  harness.clock.now += 1;
  await harness.put(`${path}/a2`, "a2=http://10.0.0.2:2380");
  expect(await fetchPage(harness, path)).not.toMatch(/registration rejected|Troubleshoot/);
});

test("the page lists the last ten refusals, newest first, also after the token is complete", async () => {
  const harness = await openHarness();
  const path = await harness.createToken("?size=2");
  await harness.put(`${path}/a1`, "a1=http://10.0.0.1:2380");
  for (let n = 0; n <= 10; n++) {
    harness.clock.now += 1000;
    await harness.put(`${path}/b${n}`, `b${n}=http://10.0.0.1:2380`);
  }
  harness.clock.now += 1;
  await harness.put(`${path}/a2`, "a2=http://10.0.0.2:2380");
  expect((await fetchPage(harness, path)).match(/(?<=<b>b)\d+/g)?.join(" ")).toBe("10 9 8 7 6 5 4 3 2 1");
});

test("a complete token's page gives the next steps, and does not claim that the members are healthy", async () => {
  const harness = await openHarness();
  const path = await harness.createToken("?size=2");
  await harness.put(`${path}/a1`, "a1=http://10.0.0.1:2380");
  expect(await fetchPage(harness, path)).not.toContain("Use the cluster");
  await harness.put(`${path}/a2`, "a2=http://[fd00::2]:2380");
  const page = await fetchPage(harness, path);
  expect(page).toContain("ETCDCTL_ENDPOINTS=&#39;http://10.0.0.1:2379,http://[fd00::2]:2379&#39;");
  expect(page).toMatch(
    /does not know whether the members are running.*endpoint health.*docs\/bootstrap\/proxy/s,
  );
  expect(page).not.toMatch(/healthy/i);
});

test("the page warns of loopback peer URLs, unless the service itself is reached on loopback", async () => {
  const harness = await openHarness();
  const path = await harness.createToken();
  await harness.put(`${path}/a1`, "a1=http://127.0.0.1:2380");
  expect(await fetchPage(harness, `http://quorate.test${path}`)).toContain("1 warning");
  expect(await fetchPage(harness, `http://127.0.0.1:8087${path}`)).not.toContain("1 warning");
});

test("a path that does not look like a token gets the general 404 page", async () => {
  expect(await fetchPage(await openHarness(), "/no/such/page")).toContain("<h1>Page not found</h1>");
});

test("the page sorts the members by name, but lists latecomers in the order of their arrival", async () => {
  const harness = await openHarness();
  const path = await harness.createToken();
  for (const n of [10, 2, 9, 3, 1]) await harness.put(`${path}/a${n}`, `infra${n}=http://10.0.0.${n}:2380`);
  expect((await fetchPage(harness, path)).match(/(?<=<b>infra)\d+/g)?.join(" ")).toBe("2 9 10 3 1");
});

test("a rejection no longer advises a removal once that has been done", async () => {
  const { app, createToken, put } = await openHarness();
  const path = await createToken();
  const readNotices = async () => {
    const page = await (await app.request(path, { headers: { Accept: "text/html" } })).text();
    return /<div id="notices">.*?<section/s.exec(page)?.[0];
  };
  await put(`${path}/a1`, "a=http://10.0.0.91:2380");
  await put(`${path}/a2`, "a=http://10.0.0.1:2380");
  expect(await readNotices()).toContain("curl -X DELETE");
  await app.request(`${path}/a1`, { method: "DELETE" });
  expect(await readNotices()).toMatch(/^(?!.*curl).*removed since, so start this member again/s);
});
