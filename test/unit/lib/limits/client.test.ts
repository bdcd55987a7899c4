/** A client has two levels, its network and its address, in both address families. */
import { expect, test } from "vitest";
import { identifyClient, identifyNetwork } from "#lib/limits/client.ts";

test.for([
  ["203.0.113.7", "203.0.113.0/24", "203.0.113.7"],
  ["::ffff:203.0.113.7", "203.0.113.0/24", "203.0.113.7"],
  ["2001:db8:1:2:3::4", "2001:db8:1::/48", "2001:db8:1:2::/64"],
  ["2001:DB8::1", "2001:db8::/48", "2001:db8::/64"],
  ["fe80::1%eth0", "fe80::/48", "fe80::/64"],
  ["own", "own", "own"],
  ["", "", ""],
] as const)("the client at %j is in the network %j, and has the address %j", ([ip, network, address]) => {
  expect(identifyClient(ip)).toEqual({ network, address });
});

test.for([
  "192.0.2.77",
  "::ffff:192.0.2.77",
  "2001:db8:aaaa:bbcc:1:2:3:4",
  "2001:0:a::1",
  "0:0:1::",
  "2001:db8:0:1::1",
  "2001:db8::1",
  "1::2:3:4:5:6:7",
  "fe80::1%eth0",
  "::1",
])("the fast path finds the same network for %s", (ip) => {
  expect(identifyNetwork(ip)).toBe(identifyClient(ip).network);
});
