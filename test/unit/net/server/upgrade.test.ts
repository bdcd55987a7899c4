import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { Listener } from "#net/server/listener.ts";
import { takeUpgrade } from "#net/server/upgrade.ts";

const LIMITS = {
  headerBytesMax: 4096,
  headerCountMax: 100,
  connectionsMax: 100,
  headersMs: 10_000,
  requestMs: 10_000,
  checkMs: 20,
  keepAliveMs: 10_000,
  stalledMs: 0,
  readMs: 0,
  writeMs: 0,
};

/**
 * Sends the text to a listener whose handler takes over connections at `/taken`. Returns everything that comes back.
 */
async function exchange(text: string): Promise<string> {
  const listener = await Listener.open({
    address: { host: "127.0.0.1", port: 0 },
    namedBy: "--test",
    plain: true,
    tls: undefined,
    limits: LIMITS,
    webSockets: true,
    onRequest(incoming, outgoing) {
      const upgrade = incoming.url === "/taken" ? takeUpgrade(incoming, outgoing) : undefined;
      // After a takeover, this response must no longer reach the connection.
      if (incoming.url !== "/never") outgoing.end(`served ${incoming.url}`);
      upgrade?.socket.end(`taken with ${upgrade.head.toString()}`);
    },
    onHttp2: undefined,
    onRejected: () => undefined,
    logger: silentLogger,
  });
  onTestFinished(() => listener.close(0));
  const socket = connect(Number(listener.urls[0]?.split(":").at(-1)), "127.0.0.1");
  socket.write(text);
  let received = "";
  for await (const chunk of socket) received += String(chunk);
  return received;
}

const upgradeRequest = (path: string, protocol: string, more = ""): string =>
  `GET ${path} HTTP/1.1\r\nHost: q\r\nConnection: Upgrade${more}\r\nUpgrade: ${protocol}\r\n\r\n`;

test("a handler may take over a WebSocket upgrade or answer it normally", async () => {
  expect(await exchange(`${upgradeRequest("/taken", "WebSocket")}more`)).toBe("taken with more");
  expect(await exchange(upgradeRequest("/other", "websocket"))).toMatch(
    /^HTTP\/1\.1 200 OK[^]*served \/other$/,
  );
});

test("an upgrade to a protocol other than WebSocket is served as a normal request", async () => {
  expect(await exchange(upgradeRequest("/taken", "h2c", ", close"))).toMatch(
    /^HTTP\/1\.1 200 OK[^]*served \/taken$/,
  );
});

test("a WebSocket upgrade closes a connection that has responses pending", async () => {
  expect(
    await exchange(`GET /never HTTP/1.1\r\nHost: q\r\n\r\n${upgradeRequest("/taken", "websocket")}`),
  ).toBe("");
});
