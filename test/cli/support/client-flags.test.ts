import { expect, test } from "vitest";
import { TLS_FLAGS } from "#cli/support/client-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { getDiscoveryTlsFiles } from "#lib/flags/discovery-tls-flags.ts";
import { checkNoArguments, parseFlags } from "#lib/flags/parse.ts";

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

test("the former TLS flags and variables work, except for the server's own certificate", () => {
  const read = (argv: string[], environment: Record<string, string>): unknown => {
    const { values } = parseFlags({ TLS: TLS_FLAGS }, argv, environment);
    return [values.discoveryCacert, values.discoveryCert, values.discoveryKey];
  };
  const former = { QUORATE_CA_FILE: "a", QUORATE_CERT_FILE: "c", QUORATE_KEY_FILE: "k" };
  expect(read(["--ca-file=a", "-cert-file", "c", "--key-file=k"], { QUORATE_CERT: "x" })).toEqual([
    "a",
    "c",
    "k",
  ]);
  expect(read(["--cacert=a", "--cert=c", "--key=k"], {})).toEqual(["a", "c", "k"]);
  expect(read([], former)).toEqual(["a", "", ""]);
  expect(read([], { ...former, QUORATE_CACERT: "w", QUORATE_CERT: "x", QUORATE_KEY: "y" })).toEqual([
    "w",
    "x",
    "y",
  ]);
});
