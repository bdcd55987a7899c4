import { createSocket } from "node:dgram";
import { once } from "node:events";
import { describe, expect, onTestFinished, test } from "vitest";
import { DnsProbe } from "#test/rigs/attacks/dns-probe.ts";
import { HOST } from "#test/rigs/attacks/traffic.ts";

const RETRY_MS = 20;

/** Starts a server whose socket only holds a few datagrams, and a probe for it. */
async function start() {
  const server = createSocket({ type: "udp4", recvBufferSize: 4096 }).bind(0, HOST);
  await once(server, "listening");
  const { port } = server.address();
  const probe = new DnsProbe(port, RETRY_MS);
  onTestFinished(() => {
    probe.close();
    server.close();
  });
  return { server, port, probe };
}

describe.runIf(process.platform === "linux")("the DNS queries of an attack's ordinary client", () => {
  test("are repeated if the kernel has dropped them in a flood", async () => {
    const { server, port, probe } = await start();
    server.on("message", (query, from) => {
      if (from.port !== port) server.send(query, from.port, from.address);
    });
    // The probe's socket is bound by its first query. After that, its datagram follows the flood without a pause.
    await probe.ask("example.test", AbortSignal.timeout(5000));
    for (let sent = 0; sent < 100; sent++) server.send("flood", port, HOST);
    await expect(probe.ask("example.test", AbortSignal.timeout(5000))).resolves.toBeUndefined();
  });

  test("are lost if the service has received them and does not answer", async () => {
    const { server, probe } = await start();
    let received = 0;
    server.on("message", () => received++);
    const first = once(server, "message");
    await expect(probe.ask("example.test", AbortSignal.timeout(5 * RETRY_MS))).rejects.toThrow("aborted");
    await first;
    expect(received).toBe(1);
  });
});
