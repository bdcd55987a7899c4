/** Which headers pass a proxy. */
import { expect, test } from "vitest";
import { requestHeaders, responseHeaders } from "#node/proxy/request-headers.ts";

const pass = (rawHeaders: string[], more = {}): string[] =>
  requestHeaders({
    rawHeaders,
    clientAddress: undefined,
    endpointHost: "m1:2379",
    bodyBytes: undefined,
    ...more,
  });

test("spelling, order and repetitions stay; what is about the connection goes", () => {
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

test("the client is added to those that the request came through", () => {
  const clientAddress = "10.0.0.1";
  expect(pass([], { clientAddress })).toEqual(["Host", "m1:2379", "X-Forwarded-For", "10.0.0.1"]);
  const raw = ["X-Forwarded-For", "1.1.1.1", "x-forwarded-for", "2.2.2.2, 3.3.3.3"];
  expect(pass(raw, { clientAddress })).toContain("1.1.1.1, 2.2.2.2, 3.3.3.3, 10.0.0.1");
});

test("the length is that of the body that was read", () => {
  expect(pass(["Content-Length", "9"], { bodyBytes: 4 })).toEqual(["Host", "m1:2379", "Content-Length", "4"]);
  expect(pass(["Content-Length", "9"])).toEqual(["Host", "m1:2379"]);
});

test("of two hosts the first counts", () => {
  expect(pass(["Host", "a", "Host", "b"])).toEqual(["Host", "a"]);
});

test("answers keep their length", () => {
  const raw = ["Content-Length", "4", "Connection", "keep-alive", "Set-Cookie", "a", "Set-Cookie", "b"];
  expect(responseHeaders(raw)).toEqual(["Content-Length", "4", "Set-Cookie", "a", "Set-Cookie", "b"]);
});
