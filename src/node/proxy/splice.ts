/** Relays bytes between two connections. */
import type { Socket } from "node:net";

/** Pipes both directions with backpressure until either side closes. */
export function join(client: Socket, member: Socket): void {
  member.on("error", () => member.destroy());
  if (client.destroyed) {
    member.destroy();
    return;
  }
  client.once("close", () => member.destroy());
  member.once("close", () => client.destroySoon());
  client.pipe(member);
  member.pipe(client);
}
