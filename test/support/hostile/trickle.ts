import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";

/** Sends chunks of a body to a server in this process. Each goes by itself, because Node joins the chunks of one read. */
export async function trickle(socket: Socket, count: number, content = "a"): Promise<void> {
  socket.setNoDelay();
  for (let sent = 0; sent < count && socket.writable; sent++) {
    socket.write(`${content.length.toString(16)}\r\n${content}\r\n`);
    await nextTurn();
  }
}
