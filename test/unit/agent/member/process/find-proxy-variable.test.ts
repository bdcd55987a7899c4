import { expect, test } from "vitest";
import { adaptToHttpProxy, findProxyVariable } from "#agent/member/process/child-program.ts";
import { parseUrls } from "#lib/flags/go-url.ts";

test.for([
  ["etcd", "http", { HTTP_PROXY: "proxy:1", NO_PROXY: "service" }, "HTTP_PROXY"],
  ["etcd --name node", "https", { https_proxy: "proxy:1" }, "https_proxy"],
  ["etcd", "https", { HTTP_PROXY: "proxy:1" }, undefined],
  ["etcd", "http", { HTTP_PROXY: "proxy:1", no_proxy: "10.0.0.0/8" }, undefined],
  ["quorate node", "http", { HTTP_PROXY: "proxy:1" }, undefined],
] as const)(
  "`%s` with %s peers and %j takes its proxy from %s",
  ([command, scheme, environment, variable]) => {
    const launch = { argv: command.split(" "), environment };
    expect(findProxyVariable(launch, `${scheme}://10.0.0.1:2380`)).toBe(variable);
  },
);

test.for([
  ["https://0.0.0.0:2379", { HTTPS_PROXY: "proxy:1", NO_PROXY: "10.0.0.0/8" }, "10.0.0.0/8,0.0.0.0"],
  ["http://[::]:2379", { https_proxy: "proxy:1", no_proxy: "service" }, "service,::"],
  ["http://10.0.0.1:2379,http://127.0.0.1:2379,unix://socket:0", { HTTPS_PROXY: "proxy:1" }, "10.0.0.1"],
  ["https://0.0.0.0:2379", { HTTPS_PROXY: "proxy:1", NO_PROXY: "*" }, "*"],
  ["https://0.0.0.0:2379", {}, undefined],
] as const)("a member that listens on %s with %j gets NO_PROXY=%s", ([urls, environment, exceptions]) => {
  const launch = adaptToHttpProxy({ argv: ["etcd"], environment }, { listenClientUrls: parseUrls(urls) });
  expect(launch.environment).toEqual({ ...environment, NO_PROXY: exceptions });
});
