/** Parses responses from etcd 3.4.23, from today's public discovery server, and from servers that are neither. */

import { describe, expect, test } from "vitest";
import { excerpt } from "#discovery-api/client/http/excerpt.ts";
import { parseTokenResponse } from "#discovery-api/client/v2/response.ts";

const read = (status: number, body: string, index?: string) => parseTokenResponse(status, index, body, 7);

describe("a v2 discovery response with a key is parsed", () => {
  test("for the size key", () => {
    const body =
      '{"action":"get","node":{"key":"/discovery/t/_config/size","value":"3","modifiedIndex":4,"createdIndex":4}}';
    expect(read(200, body, "9")).toEqual({
      type: "node",
      action: "get",
      node: { id: "size", value: "3", createdIndex: 4, modifiedIndex: 4 },
      children: [],
      index: 9,
    });
  });

  test("for a directory, skipping hidden keys and malformed entries", () => {
    const body = JSON.stringify({
      action: "get",
      node: {
        key: "/t/",
        dir: true,
        nodes: [
          { key: "/t/_config", dir: true },
          { key: "/t/ab", value: "m=http://a:1", createdIndex: 5, modifiedIndex: 6 },
          null,
          { value: "keyless" },
        ],
      },
    });
    expect(read(200, body)).toMatchObject({
      type: "node",
      node: { id: "t", value: "" },
      children: [{ id: "ab", value: "m=http://a:1", createdIndex: 5, modifiedIndex: 6 }],
      index: undefined,
    });
  });
});

test("an empty 200 response is parsed as a long poll that ended without an event", () => {
  expect(read(200, "")).toEqual({ type: "quiet", afterMs: 7 });
});

test("an etcd v2 error response is parsed into its code, message and cause", () => {
  const body = '{"errorCode":105,"message":"Key already exists","cause":"/t/ab","index":12}';
  expect(read(412, body)).toEqual({
    type: "rejected",
    errorCode: 105,
    message: "105: Key already exists (/t/ab) [12]",
    cause: "/t/ab",
  });
});

test.each([408, 429, 500, 502, 503, 504])("status %i from the discovery service is retryable", (status) => {
  expect(read(status, "<html>busy\n now</html>")).toEqual({
    type: "unavailable",
    reason: `it answered ${status}: <html>busy now</html>`,
  });
});

test.each([
  [200, "<html>", undefined],
  [200, "{}", undefined],
  [200, "null", undefined],
  [200, "[]", undefined],
  [200, '{"node":3}', undefined],
  [200, '{"node":{"key":"/t"}}', "zz"],
  [400, "unable to GET token", undefined],
  [404, "404 page not found", undefined],
  [404, '{"message":"x"}', undefined],
  [204, "", undefined],
])("the response %i %j with index %j is not from a discovery service", (status, body, index) => {
  expect(read(status, body, index).type).toBe("foreign");
});

test("a long response body is truncated in error messages", () => {
  expect(excerpt("x".repeat(500))).toBe(`: ${"x".repeat(120)}…`);
  expect(excerpt(" \n ")).toBe("");
});
