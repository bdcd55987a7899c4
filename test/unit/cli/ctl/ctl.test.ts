/** Runs ctl in this process, against a server that gives fixed responses. */
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { readFlags } from "#cli/ctl/command-line/etcdctl-dialect.ts";
import { CTL_ROOT } from "#cli/ctl/commands.ts";
import { findCommand, runCtl } from "#cli/ctl/ctl.ts";
import { GLOBAL_FLAGS } from "#cli/ctl/global-flags.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { LeaseKeepAliveResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

/**
 * Runs ctl, and returns its exit code and both output streams together.
 * @param responses The server's response to each call.
 */
async function ctl(
  line: string,
  responses: (Uint8Array | RpcError)[] = [],
  variables = {},
): Promise<[number, string]> {
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    const response = responses.shift() ?? new RpcError(Code.unknown, "no response is left");
    const [code, message] = response instanceof RpcError ? [response.code, response.message] : [0, ""];
    stream
      .resume()
      .respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () =>
      stream.sendTrailers({ "grpc-status": code, "grpc-message": encodeURIComponent(message) }),
    );
    stream.end(response instanceof RpcError ? "" : Uint8Array.of(0, 0, 0, 0, response.length, ...response));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  // ctl ends its process if standard output fails.
  const listeners = process.stdout.listeners("error");
  onTestFinished(() => {
    for (const each of process.stdout.listeners("error"))
      if (!listeners.includes(each)) process.stdout.off("error", each as () => void);
  });
  let output = "";
  for (const stream of [process.stdout, process.stderr]) {
    const spy = vi.spyOn(stream, "write").mockImplementation((part) => {
      output += Buffer.from(part).toString();
      return true;
    });
    onTestFinished(() => spy.mockRestore());
  }
  const flags = [`--endpoints=127.0.0.1:${(server.address() as AddressInfo).port}`, "--command-timeout=1m"];
  return [await runCtl([...line.split(" "), ...flags], variables, () => expect.unreachable()), output];
}

test("ctl escapes the control characters in a server's error", async () => {
  expect(await ctl("get a", [new RpcError(Code.unknown, "\u001b[2J")])).toEqual([
    1,
    "Error: rpc error: code = Unknown desc = \\u001b[2J\n",
  ]);
});

test("ctl's lease keep-alive tries again when its auth token is rejected", async () => {
  const renewed = encodeMessage(LeaseKeepAliveResponseSchema, { ID: 1n, TTL: 60n });
  expect(await ctl("lease keep-alive --once 1", [RPC_ERRORS.invalidAuthToken, renewed])).toEqual([
    0,
    "lease 0000000000000001 keepalived with TTL(60)\n",
  ]);
});

test("ctl fails on an unknown command as etcdctl does, and suggests a similar one", async () => {
  expect(await ctl("gte x")).toEqual([
    1,
    `Error: unknown command "gte" for "quorate ctl"\nhint: did you mean get? Run 'quorate ctl --help' for usage.\n`,
  ]);
});

test("ctl does not suggest get for the v2 command set", async () => {
  expect(await ctl("set a b")).toEqual([1, expect.stringContaining("hint: that is a command for v2 keys")]);
});

test.for([
  ["check", "etcdctl check"],
  ["make-mirror", "etcdctl make-mirror"],
  ["hashkv", "endpoint hashkv"],
] as const)("ctl names the equivalent of etcd's %s", async ([word, advice]) => {
  expect(await ctl(word)).toEqual([1, expect.stringContaining(advice)]);
});

test.each(["add a", "update 8e9e05c52164694d"])(
  "member %s takes its peer URLs only once",
  async (command) => {
    for (const urls of ["http://a:1 http://b:1", "http://a:1 --peer-urls=http://b:1"])
      expect(await ctl(`member ${command} ${urls}`)).toEqual([
        128,
        expect.stringContaining("give the peer URLs once"),
      ]);
  },
);

test.each([
  ["-C", "endpoints"],
  ["-peers", "endpoints"],
  ["--endpoint", "endpoints"],
  ["-D", "discovery-srv"],
  ["--ca-file", "cacert"],
  ["-cert-file", "cert"],
  ["--key-file", "key"],
  ["-u", "user"],
  ["--username", "user"],
])("etcdctl 2's %s means --%s, even if its value is the name of a command", (old, name) => {
  const { words, rest } = findCommand(CTL_ROOT, GLOBAL_FLAGS, ["--no-sync", old, "user", "member", "list"]);
  expect(words).toEqual(["member", "list"]);
  expect(String(readFlags(GLOBAL_FLAGS, rest).given.get(name))).toBe("user");
});

test("put with an unquoted value prints a hint about the ignored words", async () => {
  expect(await ctl("put greeting hello to all", [new Uint8Array()])).toEqual([
    0,
    'OK\nhint: using the value "hello" and ignoring "to all"; quote a value that contains spaces\n',
  ]);
});

test.each(["4", "constructor"])("ctl rejects the unknown API version %s", async (api) => {
  expect(await ctl("get x", [], { ETCDCTL_API: api })).toEqual([
    1,
    `unsupported API version: ${api}\nhint: ETCDCTL_API must be 3, not "${api}"\n`,
  ]);
});

test.each(["snapshot status", "wal dump", "--debug backup --backup-dir copy --data-dir"])(
  "%s reads its file even with ETCDCTL_API=2",
  async (command) => {
    expect(await ctl(`${command} absent`, [], { ETCDCTL_API: "2" })).toEqual([
      1,
      expect.stringContaining("absent"),
    ]);
  },
);

test("ctl reports a misspelt variable, but not a known one", async () => {
  const [, output] = await ctl("version", [], {
    ETCDCTL_ENDPONTS: "x",
    ETCDCTL_PEERS: "x",
    ETCDCTL_WATCH_KEY: "x",
    ETCDCTL_HEX: "true",
  });
  expect(output.match(/^warning.*/gm)).toEqual([
    "warning: ignoring unknown variable ETCDCTL_ENDPONTS; did you mean ETCDCTL_ENDPOINTS?",
  ]);
});

test.for(["user list", "user add root --no-password", "role list", "lease list"])(
  "`%s` gives up after --command-timeout if no member answers",
  async (line) => {
    const flags = ["--endpoints=127.0.0.1:1", "--command-timeout=50ms"];
    const { stderr } = await runHere(["ctl", ...line.split(" "), ...flags]);
    expect(stderr).toContain("context deadline exceeded");
  },
);
