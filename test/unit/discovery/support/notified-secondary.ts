import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { Lab } from "#test/support/lab/lab.ts";

/** Stands in for a secondary name server: it acknowledges and counts NOTIFY messages (RFC 1996). */
export async function startFakeSecondary(
  lab: Lab,
): Promise<{ readonly address: string; notifications: number }> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  lab.onClose(() => socket.close());
  await once(socket, "listening");
  const secondary = { address: `127.0.0.1:${socket.address().port}`, notifications: 0 };
  socket.on("message", (message, { port, address }) => {
    secondary.notifications++;
    // The QR bit turns the request into its response.
    message.writeUInt8(message.readUInt8(2) | 0x80, 2);
    socket.send(message, port, address);
  });
  return secondary;
}
