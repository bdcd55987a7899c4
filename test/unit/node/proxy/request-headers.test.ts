/** Which headers pass a proxy. */
import { expect, test } from "vitest";
import { filterRequestHeaders, filterResponseHeaders } from "#node/proxy/request-headers.ts";

const pass = (rawHeaders: string[], more = {}): string[] =>
  filterRequestHeaders({
    rawHeaders,
    clientAddress: undefined,
    endpointHost: "m1:2379",
    bodyBytes: undefined,
    ...more,
  });

test("the proxy keeps header case, order and repeats, and drops hop-by-hop headers", () => {
  const raw = [
    "host",
    "q",
    "X-a",
    "1",
    "TE",
    "trailers",
    "x-A",
    "2",
    "Connection",
    "close, X-Mine",
    "x-mine",
    "3",
  ];
  expect(pass(raw)).toEqual(["Host", "q", "X-a", "1", "x-A", "2"]);
  const hops = ["Keep-Alive", "Proxy-Authorization", "Transfer-Encoding", "Upgrade", "Trailer", "Expect"];
  expect(pass(hops.flatMap((name) => [name, "x"]))).toEqual(["Host", "m1:2379"]);
});

test("the proxy appends the client's address to X-Forwarded-For", () => {
  const clientAddress = "10.0.0.1";
  expect(pass([], { clientAddress })).toEqual(["Host", "m1:2379", "X-Forwarded-For", "10.0.0.1"]);
  const raw = ["X-Forwarded-For", "1.1.1.1", "x-forwarded-for", "2.2.2.2, 3.3.3.3"];
  expect(pass(raw, { clientAddress })).toContain("1.1.1.1, 2.2.2.2, 3.3.3.3, 10.0.0.1");
});

test("the proxy sets Content-Length to the length of the body that it read", () => {
  expect(pass(["Content-Length", "9"], { bodyBytes: 4 })).toEqual(["Host", "m1:2379", "Content-Length", "4"]);
  expect(pass(["Content-Length", "9"])).toEqual(["Host", "m1:2379"]);
});

test("the proxy forwards only the first Host header", () => {
  expect(pass(["Host", "a", "Host", "b"])).toEqual(["Host", "a"]);
});

test("the proxy keeps a response's Content-Length and drops its hop-by-hop headers", () => {
  const raw = ["Content-Length", "4", "Connection", "keep-alive", "Set-Cookie", "a", "Set-Cookie", "b"];
  expect(filterResponseHeaders(raw)).toEqual(["Content-Length", "4", "Set-Cookie", "a", "Set-Cookie", "b"]);
});
