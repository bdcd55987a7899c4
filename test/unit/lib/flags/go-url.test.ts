import { describe, expect, test } from "vitest";
import { formatUrlsMap, parseUrl, parseUrls, parseUrlsMap } from "#lib/flags/go-url.ts";

test.each([
  ["http://localhost:2380", { scheme: "http", host: "localhost", port: 2380 }],
  [
    "HTTPS://Host.Example:1",
    { scheme: "https", host: "Host.Example", port: 1, text: "https://Host.Example:1" },
  ],
  ["http://b\u00fccher:1", { scheme: "http", host: "b\u00fccher", port: 1, text: "http://b%C3%BCcher:1" }],
  ["http://x\udcff:1", { scheme: "http", host: "x\udcff", port: 1, text: "http://x%FF:1" }],
  ["http://[::1]:2379", { scheme: "http", host: "::1", port: 2379 }],
  ["http://[fe80::1%25eth0]:2379", { scheme: "http", host: "fe80::1%eth0", port: 2379 }],
  ["http://:2379", { scheme: "http", host: "", port: 2379 }],
  ["http://127.0.0.1:0", { scheme: "http", host: "127.0.0.1", port: 0 }],
  ["http://127.0.0.1:", { scheme: "http", host: "127.0.0.1", port: 0 }],
  ["unix://localhost:2379", { scheme: "unix", host: "localhost:2379", port: 0 }],
  ["unixs:///run/etcd.sock", { scheme: "unixs", host: "/run/etcd.sock", port: 0 }],
  ["unix://run/etcd.sock", { scheme: "unix", host: "run/etcd.sock", port: 0 }],
])("parseUrl accepts %s", (text, parts) => {
  expect(parseUrl(text)).toEqual({ text, ...parts });
});

describe("parseUrl", () => {
  test.each([
    ["", "URL scheme must be http, https, unix, or unixs: "],
    ["foo", "URL scheme must be http, https, unix, or unixs: foo"],
    ["ftp://a:1", "URL scheme must be http, https, unix, or unixs: ftp://a:1"],
    ["localhost:2380", "URL scheme must be http, https, unix, or unixs: localhost:2380"],
    ["http://localhost", 'URL address does not have the form "host:port": http://localhost'],
    ["http:localhost:1", 'URL address does not have the form "host:port": http:localhost:1'],
    ["http://::1:2380", 'URL address does not have the form "host:port": http://::1:2380'],
    ["http://[::1]x:1", 'parse "http://[::1]x:1": invalid port "x:1" after host'],
    ["http://a:70000", 'URL address does not have the form "host:port": http://a:70000'],
    ["http://a:1/", "URL must not contain a path: http://a:1/"],
    ["http://a:1/x", "URL must not contain a path: http://a:1/x"],
    ["http://a:b", 'parse "http://a:b": invalid port ":b" after host'],
    ["http://a b:1", 'parse "http://a b:1": invalid character " " in host name'],
    ["127.0.0.1:2380", 'parse "127.0.0.1:2380": first path segment in URL cannot contain colon'],
    ["://a:1", 'parse "://a:1": missing protocol scheme'],
    ["http://a:1\n", 'parse "http://a:1\\n": net/url: invalid control character in URL'],
    ["http://user@a:1", 'parse "http://user@a:1": URL must not contain a user name'],
  ])("rejects %j with etcd's message", (text, message) => {
    expect(() => parseUrl(text)).toThrow(message);
  });
});

test("parseUrls sorts, deduplicates and trims its URLs, and rejects an empty item", () => {
  expect(parseUrls("http://b:1, http://a:2,http://b:1,http://a:10").map(({ text }) => text)).toEqual([
    "http://a:10",
    "http://a:2",
    "http://b:1",
  ]);
  expect(() => parseUrls("http://a:1,")).toThrow("URL scheme must be");
});

describe("parseUrlsMap", () => {
  test("collects and sorts the URLs of a repeated name", () => {
    const map = parseUrlsMap("b=http://h:2,a=http://h:9,b=http://h:1,,");
    expect([...map]).toEqual([
      ["b", ["http://h:1", "http://h:2"]],
      ["a", ["http://h:9"]],
    ]);
    expect(formatUrlsMap(map)).toBe("a=http://h:9,b=http://h:1,b=http://h:2");
  });

  test("returns an empty map for an empty string", () => {
    expect([...parseUrlsMap("")]).toEqual([]);
  });

  test.each(["a", "a=", "=x", "a=b=http://h:1"])("rejects %s", (text) => {
    expect(() => parseUrlsMap(text)).toThrow(/URL scheme must be|first path segment/);
  });
});

test("rejects an unescaped zone, which etcd members cannot parse", () => {
  expect(() => parseUrl("http://[fe80::1%eth0]:2380")).toThrow('invalid URL escape "%et"');
});
