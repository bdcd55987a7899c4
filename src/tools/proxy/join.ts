/** Two connections made one, for those who pass on what they do not read. */
import type { Socket } from "node:net";

/** Passes on what each side says, no faster than the other takes it, until either is done. */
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
