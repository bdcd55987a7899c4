import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import * as tls from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { KEYSPACE_LIMITS, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";

const MB = 1_000_000;
/** A pre-shared key needs no certificate. */
const PSK = { ciphers: "PSK+HIGH", maxVersion: "TLSv1.2" } as const;
const psk = Buffer.alloc(32, 1);

test.each(["TCP", "TLS"])("progress within one large write is visible over %s", async (protocol) => {
  const { promise, resolve } = Promise.withResolvers<Socket>();
  const server =
    protocol === "TCP"
      ? createServer(resolve)
      : tls.createServer({ ...PSK, pskCallback: () => psk }, resolve);
  const accepted = once(server, "connection");
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const client =
    protocol === "TCP"
      ? connect(address)
      : tls.connect({
          ...address,
          ...PSK,
          pskCallback: () => ({ psk, identity: "test" }),
          checkServerIdentity: () => undefined,
        });
  const socket = await promise;
  onTestFinished(() => {
    socket.destroy();
    client.destroy();
    server.close();
  });
  const [tcpSocket] = (await accepted) as [Socket];
  const account = new MemoryBudget(KEYSPACE_LIMITS, silentLogger).open(tcpSocket);
  account.attach(socket);
  socket.write(Buffer.alloc(64 * MB));
  while (client.bytesRead < 10 * MB) await once(client, "data");
  expect(account.trafficBytes).toBeGreaterThanOrEqual(10 * MB);
  expect(account.trafficBytes).toBeLessThan(64 * MB);
});
