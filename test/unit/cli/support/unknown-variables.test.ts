/** A misspelt variable is reported. Variables of other commands and of Kubernetes are not. */
import { describe, expect, test } from "vitest";
import { describeUnknownVariable, findUnknownVariables } from "#cli/support/unknown-variables.ts";
import { integer, text } from "#lib/flags/flags.ts";

const SERVE = { Registry: { data: text("folder"), "max-size": integer("largest size", 100, 1, 1000) } };
const NEW = { Token: { size: integer("members", 3, 1, 1000) } };

const unknown = (environment: Record<string, string>): readonly string[] =>
  findUnknownVariables(environment, [SERVE, NEW]);

test("only QUORATE_ variables that no command defines are reported as unknown", () => {
  expect(unknown({ QUORATE_DATA: "x", QUORATE_MAX_SIZE: "0", QUORATE_SIZE: "x", PATH: "/bin" })).toEqual([]);
  expect(unknown({ QUORATE_MAX_SISE: "5", ETCD_MAX_SISE: "5", QUORATE_: "x" })).toEqual([
    "QUORATE_MAX_SISE",
    "QUORATE_",
  ]);
  expect(findUnknownVariables({ QUORATE_SIZE: "5" }, [SERVE])).toEqual(["QUORATE_SIZE"]);
});

test("an empty unknown variable is not reported", () => {
  expect(unknown({ QUORATE_MAX_SISE: "" })).toEqual([]);
});

describe("for a Kubernetes Service named quorate or quorate-dns,", () => {
  test.each([
    ["QUORATE_SERVICE_HOST", "10.0.0.11"],
    ["QUORATE_SERVICE_PORT", "8087"],
    ["QUORATE_SERVICE_PORT_HTTP_API", "8087"],
    ["QUORATE_PORT", "tcp://10.0.0.11:8087"],
    ["QUORATE_PORT_8087_TCP", "tcp://10.0.0.11:8087"],
    ["QUORATE_PORT_8087_TCP_PROTO", "tcp"],
    ["QUORATE_DNS_SERVICE_HOST", "10.0.0.12"],
    ["QUORATE_DNS_PORT_53_UDP_ADDR", "10.0.0.12"],
  ])("the variable %s is not reported as unknown", (name, value) => {
    expect(unknown({ [name]: value })).toEqual([]);
  });
});

test.each([
  ["QUORATE_MAX_SISE", "; did you mean QUORATE_MAX_SIZE?"],
  ["QUORATE_SIZES", "; did you mean QUORATE_SIZE?"],
  ["QUORATE_COLOUR", ""],
])("the warning for %s suggests a similar variable if there is one", (name, nearest) => {
  expect(describeUnknownVariable(name, [SERVE, NEW])).toBe(`ignoring unknown variable ${name}${nearest}`);
});
