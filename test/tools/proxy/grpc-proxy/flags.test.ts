import { expect, test } from "vitest";
import { UsageError } from "#lib/errors.ts";
import { type GrpcProxyOptions, readGrpcProxyOptions } from "#tools/proxy/grpc-proxy/flags.ts";

function read(...flags: string[]): GrpcProxyOptions {
  const options = readGrpcProxyOptions(flags, {});
  if (options === "help") throw new Error("help");
  return options;
}

test("its defaults are etcd's", () => {
  expect(read()).toMatchObject({
    listen: { host: "127.0.0.1", port: 23_790 },
    endpoints: ["127.0.0.1:2379"],
    advertiseClientUrl: "127.0.0.1:23790",
    endpointsSyncMs: 0,
    dialKeepaliveMs: 0,
    dialKeepaliveTimeoutMs: 20_000,
    sendBytesMax: 1_572_864,
    receiveBytesMax: 2_147_483_647,
    dataDir: "default.proxy",
    concurrentStreamsMax: 4_294_967_295,
    keepalive: { minTimeMs: 5000, intervalMs: 7_200_000, timeoutMs: 20_000 },
    metrics: undefined,
  });
});

test("metrics may have an address of their own", () => {
  expect(read("--metrics-addr=https://h:1/").metrics).toEqual({
    address: { host: "h", port: 1 },
    isSecure: true,
    text: "https://h:1/",
  });
});

test("what has no effect is said", () => {
  expect(read("--enable-pprof").idle).toEqual(["--enable-pprof"]);
  expect(read().idle).toEqual([]);
});

test.each([
  [["--resolver-prefix=/p"], "invalid resolver-ttl 0"],
  [["--resolver-ttl=5"], 'invalid resolver-prefix ""'],
  [
    ["--resolver-prefix=/p", "--resolver-ttl=5", "--advertise-client-url="],
    'invalid advertise-client-url ""',
  ],
  [["--auto-tls", "--self-signed-cert-validity=0"], "selfSignedCertValidity is invalid"],
  [["--cert=c"], "--cert and --key must be set together"],
  [["--key-file=k"], "--cert-file and --key-file must be set together"],
  [["--trusted-ca-file=c"], "--trusted-ca-file needs both"],
  [["--endpoints="], "--endpoints is empty"],
  [["--metrics-addr=h:1"], "for --metrics-addr"],
  [["--listen-addr=h"], "for --listen-addr"],
  [["--end-points=x"], "unknown flag --end-points; did you mean --endpoints?"],
  [["--namespace=n/"], "--namespace is not supported; prefix the keys in the client, or run etcd's own"],
  [["--experimental-leasing-prefix", "l/"], "--experimental-leasing-prefix is not supported; remove it"],
])("%j is refused", (flags, reason) => {
  expect(() => readGrpcProxyOptions(flags, {})).toThrow(UsageError);
  expect(() => readGrpcProxyOptions(flags, {})).toThrow(reason);
});

test("a namespace in the environment is rejected, and an empty one is accepted", () => {
  expect(() => readGrpcProxyOptions([], { QUORATE_NAMESPACE: "n/" })).toThrow("--namespace is not supported");
  expect(read("--namespace=")).toEqual(read());
});

test("-h requests help", () => {
  expect(readGrpcProxyOptions(["-h"], {})).toBe("help");
});
