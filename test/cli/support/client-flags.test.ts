import { expect, test } from "vitest";
import { clientTls, TLS_FLAGS } from "#cli/support/client-flags.ts";
import { UsageError } from "#lib/errors.ts";
import { parseFlags, refuseArguments } from "#lib/flags/parse.ts";

test("--cert and --key must be set together", () => {
  const both = { cacert: "", cert: "c.pem", key: "k.pem" };
  expect(clientTls(both)).toEqual({ caFile: "", certFile: "c.pem", keyFile: "k.pem" });
  expect(() => clientTls({ ...both, key: "" })).toThrow(UsageError);
  expect(() => clientTls({ ...both, cert: "" })).toThrow(UsageError);
});

test("an unexpected positional argument is rejected by name", () => {
  refuseArguments([]);
  expect(() => refuseArguments(["size=3"])).toThrow('unexpected argument "size=3"; flags begin with --');
});

test("the former TLS flags and variables work, except for the server's own certificate", () => {
  const read = (argv: string[], environment: Record<string, string>): unknown =>
    parseFlags({ TLS: TLS_FLAGS }, argv, environment).values;
  const files = { cacert: "a", cert: "c", key: "k" };
  const former = { QUORATE_CA_FILE: "a", QUORATE_CERT_FILE: "c", QUORATE_KEY_FILE: "k" };
  expect(read(["--ca-file=a", "-cert-file", "c", "--key-file=k"], { QUORATE_CERT: "x" })).toEqual(files);
  expect(read([], former)).toEqual({ cacert: "a", cert: "", key: "" });
  expect(read([], { ...former, QUORATE_CERT: "x", QUORATE_KEY: "y" })).toEqual({
    cacert: "a",
    cert: "x",
    key: "y",
  });
});
