/** The building blocks of attacks. Everything goes to 127.0.0.1, and ends with `stopTraffic`. */
import { setMaxListeners } from "node:events";
import { type OutgoingHttpHeaders, type RequestOptions, request } from "node:http";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { data, headers, httpHeaders, message } from "#test/wire/grpc/support/frames.ts";

export const HOST = "127.0.0.1";
export const FORM: OutgoingHttpHeaders = { "Content-Type": "application/x-www-form-urlencoded" };
/** A `newcomer-service` trusts this address as a proxy, because loopback has only one IPv6 address. */
export const PROXY_ADDRESS = "127.255.255.1";
const RECONNECT_MS = 20;

let stoppers: (() => unknown)[] = [];
/**
 * Each attack comes from a different network, so that it does not inherit the rate limit and the time budget that the
 * previous attack used up.
 */
let network = 0;

/**
 * Returns the attacker's address. It is in a different /24 from the ordinary client's, because DNS rate limits apply to
 * networks.
 */
export const getAttackerAddress = (): string => `127.${network}.1.2`;

export function onStop(stop: () => unknown): void {
  stoppers.push(stop);
}

/** Ends all traffic that has started so far. */
export function stopTraffic(): void {
  for (const stop of stoppers) stop();
  stoppers = [];
  network = (network + 1) % 255;
}

function createStopSignal(): AbortSignal {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  onStop(() => controller.abort());
  return controller.signal;
}

export function runEvery(intervalMs: number, work: () => void): void {
  const timer = setInterval(work, intervalMs);
  onStop(() => clearInterval(timer));
}

export function send(
  options: RequestOptions,
  body: string | Buffer = "",
): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    const localAddress = `127.${network}.0.1`;
    const sent = request({ host: HOST, localAddress, maxHeaderSize: 1_000_000, ...options }, (response) => {
      text(response).then((read) => resolve({ status: response.statusCode ?? 0, body: read }), reject);
    });
    sent.on("error", reject).end(body);
  });
}

/**
 * Sends a request and returns the response's body.
 * @throws Error unless the status is 2xx.
 */
export async function sendOk(options: RequestOptions, body?: string): Promise<string> {
  const response = await send(options, body);
  if (response.status >= 300) throw new Error(`${options.path}: ${response.status} ${response.body}`);
  return response.body;
}

/** Sends the same request back to back, whatever the response is. */
export async function repeat(options: RequestOptions, body?: Buffer): Promise<void> {
  const signal = createStopSignal();
  while (!signal.aborted)
    await send({ localAddress: getAttackerAddress(), signal, ...options }, body).catch(() =>
      sleep(RECONNECT_MS),
    );
}

/** A separate loopback address for each connection. */
export const getConnectionAddress = (index: number): string => `127.1.${index >> 7}.${1 + (index % 128)}`;

/** A plain port, or a port with TLS and the protocol to negotiate. */
export type Port = number | { readonly tlsPort: number; readonly protocol: "h2" | "http/1.1" };

/** Keeps `count` connections open, and replaces each one that the server closes. */
export function holdConnections(
  to: Port,
  count: number,
  use: (socket: Socket, index: number) => void,
  getLocalAddress = (_index: number): string => getAttackerAddress(),
): void {
  const signal = createStopSignal();
  const port = typeof to === "number" ? to : to.tlsPort;
  const open = (index: number): void => {
    if (signal.aborted) return;
    const socket = connect({ host: HOST, port, localAddress: getLocalAddress(index), signal }, () =>
      typeof to === "number"
        ? use(socket, index)
        : upgradeToTls(socket, to.protocol, (secure) => use(secure, index)),
    );
    socket.on("error", () => undefined).on("close", () => setTimeout(open, RECONNECT_MS, index));
  };
  for (let index = 0; index < count; index++) open(index);
}

/** Calls `use` after a TLS handshake on the socket. */
function upgradeToTls(socket: Socket, protocol: string, use: (secure: Socket) => void): void {
  const secure = connectTls({ socket, ALPNProtocols: [protocol], rejectUnauthorized: false }, () =>
    use(secure),
  );
  secure.on("error", () => socket.destroy());
}

/** Writes a batch every `intervalMs` while the socket takes it. */
export function writeRepeatedly(socket: Socket, intervalMs: number, batch: () => Uint8Array): void {
  const timer = setInterval(() => {
    if (!socket.writableNeedDrain) socket.write(batch());
  }, intervalMs);
  socket.resume().on("close", () => clearInterval(timer));
}

/** The frames of `count` gRPC calls with the same message, on streams `firstId`, `firstId + 2` and so on. */
export function encodeGrpcCalls(count: number, method: string, payload: Uint8Array, firstId = 1): Buffer {
  const list = httpHeaders("POST", `/etcdserverpb.${method}`, "content-type", "application/grpc");
  const isUnary = method !== "Watch/Watch";
  const ids = Array.from({ length: count }, (_, at) => at * 2 + firstId);
  return Buffer.concat(ids.flatMap((id) => [headers(id, list), data(id, message(payload), isUnary)]));
}
