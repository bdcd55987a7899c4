import { expect, test } from "vitest";
import { parseDialTarget } from "#net/client/dial-target.ts";

test.for([
  ["http://10.0.1.10:2380", { secure: false, host: "10.0.1.10", port: 2380, socketPath: undefined }],
  [
    "https://node1.example.com:443",
    { secure: true, host: "node1.example.com", port: 443, socketPath: undefined },
  ],
  ["http://[fd00::1]:80", { secure: false, host: "fd00::1", port: 80, socketPath: undefined }],
  ["unix://localhost:2380", { secure: false, host: "", port: 0, socketPath: "localhost:2380" }],
  ["unixs:///run/etcd.sock", { secure: true, host: "", port: 0, socketPath: "/run/etcd.sock" }],
] as const)("parseDialTarget parses %s", ([text, parts]) => {
  expect(parseDialTarget(text)).toEqual({ text, ...parts });
});

test.for([
  "",
  "10.0.1.10:2380",
  "http://10.0.1.10",
  "http://10.0.1.10:2380/",
  "http://10.0.1.10:2380/path",
  "http://10.0.1.10:99999",
  "http://user@10.0.1.10:2380",
  "http://:2380",
  "http://fd00::1:2380",
  "http://a b:2380",
  "http://a\r\nX: y:2380",
  "ftp://10.0.1.10:21",
  "unix://",
])("parseDialTarget rejects %j", (text) => {
  expect(parseDialTarget(text)).toBeUndefined();
});
