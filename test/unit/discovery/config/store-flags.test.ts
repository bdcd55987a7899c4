import { expect, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";

const ETCD = "--store=etcd --store-endpoints=http://a:1";
const read = (line: string, environment = {}) => readServeOptions(line.split(" "), environment)?.etcd;

test("endpoints and prefix are normalised, and the password can come from a variable", () => {
  expect(
    read(`${ETCD},https://[::1]:2/ --store-prefix=/p --store-user=u`, { QUORATE_STORE_PASSWORD: "secret" }),
  ).toEqual({
    endpoints: ["http://a:1", "https://[::1]:2"],
    prefix: "/p/",
    user: { name: "u", password: "secret", passwordFile: "" },
  });
});

test("an explicit --store sqlite overrides an environment that is set up for etcd", () => {
  expect(read("--store=sqlite", { QUORATE_STORE: "etcd", QUORATE_STORE_SRV: "example.com" })).toBeUndefined();
});

test.each([
  ["--store-endpoints=http://a:1", "--store-endpoints needs --store etcd"],
  ["--store=etcd", "needs either --store-endpoints or --store-srv"],
  [`${ETCD} --store-srv=example.com`, "needs either --store-endpoints or --store-srv"],
  ["--store=etcd --store-srv=_etcd-client._tcp.example.com", "expected a name such as"],
  [`${ETCD},b:2379`, 'bad etcd endpoint "b:2379"'],
  [`${ETCD},http://u:secret@b:1`, "must not contain credentials"],
  [`${ETCD} --store-prefix=/`, "expected a prefix"],
  [`${ETCD} --store-cert=c`, "must be set together"],
  [`${ETCD} --store-cacert=c`, "http://a:1 has no TLS"],
  [`${ETCD} --store-user=u`, "--store-user needs either"],
  [`${ETCD} --store-user=u:secret`, "takes only a name"],
  [`${ETCD} --store-password=secret`, "needs --store-user"],
])("serve rejects the flags %s", (line, message) => {
  expect(() => read(line)).toThrow(message);
  expect(() => read(line)).not.toThrow("secret");
});
