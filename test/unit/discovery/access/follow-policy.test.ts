/** Whom the service may ask. Nothing here opens a connection. */
import { hostname } from "node:os";
import { expect, test } from "vitest";
import { ClientAddresses } from "#discovery/access/client-address.ts";
import { FollowPolicy } from "#discovery/access/follow-policy.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { isAllowed } from "#discovery/follow/peer-asker.ts";
import { fakeConnection } from "../http/harness.ts";
import { listMembers, newCluster, newDnsCluster, request, withRegistrations } from "../support/make.ts";

const ON_LAN = ["--listen-http=http://0.0.0.0:8087"];

const readFollow = (flags: readonly string[]) => readServeOptions(flags, {})?.follow;

/** Returns the permit of an open token whose founders came from these addresses. */
function getPermit(flags: readonly string[], ...origins: readonly string[]) {
  const options = readFollow(flags);
  const founders = origins.map((from, at) => request(at + 1, { from }));
  const cluster = withRegistrations(newCluster(origins.length), ...founders);
  return options && new FollowPolicy(options).getPermit(cluster);
}

test.for([
  ["10.1.2.3", true],
  ["172.31.0.1", true],
  ["192.168.0.1", true],
  ["100.64.0.1", true],
  ["fd12::1", true],
  ["::ffff:10.1.2.3", true],
  ["172.32.0.1", false],
  ["198.51.100.1", false],
  ["2001:db8::1", false],
  ["127.0.0.1", false],
  ["::1", false],
  ["::ffff:127.0.0.1", false],
] as const)("by default, a token from the LAN may lead to %s: %s", ([address, isExpected]) => {
  expect(getPermit(ON_LAN, "10.0.0.1")?.allowsAddress(address)).toBe(isExpected);
});

test.for([
  "169.254.169.254",
  "::ffff:169.254.169.254",
  "fe80::1",
  "fd00:ec2::254",
  "FD00:EC2:0::254",
  "100.100.100.200",
  "0.0.0.0",
  "::",
  "224.0.0.1",
])("not even --follow allows %s", (address) => {
  const permit = getPermit(["--follow=0.0.0.0/0,::/0"], "127.0.0.1");
  expect(permit?.allowsAddress("198.51.100.1")).toBe(true);
  expect(permit?.allowsAddress(address)).toBe(false);
});

test("loopback is only asked if every founder came from loopback", () => {
  expect(getPermit(ON_LAN, "127.0.0.1", "127.0.0.1")?.allowsAddress("127.0.0.2")).toBe(true);
  expect(getPermit(ON_LAN, "127.0.0.1", "10.0.0.1")?.allowsAddress("127.0.0.2")).toBe(false);
});

test("one founder from a public address keeps the service from looking, unless --follow names its network", () => {
  expect(getPermit(ON_LAN, "10.0.0.1", "198.51.100.1")).toBeUndefined();
  const permit = getPermit(["--follow=private,198.51.100.0/24"], "10.0.0.1", "198.51.100.1");
  expect(["10.0.0.9", "198.51.100.9"].map((it) => permit?.allowsAddress(it))).toEqual([true, true]);
});

test("--follow replaces the private networks", () => {
  expect(getPermit(["--follow=10.1.0.0/16"], "10.2.0.1")).toBeUndefined();
  expect(getPermit(["--follow=10.1.0.0/16"], "10.1.0.1")?.allowsAddress("10.2.0.1")).toBe(false);
});

test.for([
  [{ from: "10.0.0.9" }, true],
  [{ from: "198.51.100.1" }, false],
  [{ from: "10.0.0.9", isRelayed: true }, false],
] as const)("a DNS token that was created by %j is looked at: %s", ([caller, isExpected]) => {
  const policy = new FollowPolicy({ networks: ["private"], isLocalOnly: false });
  expect(policy.getPermit(newDnsCluster(listMembers(1), { caller })) !== undefined).toBe(isExpected);
});

test("a service on loopback only asks its own machine, and looks up no other name", () => {
  const permit = getPermit([], "127.0.0.1");
  const hosts = ["127.0.0.1", "localhost", hostname().toLowerCase(), "10.254.254.254", "etcd.example.com"];
  expect(hosts.map((host) => permit && isAllowed(permit, `http://${host}:2380`))).toEqual([
    true,
    true,
    true,
    false,
    false,
  ]);
});

test.for([[ON_LAN], [["--trust-proxy=127.0.0.1"]], [["--follow=private"]]])(
  "with %j, it asks the LAN",
  ([flags = []]) => {
    expect(getPermit(flags, "127.0.0.1")?.allowsAddress("10.254.254.254")).toBe(true);
  },
);

test("--follow off and --public turn looking off", () => {
  expect(readFollow(["--follow=OFF"])).toBeUndefined();
  expect(readFollow(["--public=discovery.example.com"])).toBeUndefined();
});

test.for([
  ["off,10.0.0.0/8", "either networks or off"],
  ["true", "expected private, off, or a network"],
  ["10.0.0.0/33", "--follow"],
] as const)("--follow %s is rejected", ([value, message]) => {
  expect(() => readFollow([`--follow=${value}`])).toThrow(message);
});

test.for([
  ["10.0.0.1", {}, undefined],
  ["10.0.0.1", { "x-forwarded-for": "10.0.0.2" }, true],
  ["10.0.0.1", { forwarded: "for=10.0.0.2" }, true],
  ["10.9.0.1", { "x-forwarded-for": "10.0.0.2" }, undefined],
  // The hop before the trusted proxy is a proxy too.
  ["10.9.0.1", { "x-forwarded-for": "198.51.100.1, 10.0.0.2" }, true],
  ["10.9.0.1", { forwarded: "for=198.51.100.1" }, true],
] as const)(
  "with a trusted proxy at 10.9.0.1, a request from %s with %j is relayed: %s",
  ([from, headers, expected]) => {
    expect(new ClientAddresses(["10.9.0.1"]).isRelayed({ env: fakeConnection(from, headers) })).toBe(
      expected,
    );
  },
);
