/** test/e2e/node/web-pages.test.ts asks a real browser. */
import type { IncomingHttpHeaders } from "node:http";
import { expect, test } from "vitest";
import { BrowserPolicy } from "#node/api/http/browser-policy.ts";

const BROWSER = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0", "accept-language": "en" };

function check(headers: IncomingHttpHeaders, cors: readonly string[] = [], isEncrypted = false) {
  return new BrowserPolicy({ cors, names: ["Infra1.example"] }).check(
    { host: "10.0.1.11:2379", ...headers },
    isEncrypted,
  );
}

test.for(["http://other.example", "http://10.0.1.11:8080", "http://10.0.1.11", "null", "", "file://"])(
  "the origin %j gets status 403, also over TLS, unless --cors allows all",
  (origin) => {
    expect(check({ origin }, ["unix://a:1"])?.status).toBe(403);
    expect(check({ origin }, [], true)?.status).toBe(403);
    expect(check({ origin }, ["*"])).toBeUndefined();
  },
);

test("the node's own origin passes, also behind a proxy that ends TLS", () => {
  for (const origin of ["http://10.0.1.11:2379", "https://10.0.1.11:2379"])
    expect(check({ origin })).toBeUndefined();
});

test.for([
  ["https://app.example", "https://app.example:443"],
  ["http://app.example", "http://app.example:80"],
  ["http://localhost:5173", "http://localhost:5173"],
] as const)("the error for %s names a --cors that lets it in", ([origin, url]) => {
  expect(check({ origin })?.body).toContain(`--cors ${url}\n`);
  expect(check({ origin }, [url])).toBeUndefined();
});

test("the suggested --cors is quoted for the shell", () => {
  expect(check({ origin: "http://$(id).example" })?.body).toContain("--cors 'http://$(id).example:80'");
});

test.for(["10.0.0.9", "[::1]:2379", "[::1]", "localhost:2379", "a.localhost", "infra1.EXAMPLE.:2379"])(
  "a browser may use the host %s",
  (host) => {
    expect(check({ ...BROWSER, host })).toBeUndefined();
  },
);

test.for(["other.example:2379", "localhost.other.example", "127.0.0.1.other.example", "infra1.example.org"])(
  "a browser may only use the host %s over TLS, or if the whitelist allows all",
  (host) => {
    expect(check({ ...BROWSER, host, origin: `http://${host}` })).toMatchObject({
      status: 421,
      body: expect.stringContaining("--host-whitelist"),
    });
    expect(check({ ...BROWSER, host }, [], true)).toBeUndefined();
    expect(new BrowserPolicy({ cors: [], names: ["*"] }).check({ ...BROWSER, host }, false)).toBeUndefined();
  },
);

test("a page cannot hide its browser by replacing User-Agent", () => {
  expect(check({ host: "other.example", "user-agent": "curl/8", "accept-language": "*" })?.status).toBe(421);
});

test.for([
  {},
  { "user-agent": "curl/8.14.1" },
  { "user-agent": "Go-http-client/1.1" },
  { "user-agent": "node", "accept-language": "*", "sec-fetch-mode": "cors" },
  { "user-agent": "Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1" },
  { origin: "http://balancer.example:2379" },
])("a program with the headers %j may use any host name", (headers) => {
  expect(check({ ...headers, host: "balancer.example:2379" })).toBeUndefined();
});
