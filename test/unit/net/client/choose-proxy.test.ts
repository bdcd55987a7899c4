import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { chooseProxy, chooseProxyLikeGo } from "#net/client/choose-proxy.ts";
import { dial } from "#net/client/dial.ts";
import { parseGrpcTarget, toDialTarget } from "#net/client/dial-target.ts";

const PROXY = { HTTPS_PROXY: "http://proxy.example:3128" };

test.for([
  ["10.0.0.1", {}, undefined],
  ["10.0.0.1", { HTTP_PROXY: "http://proxy.example:3128" }, undefined],
  ["10.0.0.1", PROXY, "proxy.example:3128"],
  ["10.0.0.1", { https_proxy: "proxy.example:3128" }, "proxy.example:3128"],
  ["localhost", PROXY, undefined],
  ["127.0.0.9", PROXY, undefined],
  ["::1", PROXY, undefined],
  ["etcd.example", { ...PROXY, NO_PROXY: "*" }, undefined],
  ["etcd.example", { ...PROXY, NO_PROXY: "other, Example" }, undefined],
  ["etcd.example", { ...PROXY, no_proxy: ".example" }, undefined],
  ["example", { ...PROXY, NO_PROXY: ".example" }, "proxy.example:3128"],
  ["badexample", { ...PROXY, NO_PROXY: "example" }, "proxy.example:3128"],
  ["etcd.example", { ...PROXY, NO_PROXY: "example:2379" }, undefined],
  ["etcd.example", { ...PROXY, NO_PROXY: "example:1" }, "proxy.example:3128"],
  ["10.0.0.1", { ...PROXY, NO_PROXY: "10.0.0.0/8" }, undefined],
  ["10.0.0.1", { ...PROXY, NO_PROXY: "10.0.0.0/99,10.0.0.0/x,10.0.0.0/" }, "proxy.example:3128"],
  ["11.0.0.1", { ...PROXY, NO_PROXY: "10.0.0.0/8" }, "proxy.example:3128"],
  ["fd00::1", { ...PROXY, NO_PROXY: "fd00::/8,10.0.0.0/8" }, undefined],
  ["fd00::1", { ...PROXY, NO_PROXY: "fd00::1" }, undefined],
] as const)("proxyFor chooses the route to %s with the environment %j", ([host, environment, proxy]) => {
  expect(chooseProxyLikeGo(host, 2379, environment)?.host).toBe(proxy);
});

test("dial tunnels through a proxy with CONNECT, and sends the proxy's credentials", async () => {
  const asked: unknown[] = [];
  const proxy = createServer().on("connect", ({ url, headers }, socket) => {
    asked.push(url, headers["proxy-authorization"]);
    if (url === "10.0.0.1:2379") socket.end("HTTP/1.1 200 OK\r\n\r\nhello");
    else socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void proxy.close());
  const { port } = proxy.address() as AddressInfo;
  const url = new URL(`http://user:p%40ss@127.0.0.1:${port}`);
  const socket = await dial(parseGrpcTarget("10.0.0.1:2379", false), { proxy: url });
  const [greeting] = await socket.toArray();
  expect(String(greeting)).toBe("hello");
  expect(asked).toEqual(["10.0.0.1:2379", `Basic ${btoa("user:p@ss")}`]);
  await expect(dial(parseGrpcTarget("[fd00::1]:1", false), { proxy: url })).rejects.toThrow(
    "the proxy rejected the connection to [fd00::1]:1: 403",
  );
});

test.for([
  ["http://service.example", { HTTP_PROXY: "plain:1", HTTPS_PROXY: "secure:1" }, "plain:1"],
  ["https://service.example", { http_proxy: "plain:1", https_proxy: "secure:1" }, "secure:1"],
  ["https://service.example", { HTTP_PROXY: "plain:1" }, undefined],
  ["https://service.example", { HTTPS_PROXY: "socks5://proxy:1", no_proxy: "example" }, undefined],
  ["http://169.254.169.254", { HTTP_PROXY: "plain:1" }, undefined],
  ["http://[fe80::1]", { HTTP_PROXY: "plain:1" }, undefined],
] as const)("chooseProxy chooses the route to %s with the environment %j", ([url, environment, proxy]) => {
  expect(chooseProxy(toDialTarget(new URL(url)), environment)?.host).toBe(proxy);
});

test.for(["socks5://user:secret@proxy:1", "http://user:secret@proxy:port"])(
  "chooseProxy rejects %s without showing it",
  (value) => {
    expect(() =>
      chooseProxy(toDialTarget(new URL("https://service.example")), { https_proxy: value }),
    ).toThrow(/^https_proxy is not the URL of an HTTP proxy(?!.*secret)/);
  },
);
