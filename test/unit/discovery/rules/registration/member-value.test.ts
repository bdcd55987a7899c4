/**
 * Parsing `NAME=URL[,NAME=URL…]` as etcd does (pkg/types/urls.go, urlsmap.go), with a readable reason for invalid
 * values.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parsePeerUrl, type Reach, toCanonicalUrl } from "#discovery/rules/peer-url.ts";
import {
  MEMBER_URLS_MAX,
  NAME_LENGTH_MAX,
  parseMemberValue,
  VALUE_LENGTH_MAX,
} from "#discovery/rules/registration/member-value.ts";
import { RefusedError } from "#lib/errors.ts";
import { webUrl } from "#test/support/web-url.ts";
import { catchRejection } from "#test/unit/discovery/support/make.ts";

test("NAME=URL is parsed into a name and one peer URL", () => {
  const { name, peerUrls } = parseMemberValue("infra0=http://10.0.1.10:2380");
  expect(name).toBe("infra0");
  expect(peerUrls).toEqual([
    { text: "http://10.0.1.10:2380", scheme: "http", host: "10.0.1.10", port: 2380, reach: "private" },
  ]);
});

test("several URLs keep their order", () => {
  const { peerUrls } = parseMemberValue("m=https://b.example:2380,m=https://a.example:2381");
  expect(peerUrls.map((url) => url.text)).toEqual(["https://b.example:2380", "https://a.example:2381"]);
});

test("the first = ends the name", () => {
  expect(catchRejection(() => parseMemberValue("a=b=http://10.0.0.1:1")).message).toContain(
    '"b=http://10.0.0.1:1"',
  );
});

describe("an invalid member value", () => {
  test.each([
    ["", "empty"],
    ["m", 'has no "="'],
    ["=http://10.0.0.1:1", "no name"],
    ["m=", "is not a URL"],
    ["m=10.0.0.1:2380", "is not a URL"],
    ["m=http://10.0.0.1:1,", 'has no "="'],
    ["m=http://10.0.0.1:1,n=http://10.0.0.2:1", 'two names, "m" and "n"'],
    ["m=http://a:1,m=HTTP://A:01", "the same peer URL twice"],
    ["m=http://:2380", "has no host"],
    ["m=http://[]:2380", "has no host"],
    ["m=http://10.0.0.1", "has no port"],
    ["m=http://10.0.0.1:", "has no port"],
    ["m=http://10.0.0.1:0", 'port "0"'],
    ["m=http://10.0.0.1:65536", 'port "65536"'],
    ["m=http://10.0.0.1:x", 'port "x"'],
    ["m=http://10.0.0.1:2380/", "path, query or fragment"],
    ["m=http://10.0.0.1:2380?x=1", "path, query or fragment"],
    ["m=http://10.0.0.1:2380#x", "path, query or fragment"],
    ["m=http://user:pass@10.0.0.1:2380", "a user name"],
    ["m=ftp://10.0.0.1:2380", 'the scheme "ftp"'],
    ["m=unix://m.sock:1", 'the scheme "unix"'],
    ["m=http://fe80::1:2380", "IPv6 address needs [brackets]"],
    ["m=http://[10.0.0.1]:2380", "neither a name nor an address"],
    ["m=http://[::1%eth0]:2380", "neither a name nor an address"],
    ["m=http://10.0.0.256:2380", "neither a name nor an address"],
    ["m=http://010.0.0.1:2380", "neither a name nor an address"],
    ["m=http://10.1:2380", "neither a name nor an address"],
    ["m=http://a b:2380", "neither a name nor an address"],
    ["m=http://a..b:2380", "neither a name nor an address"],
    ["m=http://-a:2380", "neither a name nor an address"],
    [`m=http://${"a".repeat(64)}:2380`, "neither a name nor an address"],
    [`m=http://${"a.".repeat(127)}b:2380`, "neither a name nor an address"],
    ["m=http://224.0.0.1:2380", "multicast"],
    ["m=http://255.255.255.255:2380", "broadcast"],
    ["m=http://[ff02::1]:2380", "multicast"],
    ["m\n=http://10.0.0.1:1", "control or invisible"],
    ["m\uFFFD=http://10.0.0.1:1", "not valid UTF-8"],
    [`${"n".repeat(NAME_LENGTH_MAX + 1)}=http://10.0.0.1:1`, `more than ${NAME_LENGTH_MAX}`],
    [`m=http://${"a".repeat(VALUE_LENGTH_MAX)}:1`, `more than ${VALUE_LENGTH_MAX}`],
    [
      Array.from({ length: MEMBER_URLS_MAX + 1 }, (_url, port) => `m=http://10.0.0.1:${port + 1}`).join(","),
      `more than ${MEMBER_URLS_MAX}`,
    ],
  ])("is rejected with the reason: %j", (value, reason) => {
    const error = catchRejection(() => parseMemberValue(value));
    expect(error.code).toBe("value_malformed");
    expect(error.message).toContain(reason);
  });
});

test("the longest allowed name with the most allowed URLs is accepted", () => {
  const name = "n".repeat(NAME_LENGTH_MAX);
  const value = Array.from(
    { length: MEMBER_URLS_MAX },
    (_url, port) => `${name}=http://10.0.0.1:${port + 1}`,
  );
  expect(parseMemberValue(value.join(",")).peerUrls).toHaveLength(MEMBER_URLS_MAX);
});

describe("the reach of a peer URL", () => {
  test.each<[string, Reach]>([
    ["127.0.0.1", "loopback"],
    ["127.8.8.8", "loopback"],
    ["[::1]", "loopback"],
    ["[::ffff:127.0.0.1]", "loopback"],
    ["localhost", "loopback"],
    ["LocalHost.", "loopback"],
    ["a.localhost", "loopback"],
    ["0.0.0.0", "unspecified"],
    ["[::]", "unspecified"],
    ["169.254.1.1", "link-local"],
    ["[fe80::1%25eth0]", "link-local"],
    ["10.0.0.1", "private"],
    ["172.16.0.1", "private"],
    ["192.168.0.1", "private"],
    ["100.64.0.1", "private"],
    ["[fd00::1]", "private"],
    ["8.8.8.8", "public"],
    ["[2a00::1]", "public"],
    ["192.0.2.1", "other"],
    ["infra0.example.com", "name"],
    ["node_1", "name"],
    ["notlocalhost", "name"],
  ])("with the host %s is %s", (host, reach) => {
    expect(parsePeerUrl(`http://${host}:2380`).reach).toBe(reach);
  });
});

describe("toCanonicalUrl", () => {
  test.each([
    ["http://A.example:2380", "HTTP://a.EXAMPLE.:2380"],
    ["http://[2A00:0::1]:2380", "http://[2a00::1]:02380"],
    ["http://[::ffff:10.0.0.1]:1", "http://10.0.0.1:1"],
  ])("treats %s and %s as equal", (a, b) => {
    expect(toCanonicalUrl(parsePeerUrl(a))).toBe(toCanonicalUrl(parsePeerUrl(b)));
  });

  test.each([
    ["http://a:1", "https://a:1"],
    ["http://a:1", "http://a:2"],
    ["http://a:1", "http://b:1"],
  ])("treats %s and %s as different", (a, b) => {
    expect(toCanonicalUrl(parsePeerUrl(a))).not.toBe(toCanonicalUrl(parsePeerUrl(b)));
  });
});

test("any text is either rejected with a reason, or parsed into pieces that reproduce it", async () => {
  const piece = fc.oneof(
    fc.string(),
    webUrl,
    fc.constantFrom("m", "=", ",", "http://", "https://", "10.0.0.1", "[::1]", ":2380", "a.b", "%25", "/"),
  );
  /** Parses a value and formats it again. Returns the error code if the value is rejected. */
  const readBack = (value: string): string => {
    try {
      const { name, peerUrls } = parseMemberValue(value);
      return peerUrls.map((url) => `${name}=${url.text}`).join(",");
    } catch (error) {
      if (error instanceof RefusedError && error.message.length > 20) return error.code;
      throw error;
    }
  };
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 12 }), (pieces) => {
      const value = pieces.join("");
      expect([value, "value_malformed"]).toContain(readBack(value));
    }),
    { numRuns: 5000 },
  );
});

test("an IPv6 address with a second zone is rejected, so that it cannot carry unchecked text", () => {
  expect(() => parseMemberValue("m=http://[fe80::1%25a%25 \u001Bc $(id)]:2380")).toThrow(
    "neither a name nor an address",
  );
});

test.for(["[::g]", "[fe80::1%eth0]", "[fe80::1%25]", "[fe80::1%25$a]", "[fe80::1%25a$]"])(
  "the IPv6 host %s is rejected",
  (host) => expect(catchRejection(() => parsePeerUrl(`http://${host}:2380`)).code).toBe("value_malformed"),
);

test("an IPv6 host keeps its zone, so one address on two links is two hosts", () => {
  const hosts = ["[FE80::1%25eth0]", "[FE80::1]"].map((host) => parsePeerUrl(`http://${host}:2380`).host);
  expect(hosts).toEqual(["fe80::1%eth0", "fe80::1"]);
});
