/** The slots bound the decoded input of a real service with 512 MiB, even if a decoder has a bug. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { HoldingClient } from "./client.ts";
import { createToken } from "./kinds.ts";
import { startService } from "./servers.ts";

const MIB = 1024 * 1024;
const BOUND_MIB = 34;
const SLOTS = { small: 256, medium: 32, large: 4 };
const REQUESTS = { small: 600, medium: 100, large: 190 };
/** These networks leave a few small slots free in any order of arrival, so that the test can read the metrics. */
const NETWORKS = 5;

/** Sends all of a registration but its end. Returns a function that sends the end. */
type Begin = (client: HoldingClient, token: string, from: string, value: string) => () => void;

const beginForm: Begin = (client, token, from, value) => {
  const socket = client.connect();
  const body = `value=${value}`;
  const headers = `Host: q\r\nX-Forwarded-For: ${from}\r\nContent-Length: ${body.length + 1}`;
  socket.write(`PUT ${token}/abc HTTP/1.1\r\n${headers}\r\n\r\n${body}`);
  return () => socket.write("~");
};

const beginPut: Begin = (client, token, from, value) => {
  const key = Buffer.from(`/_etcd/registry${token}/members/abc`);
  const request = encodeMessage(KV.method.put.input, { key, value: Buffer.from(value) });
  const stream = client.startCall(getMethodPath(KV.method.put), request, { "x-forwarded-for": from });
  return () => stream.end();
};

test.for([
  { protocol: "HTTP", begin: beginForm, bytes: { small: 1800, medium: 7900, large: 65_000 } },
  { protocol: "gRPC", begin: beginPut, bytes: { small: 1900, medium: 8000, large: 16_000 } },
])("$protocol requests that end together stay within the bound", async ({ begin, bytes }, context) => {
  const [lab] = openLab(context, nothing);
  const plant = join(import.meta.dirname, "planted-expansion.ts");
  const nodeFlags = ["--max-old-space-size=256", "--import", plant];
  const server = await startService(lab, { memoryMib: 512, nodeFlags });
  const client = new HoldingClient(server);
  const token = await createToken(client);
  const sizes = ["small", "medium", "large"] as const;

  const ends: (() => void)[] = [];
  for (const size of sizes)
    for (let n = 1; n <= REQUESTS[size]; n++) {
      ends.push(begin(client, token, `198.18.${n % NETWORKS}.1`, "~".repeat(bytes[size])));
      // Let the service catch up, so that the kernel's queue of new connections does not overflow.
      if (n % 10 === 0) await client.fetch({ path: "/readyz" });
    }
  const beforeBytes = await server.measureBytes();
  for (const end of ends) end();
  for (const size of sizes)
    await expect
      .poll(() => client.readMetric(`quorate_requests_delayed_total{size="${size}"}`))
      .toBeGreaterThanOrEqual(REQUESTS[size] - SLOTS[size]);

  const grownMib = ((await server.measureBytes()) - beforeBytes) / MIB;
  console.log(`The service grew by ${grownMib.toFixed(1)} MiB.`);
  expect(grownMib, "the planted expansion has no effect").toBeGreaterThan(BOUND_MIB / 2);
  expect(grownMib).toBeLessThan(BOUND_MIB);
  expect(client.countClosed(), "closed by the budget or the guard").toBe(0);
});
