import { expect, test } from "vitest";
import { findHttpHost, isLocalHost, isLoopbackHost, isWildcardHost } from "#lib/local-host.ts";

const classify = (host: string) => [isLoopbackHost(host), isWildcardHost(host), isLocalHost(host)];

test.for([
  "localhost",
  "LOCALHOST",
  "localhost.",
  "etcd.localhost",
  "127.0.0.1",
  "127.8.9.10",
  "::1",
  "[::1]",
  "0:0:0:0:0:0:0:1",
  "[::ffff:127.0.0.1]",
  "::ffff:7f00:1",
])("%s is loopback", (host) => expect(classify(host)).toEqual([true, false, true]));

test.for(["0.0.0.0", "::", "[::]", "::ffff:0.0.0.0"])("%s is a wildcard", (host) =>
  expect(classify(host)).toEqual([false, true, true]),
);

test.for([
  "",
  "127.example.com",
  "127.0.0.1.example.com",
  "localhost.example.com",
  "notlocalhost",
  "127.0.0.256",
  "0.0.0.1",
  "10.0.0.1",
  "fe80::1%eth0",
  "localhost:2379",
])("%j is not local", (host) => expect(classify(host)).toEqual([false, false, false]));

test("only an http or https URL has a host", () => {
  const urls = ["http://[::1]:2380", "HTTPS://LOCALHOST:1", "http://a/b", "unix://localhost:1", "a"];
  expect(urls.map(findHttpHost)).toEqual(["[::1]", "LOCALHOST", "a", "", ""]);
});
