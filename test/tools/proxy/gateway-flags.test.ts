import { expect, test } from "vitest";
import { UsageError } from "#lib/errors.ts";
import { readGatewayOptions } from "#tools/proxy/gateway-flags.ts";

test("without flags it is etcd's gateway on its usual addresses", () => {
  expect(readGatewayOptions([], {})).toEqual({
    listen: { host: "127.0.0.1", port: 23_790 },
    endpoints: [{ host: "127.0.0.1", port: 2379 }],
    srv: { domain: "", suffix: "", isInsecure: false, trustedCaFile: "" },
    retryDelayMs: 60_000,
  });
});

test("endpoints may be URLs, in one flag or several", () => {
  const flags = ["--endpoints=http://a:1,https://[::1]:2/x", "--endpoints", "c:3", "--retry-delay=1.5s"];
  expect(readGatewayOptions(flags, {})).toMatchObject({
    endpoints: [
      { host: "a", port: 1 },
      { host: "::1", port: 2 },
      { host: "c", port: 3 },
    ],
    retryDelayMs: 1500,
  });
});

test("a delay of 0 is etcd's five minutes", () => {
  expect(readGatewayOptions(["--retry-delay=0"], {})).toMatchObject({ retryDelayMs: 300_000 });
});

test.each([
  [["--endpoints=nowhere"], 'error parsing endpoint "nowhere"'],
  [["--endpoints=unix:///a"], "error parsing endpoint"],
  [["--listen-addr=23790"], "failed to validate listen address: 23790"],
  [["--listen-addr=a:65536"], "failed to validate listen address"],
  [["--endpoint=a:1"], "unknown flag --endpoint; did you mean --endpoints?"],
  [["--retry-delay=1"], "bad value"],
  [["more"], "unexpected argument"],
])("%j is refused", (flags, reason) => {
  expect(() => readGatewayOptions(flags, {})).toThrow(UsageError);
  expect(() => readGatewayOptions(flags, {})).toThrow(reason);
});

test("help is for whoever asks", () => {
  expect(readGatewayOptions(["--help"], {})).toBe("help");
});
