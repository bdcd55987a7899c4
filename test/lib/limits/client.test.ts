/** A client has two levels, its network and its address, in both address families. */
import { expect, test } from "vitest";
import { identifyClient } from "#lib/limits/client.ts";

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
