import { expect, test } from "vitest";
import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { checkNoArguments } from "#lib/flags/parse.ts";

test("--discovery-cert and --discovery-key must be set together", () => {
  const both = { discoveryCacert: "", discoveryCert: "c.pem", discoveryKey: "k.pem" };
  expect(getDiscoveryTlsFiles(both)).toEqual({ caFile: "", certFile: "c.pem", keyFile: "k.pem" });
  expect(() => getDiscoveryTlsFiles({ ...both, discoveryKey: "" })).toThrow(UsageError);
  expect(() => getDiscoveryTlsFiles({ ...both, discoveryCert: "" })).toThrow(UsageError);
});

test("an unexpected positional argument is rejected by name", () => {
  checkNoArguments([]);
  expect(() => checkNoArguments(["size=3"])).toThrow(
    'unexpected argument "size=3"; flags begin with --, and a value with spaces needs quotes',
  );
});
