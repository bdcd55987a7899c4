import { expect, test } from "vitest";
import { parseGrpcTarget } from "#net/client/dial-target.ts";

test.for([
  ["etcd:2379", false, { text: "http://etcd:2379", host: "etcd", port: 2379, secure: false }],
  ["etcd:2379", true, { text: "https://etcd:2379", host: "etcd", port: 2379, secure: true }],
  [" http://etcd:2379/ ", true, { text: "http://etcd:2379", host: "etcd", port: 2379, secure: false }],
  ["https://[::1]:2379", false, { host: "::1", port: 2379, secure: true, socketPath: undefined }],
  ["http://[fe80::1%25eth0]:2379", false, { host: "fe80::1%eth0", port: 2379 }],
  ["https://discovery.example", false, { host: "discovery.example", port: 443, secure: true }],
  ["dns:///etcd:2379", false, { host: "etcd", port: 2379 }],
  ["unix:///run/etcd", true, { socketPath: "/run/etcd", host: "", secure: false }],
  ["unix:/run/etcd", false, { text: "unix:///run/etcd", socketPath: "/run/etcd" }],
  ["unixs://etcd.sock:1", false, { socketPath: "etcd.sock:1", host: "", secure: true }],
] as const)("parseGrpcTarget parses %s (TLS by default: %s)", ([endpoint, isSecure, target]) => {
  expect(parseGrpcTarget(endpoint, isSecure)).toMatchObject(target);
});
