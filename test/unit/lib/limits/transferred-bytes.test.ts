import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import * as tls from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { getTransferredBytes } from "#lib/limits/memory-budget.ts";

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
  socket.write(Buffer.alloc(64 * MB));
  while (client.bytesRead < 10 * MB) await once(client, "data");
  expect(getTransferredBytes(socket)).toBeGreaterThanOrEqual(10 * MB);
  expect(getTransferredBytes(socket)).toBeLessThan(64 * MB);
});
