/**
 * A program that forwards TCP connections across the border of a network namespace, which Unix sockets can cross.
 * Usage: relay FOLDER FROM=TO…, where FROM and TO are each a port on 127.0.0.1 or a socket file in FOLDER.
 * It prints `ready` when it listens.
 */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer } from "node:net";

const [folder = ".", ...routes] = process.argv.slice(2);
// Use relative paths, because the path of a socket is limited to about 100 bytes.
process.chdir(folder);

const parseAddress = (end: string) =>
  /^\d+$/.test(end) ? { host: "127.0.0.1", port: Number(end) } : { path: end };
const OPTIONS = { allowHalfOpen: true, noDelay: true };

for (const route of routes) {
  const [from = "", to = ""] = route.split("=");
  const address = parseAddress(from);
  if (address.path !== undefined) rmSync(address.path, { force: true });
  const server = createServer(OPTIONS, (client) => {
    const target = connect({ ...parseAddress(to), ...OPTIONS });
    for (const socket of [client, target])
      socket.on("error", () => (socket === client ? target : client).destroy());
    client.pipe(target).pipe(client);
  });
  await once(server.listen(address), "listening");
}
process.stdout.write("ready\n");
