/** An evicted connection must give back its memory and its file descriptor. */

import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { getBudgetAccount, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { openListener } from "./open-listener.ts";

const LIMITS = { softBytes: 1e9, hardBytes: 1e9, sizes: { connection: 1, stream: 1, tls: 1 } };
const GET = "GET / HTTP/1.1\r\nHost: q\r\n\r\n";

function buildClientHello(): Promise<Buffer> {
  return new Promise((resolve) => {
    const client = connectTls({ socket: new Duplex({ read: () => undefined, write: resolve }) });
    onTestFinished(() => void client.destroy());
  });
}

/** Each function brings a connection to a stage in which the listener waits for the client. */
const STAGES = {
  "during its TLS handshake": async (socket: Socket) => ask(socket, await buildClientHello()),
  "after a request with TLS": (socket: Socket) => ask(connectTls({ socket, rejectUnauthorized: false })),
  "after a request without TLS": ask,
};

async function ask(socket: Socket, request: string | Buffer = GET): Promise<void> {
  socket.write(request);
  await once(socket, "data");
}

test.for(Object.entries(STAGES))(
  "a connection that is evicted as it ends %s is closed",
  async ([, reach]) => {
    const accepted: Socket[] = [];
    const { port } = await openListener({
      plain: true,
      tls: openServerTls(
        { files: makeAuthority().issue("listener"), trustedCaFile: undefined },
        silentLogger,
      ),
      budget: new MemoryBudget(LIMITS, silentLogger),
      admits: (socket) => accepted.push(socket) > 0,
      onRequest(incoming, outgoing) {
        if (incoming.method === "DELETE" && accepted[0] !== undefined) getBudgetAccount(accepted[0])?.evict();
        outgoing.end();
      },
    });
    const leaving = connect(port, "127.0.0.1");
    await reach(leaving);
    const other = connect(port, "127.0.0.1");
    onTestFinished(() => void other.destroy());
    await ask(other);

    let isClosed = false;
    accepted[0]?.once("close", () => (isClosed = true));
    // The listener sees both in one turn of the event loop, so it evicts while its own shutdown is still pending.
    leaving.destroy();
    other.write(GET.replace("GET", "DELETE"));
    await expect.poll(() => isClosed, { timeout: 5000 }).toBe(true);
  },
);

test.for([
  { outcome: "is served if it fits the budget", hardBytes: 1e6, isServed: true },
  { outcome: "is evicted and discarded if it does not", hardBytes: 20_000, isServed: false },
])("a connection with a large first write $outcome", async ({ hardBytes, isServed }) => {
  const accepted: Socket[] = [];
  const served: Socket[] = [];
  const { port } = await openListener({
    budget: new MemoryBudget({ softBytes: hardBytes, hardBytes }, silentLogger),
    admits: (socket) => accepted.push(socket) > 0,
    onHttp2: (socket) => served.push(socket),
  });
  const client = connect(port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void client.destroy());
  client.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".padEnd(25_000));

  await expect.poll(() => served.length > 0 || accepted[0]?.destroyed).toBe(true);
  expect(served.length > 0).toBe(isServed);
  expect(accepted[0]?.readableLength).toBe(isServed ? 25_000 : 0);
});
