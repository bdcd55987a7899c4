import { expect, test } from "vitest";
import { addressOf, readEndpoint } from "../../../src/wire/grpc/endpoint-url.ts";

test.for([
  ["etcd:2379", false, "etcd:2379", "etcd", false],
  ["etcd:2379", true, "etcd:2379", "etcd", true],
  [" http://etcd:2379/ ", true, "etcd:2379", "etcd", false],
  ["https://[::1]:2379", false, "[::1]:2379", "::1", true],
  ["unix:///run/etcd", true, "unix:/run/etcd", "", false],
  ["unixs://etcd.sock:1", false, "unix:etcd.sock:1", "", true],
] as const)("%s, with TLS for others: %s", ([url, isOthers, target, host, isSecure]) => {
  expect(readEndpoint(url, isOthers)).toEqual({ target, host, isSecure });
});

test.for([
  ["etcd:2379", { host: "etcd", port: 2379 }],
  ["[::1]:2379", { host: "::1", port: 2379 }],
  ["unix:/run/etcd", { path: "/run/etcd" }],
] as const)("a socket to %s", ([target, address]) => {
  expect(addressOf(target)).toEqual(address);
});
