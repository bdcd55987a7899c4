import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { afterEach, expect, test } from "vitest";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { freePort } from "#test/support/ports.ts";
import { type GatewayConfig, TcpGateway } from "#tools/proxy/gateway.ts";

const closers: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closers.splice(0).toReversed()) await close();
});

/** A member that says its name, and then what it hears, after the client has ended. */
async function member(name: string, port = 0): Promise<{ port: number; server: Server }> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let heard = "";
    socket.on("error", () => socket.destroy());
    socket.on("data", (chunk) => (heard += String(chunk)));
    socket.on("end", () => socket.end(`${name}:${heard}`));
  });
  server.listen(port, "127.0.0.1");
  await once(server, "listening");
  closers.push(() => server.close());
  return { port: (server.address() as AddressInfo).port, server };
}

async function gateway(
  ports: readonly number[],
  more: Partial<GatewayConfig> = {},
  logger = silentLogger,
): Promise<TcpGateway> {
  const targets = ports.map((port) => ({ host: "127.0.0.1", port, priority: 0, weight: 0 }));
  const started = await TcpGateway.start(
    { listen: { host: "127.0.0.1", port: 0 }, targets, retryDelayMs: 60_000, ...more },
    logger,
  );
  closers.push(() => started.close());
  return started;
}

function open({ address }: TcpGateway): Socket {
  const socket = connect({ port: Number(address.split(":").at(-1)), host: "127.0.0.1", allowHalfOpen: true });
  socket.on("error", () => socket.destroy());
  closers.push(() => socket.destroy());
  return socket;
}

async function ask(through: TcpGateway, text: string): Promise<string> {
  const socket = open(through);
  let heard = "";
  socket.on("data", (chunk) => (heard += String(chunk)));
  socket.end(text);
  await once(socket, "close");
  return heard;
}

test("connections go to the members in turn, and an answer may come after the question has ended", async () => {
  const [a, b] = [await member("a"), await member("b")];
  const through = await gateway([a.port, b.port]);
  expect([await ask(through, "1"), await ask(through, "2"), await ask(through, "3")]).toEqual([
    "a:1",
    "b:2",
    "a:3",
  ]);
});

test("a member that is down is passed over until it is back", async () => {
  const [down, up] = [await freePort(), (await member("b")).port];
  const lines: string[] = [];
  let activated: () => void = () => {};
  const back = new Promise<void>((resolve) => (activated = resolve));
  const logger = createLogger("info", (line) => {
    lines.push(line);
    if (line.includes('"activated"')) activated();
  });
  const through = await gateway([down, up], { retryDelayMs: 20 }, logger);
  expect([await ask(through, "1"), await ask(through, "2")]).toEqual(["b:1", "b:2"]);
  expect(lines.filter((line) => line.includes("deactivated endpoint"))).toHaveLength(1);
  await member("a", down);
  await back;
  expect([await ask(through, "3"), await ask(through, "4")].toSorted()).toEqual(["a:4", "b:3"]);
});

test("without any member a connection is closed", async () => {
  expect(await ask(await gateway([await freePort()]), "1")).toBe("");
});

test("closing ends what is open", async () => {
  const { port, server } = await member("a");
  const through = await gateway([port]);
  const reached = once(server, "connection");
  const socket = open(through);
  socket.resume();
  socket.once("end", () => socket.end());
  const ended = once(socket, "close");
  await reached;
  await through.close();
  closers.splice(1);
  await ended;
  expect(socket.destroyed).toBe(true);
});

test("it refuses to be its own endpoint", async () => {
  const port = await freePort();
  await expect(gateway([port], { listen: { host: "localhost", port } })).rejects.toThrow(
    "should not resolve to the gateway listen addr",
  );
  await expect(
    TcpGateway.start(
      {
        listen: { host: "127.0.0.1", port: 0 },
        targets: [{ host: "no.such.host.invalid", port: 1, priority: 0, weight: 0 }],
        retryDelayMs: 1000,
      },
      silentLogger,
    ),
  ).rejects.toThrow("failed to resolve endpoint host: no.such.host.invalid");
});
