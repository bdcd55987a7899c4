/**
 * A program that plays three front ends by relaying connections to the service on 127.0.0.1:8087. The first request with
 * a given `fault=KIND` in its URL suffers that fault, after the service has processed it. SIGUSR2 stops one front end.
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { FRONT_ENDS } from "./balancers.ts";

const seen = new Set<string>();

function relay(client: Socket): void {
  const service = connect(8087, "127.0.0.1");
  let fault: string | undefined;
  client.pipe(service);
  client.on("data", (bytes: Buffer) => {
    const [line, kind] = /^\w+ \S+fault=(\w+)\S*/.exec(bytes.toString("latin1")) ?? [];
    if (line === undefined) return;
    process.stdout.write(`${client.localAddress} ${line}\n`);
    fault = seen.has(line) ? undefined : kind;
    seen.add(line);
  });
  service.on("data", (bytes: Buffer) => {
    if (fault === undefined) client.write(bytes);
    else if (fault === "crash") client.destroy();
    else if (fault !== "silence")
      client.end(`HTTP/1.1 ${fault} Fault\r\nContent-Length: 0\r\nConnection: close\r\n\r\n`);
  });
  service.on("end", () => fault === undefined && client.end());
  service.on("error", () => client.destroy());
  client.on("error", () => service.destroy());
}

const servers = FRONT_ENDS.map((address) => createServer(relay).listen(8087, address));
await Promise.all(servers.map((server) => once(server, "listening")));
process.on("SIGUSR2", () => {
  servers[0]?.close();
  process.stdout.write("stopped\n");
});
process.stdout.write("listening\n");
