import { expect, test } from "vitest";
import { findProxyVariable } from "#agent/member/process/child-program.ts";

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
