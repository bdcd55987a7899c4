import { expect, test } from "vitest";
import { type AddressFacts, chooseAddress } from "#agent/member/settings/choose-address.ts";

const LOOPBACK = { address: "127.0.0.1", device: "lo", isLoopback: true };
const PUBLIC = { address: "198.51.100.7", device: "eth0" };
const PRIVATE = { address: "10.0.0.7", device: "eth1" };
const PRIVACY = { address: "fd00::abcd", device: "eth1", isTemporary: true };
const STABLE = { address: "fd00::7", device: "eth1" };
const GONE = { address: "10.9.0.7", device: "wg0" };
const ON_LOOPBACK = { address: "10.0.0.100", device: "lo", isFloating: true };
const FLOATING = { ...ON_LOOPBACK, device: "eth1" };
const NEXT = { address: "10.0.0.6", device: "eth1" };
const FACTS: AddressFacts = {
  wanted: "",
  local: [LOOPBACK, PUBLIC, PRIVACY, STABLE, PRIVATE],
  last: undefined,
  towardsCluster: [],
  ofDefaultRoute: PUBLIC.address,
  isEarly: true,
};
const OFFLINE = { local: [LOOPBACK], ofDefaultRoute: undefined };

test.for<[string, Partial<AddressFacts>, string]>([
  ["the first founder uses its default route", {}, PUBLIC.address],
  [
    "the route to most members wins",
    { towardsCluster: [PUBLIC.address, PRIVATE.address, PRIVATE.address] },
    PRIVATE.address,
  ],
  ["a privacy address gives way to a stable one", { towardsCluster: [PRIVACY.address] }, STABLE.address],
  ["a machine with several addresses waits for the service", { towardsCluster: undefined }, "wait"],
  ["the wait for the service ends", { towardsCluster: undefined, isEarly: false }, PUBLIC.address],
  [
    "a machine with one address does not wait",
    { towardsCluster: undefined, local: [PUBLIC] },
    PUBLIC.address,
  ],
  ["the only interface needs no default route", { ...OFFLINE, local: [STABLE, PRIVATE] }, PRIVATE.address],
  ["several interfaces without a default route need --address", { ofDefaultRoute: undefined }, "reject"],
  ["a new machine never settles for loopback", { ...OFFLINE, isEarly: false }, "wait"],
  [
    "a link-local address is no network",
    { ...OFFLINE, local: [{ ...PUBLIC, address: "169.254.1.1" }] },
    "wait",
  ],
  [
    "a member keeps its address without the service",
    { last: STABLE, towardsCluster: undefined },
    STABLE.address,
  ],
  ["a member waits for its address although its interface has another", { last: NEXT }, "wait"],
  ["a member follows its interface in the end", { last: NEXT, isEarly: false }, PRIVATE.address],
  [
    "a member never follows a floating address",
    { local: [FLOATING], last: NEXT, isEarly: false },
    NEXT.address,
  ],
  [
    "a member never follows a temporary address",
    { local: [PRIVACY], last: STABLE, isEarly: false },
    STABLE.address,
  ],
  [
    "a floating source gives way",
    { local: [FLOATING, PRIVATE], towardsCluster: [FLOATING.address] },
    PRIVATE.address,
  ],
  ["a floating address is no network", { ...OFFLINE, local: [FLOATING], isEarly: false }, "wait"],
  [
    "--address skips a floating address",
    { wanted: "10.0.0.0/24", local: [ON_LOOPBACK, PRIVATE] },
    PRIVATE.address,
  ],
  ["--address waits for an ordinary address", { wanted: "eth1", local: [PUBLIC, FLOATING, PRIVACY] }, "wait"],
  [
    "--address never settles for a floating one",
    { wanted: "eth1", local: [FLOATING], isEarly: false },
    "reject",
  ],
  [
    "--address may name a floating address",
    { wanted: FLOATING.address, local: [ON_LOOPBACK] },
    FLOATING.address,
  ],
  ["--address waits for the last address among its matches", { wanted: "eth1", last: NEXT }, "wait"],
  ["a member waits for a slow interface", { last: GONE }, "wait"],
  ["a member leaves an interface that stays away", { last: GONE, isEarly: false }, PUBLIC.address],
  ["a member starts even without a network", { ...OFFLINE, last: GONE, isEarly: false }, GONE.address],
  ["--address takes any spelling, and moves a member", { wanted: "FD00:0::7", last: PUBLIC }, STABLE.address],
  ["--address takes a network", { wanted: "fd00::/8" }, STABLE.address],
  ["--address takes an interface, and prefers IPv4", { wanted: "eth1" }, PRIVATE.address],
  ["--address keeps the last address if that matches", { wanted: "eth1", last: STABLE }, STABLE.address],
  ["--address waits for the network", { ...OFFLINE, wanted: "eth1" }, "wait"],
  ["--address waits for the member's interface", { wanted: "wg0", last: GONE }, "wait"],
  ["--address rejects another machine's address", { wanted: "10.0.0.8" }, "reject"],
])("%s", ([, facts, expected]) => {
  const choice = chooseAddress({ ...FACTS, ...facts });
  expect(choice.type === "use" ? choice.chosen.address : choice.type).toBe(expected);
});

test.for<[string, Partial<AddressFacts>, string | undefined]>([
  ["one address of each family", { wanted: "eth1" }, undefined],
  [
    "several matches",
    { wanted: "10.0.0.0/8", local: [PRIVATE, GONE] },
    "10.9.0.7 (wg0) would match as well as 10.0.0.7",
  ],
  [
    "several matches and a last address",
    { wanted: "10.0.0.0/8", local: [PRIVATE, GONE], last: GONE },
    undefined,
  ],
  ["a move", { last: NEXT, isEarly: false }, "the member moves from 10.0.0.6 to 10.0.0.7"],
  ["a move that --address names", { wanted: PRIVATE.address, last: NEXT }, undefined],
  [
    "a last address that floats",
    { local: [FLOATING], last: FLOATING },
    "10.0.0.100 is a floating or temporary address",
  ],
])("a machine warns only of a doubtful choice: %s", ([, facts, expected]) => {
  const choice = chooseAddress({ ...FACTS, ...facts });
  expect(choice.type === "use" ? choice.warning : choice.type).toBe(expected);
});
