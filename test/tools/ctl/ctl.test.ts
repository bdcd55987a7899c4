/** Runs ctl in this process, against a server that gives fixed responses. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { runCtl } from "#tools/ctl/ctl.ts";
import { Lease } from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";

/** @param responses One for each call. @returns the exit code, and both output streams together. */
async function ctl(line: string, responses: (Uint8Array | RpcError)[]): Promise<[number, string]> {
  const server = createServer().on("stream", (stream) => {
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
  let output = "";
  for (const stream of [process.stdout, process.stderr]) {
    const spy = vi.spyOn(stream, "write").mockImplementation((part) => {
      output += Buffer.from(part).toString();
      return true;
    });
    onTestFinished(() => spy.mockRestore());
  }
  const flags = [`--endpoints=127.0.0.1:${(server.address() as AddressInfo).port}`, "--command-timeout=1m"];
  return [await runCtl([...flags, ...line.split(" ")], {}, () => expect.unreachable()), output];
}

test("ctl escapes the control characters in a server's error", async () => {
  expect(await ctl("get a", [new RpcError(Code.unknown, "\u001b[2J")])).toEqual([
    1,
    "Error: rpc error: code = Unknown desc = \\u001b[2J\n",
  ]);
});

test("ctl's lease keep-alive tries again when its auth token is rejected", async () => {
  const renewed = Lease.LeaseKeepAlive.encodeResponse({ header: undefined, id: 1n, ttl: 60 });
  expect(await ctl("lease keep-alive --once 1", [RPC_ERRORS.invalidAuthToken, renewed])).toEqual([
    0,
    "lease 0000000000000001 keepalived with TTL(60)\n",
  ]);
});
