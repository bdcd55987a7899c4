/** A listener on a port of its own, for one test. */

import { onTestFinished } from "vitest";
import type { LogFields } from "#lib/log/log-entry.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Listener, type ListenerLimits, type ListenerOptions } from "#net/server/listener.ts";

export const LIMITS: ListenerLimits = {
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

export interface Opened extends Listener {
  readonly port: number;
  readonly rejected: LogFields[];
}

export async function openListener(options: Partial<ListenerOptions> = {}): Promise<Opened> {
  const rejected: LogFields[] = [];
  const listener = await Listener.open({
    address: { host: "127.0.0.1", port: 0 },
    namedBy: "--test",
    plain: options.tls === undefined,
    tls: undefined,
    limits: LIMITS,
    onRequest: (incoming, outgoing) => outgoing.end(`served ${incoming.method} ${incoming.url}`),
    onHttp2: undefined,
    onRejected: (fields) => rejected.push(fields),
    logger: silentLogger,
    ...options,
  });
  onTestFinished(() => listener.close(0));
  return Object.assign(listener, { rejected, port: Number(listener.urls[0]?.split(":").at(-1)) });
}
