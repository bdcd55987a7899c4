import { expect, test } from "vitest";
import { parseRequestHead } from "#etcd-api/server/request-head.ts";

const base = [":method", "POST", ":scheme", "http", ":path", "/a.B/C", ":authority", "host:1"];
const grpc = (...fields: string[]): ReturnType<typeof parseRequestHead> =>
  parseRequestHead([...base, "content-type", "application/grpc", ...fields]);

test("readHead parses a gRPC request's method, path, timeout and encodings", () => {
  const head = grpc(
    "te",
    "trailers",
    "grpc-timeout",
    "5S",
    "grpc-encoding",
    "gzip",
    "grpc-accept-encoding",
    "identity, gzip",
  );
  expect(head).toMatchObject({
    method: "POST",
    path: "/a.B/C",
    authority: "host:1",
    grpc: {
      contentType: "application/grpc",
      timeoutMs: 5000,
      encoding: "gzip",
      acceptsGzip: true,
      rejection: undefined,
    },
  });
});

test("a gRPC head keeps only the metadata that handlers read", () => {
  const head = grpc("te", "trailers", "token", "a", "padding", "x", "token", "b");
  expect(head?.fields).toEqual(["token", "a", "token", "b"]);
});

test.each([
  ["application/grpc+proto", "application/grpc+proto"],
  ["application/grpc;proto", "application/grpc+proto"],
  ["application/grpc", "application/grpc"],
  ["application/grpc-web", undefined],
  ["application/json", undefined],
  ["", undefined],
])("content-type %j is answered with %j", (type, answered) => {
  expect(parseRequestHead([...base, "content-type", type])?.grpc?.contentType).toBe(answered);
});

/** RFC 9113 §8.2, §8.3. */
test.each([
  ["an upper-case header name", [...base, "X-A", "1"]],
  ["a space in a name", [...base, "x a", "1"]],
  ["an empty name", [...base, "", "1"]],
  ["a line break in a value", [...base, "x-a", "1\r\n2"]],
  ["a NUL in a value", [...base, "x-a", "\0"]],
  ["a space before a value", [...base, "x-a", " 1"]],
  ["a connection-specific header", [...base, "connection", "close"]],
  ["a te other than trailers", [...base, "te", "gzip"]],
  ["a pseudo-header after a regular header", [...base.slice(0, 6), "x-a", "1", ":authority", "h"]],
  ["a repeated pseudo-header", [...base, ":path", "/"]],
  ["a response pseudo-header", [...base, ":status", "200"]],
  ["an unknown pseudo-header", [...base, ":protocol", "websocket"]],
  ["no method", base.slice(2)],
  ["no scheme", [":method", "GET", ":path", "/"]],
  ["no path", [":method", "GET", ":scheme", "http"]],
  ["an empty path", [":method", "GET", ":scheme", "http", ":path", ""]],
  ["CONNECT with a path", [":method", "CONNECT", ":authority", "h", ":path", "/"]],
  ["two lengths", [...base, "content-length", "1", "content-length", "2"]],
  ["an invalid length", [...base, "content-length", "-1"]],
])("readHead rejects a request with %s", (_what, headers) => {
  expect(parseRequestHead(headers)).toBeUndefined();
});

test.each([
  [["grpc-timeout", "5"], "400", 'malformed grpc-timeout: transport: timeout string is too short: "5"'],
  [["x-bin", "*"], "400", 'malformed binary metadata "*" in header "x-bin"'],
  [["host", "a", "host", "b"], "400", "num values of host: 2, must only have 1 value as per HTTP/2 spec"],
])("readHead rejects the gRPC headers %j with grpc-go's message", (fields, httpStatus, message) => {
  expect(grpc(...fields)?.grpc?.rejection).toMatchObject({ httpStatus, message });
});

test("a gRPC request with a method other than POST gets 405", () => {
  const head = parseRequestHead([":method", "GET", ...base.slice(2), "content-type", "application/grpc"]);
  expect(head?.grpc?.rejection).toMatchObject({
    httpStatus: "405",
    message: 'Received a HEADERS frame with :method "GET" which should be POST',
  });
});

test("readHead uses the Host header when :authority is missing", () => {
  expect(parseRequestHead([...base.slice(0, 6), "host", "h"])?.authority).toBe("h");
  expect(parseRequestHead([":method", "CONNECT", ":authority", "h"])?.authority).toBe("h");
});
