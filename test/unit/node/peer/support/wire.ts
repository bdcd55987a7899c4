/** A transport on a port of 127.0.0.1, whose sink records its calls. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { inspect } from "node:util";
import { onTestFinished } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import type { PeerSink, PeerTransportOptions } from "#node/peer/interfaces.ts";
import type { DatabaseFormat } from "#node/peer/snapshot-format.ts";
import { PeerStats } from "#node/peer/stats.ts";
import { PeerTransport } from "#node/peer/transport.ts";
import { type Message, MessageType, NO_BYTES, raftMessage } from "#raft/message.ts";

export const CLUSTER = 0xc1a5n;
const PATIENCE_MS = 20_000;
/** The commit index that marks a message as a connectivity check. */
const PROBE = 0xbeef;

/** A sink that records its calls and lets tests wait for them. */
export class Recorder implements PeerSink {
  /** The delivered messages, without the connectivity probes, which may arrive late. */
  readonly delivered: Message[] = [];
  readonly probes: Message[] = [];
  readonly unreachable: bigint[] = [];
  readonly snapshots: string[] = [];
  readonly removed: Set<bigint> = new Set();
  readonly databases: Map<number, Uint8Array> = new Map();
  /** The format of each transfer that began. */
  readonly formats: DatabaseFormat[] = [];
  removedSelfTimes = 0;
  /** The error that `saveDatabase` throws. */
  diskError: Error | undefined = undefined;
  members: PeerSink["members"] = [];
  readonly #watchers = new Set<() => void>();

  deliver(m: Message): void {
    (m.commit === PROBE ? this.probes : this.delivered).push(m);
    this.notifyWaiters();
  }

  isRemoved(id: bigint): boolean {
    return this.removed.has(id);
  }

  reportUnreachable(id: bigint): void {
    this.unreachable.push(id);
    this.notifyWaiters();
  }

  reportSnapshot(id: bigint, result: "finished" | "failed"): void {
    this.snapshots.push(`${id} ${result}`);
    this.notifyWaiters();
  }

  reportSelfRemoved(): void {
    this.removedSelfTimes += 1;
    this.notifyWaiters();
  }

  async saveDatabase(
    snapshotIndex: number,
    body: AsyncIterable<Uint8Array>,
    format: DatabaseFormat,
  ): Promise<void> {
    this.formats.push(format);
    const chunks: Uint8Array[] = [];
    for await (const chunk of body) {
      if (this.diskError !== undefined) throw this.diskError;
      chunks.push(Buffer.from(chunk));
    }
    this.databases.set(snapshotIndex, Buffer.concat(chunks));
  }

  notifyWaiters(): void {
    for (const watch of this.#watchers) watch();
  }

  /** Waits until a condition holds, checking it after each recorded call. */
  async waitUntil(what: string, isTrue: () => boolean): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () =>
          reject(
            new Error(`${PATIENCE_MS} ms passed without ${what}: ${inspect(this, { maxArrayLength: 5 })}`),
          ),
        PATIENCE_MS,
      );
      const check = (): void => {
        if (!isTrue()) return;
        clearTimeout(timer);
        this.#watchers.delete(check);
        resolve();
      };
      this.#watchers.add(check);
      check();
    });
  }
}

export interface Wire {
  readonly id: bigint;
  readonly url: string;
  readonly port: number;
  readonly sink: Recorder;
  readonly transport: PeerTransport;
  readonly stats: PeerStats;
  /** The stream responses to peers, including ended ones. */
  readonly streams: readonly ServerResponse[];
  /** Breaks all incoming connections. */
  cut(): void;
}

export async function openWire(id: bigint, options: Partial<PeerTransportOptions> = {}): Promise<Wire> {
  const streams: ServerResponse[] = [];
  const server = createServer((request, response) => {
    if (request.url?.startsWith("/raft/stream/")) streams.push(response);
    if (transport.handle(request, response)) return;
    response.writeHead(404).end();
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}`;
  const sink = new Recorder();
  const stats = new PeerStats(id, `m${id}`, Date.now());
  const transport = new PeerTransport({
    memberId: id,
    clusterId: CLUSTER,
    peerUrls: [url],
    sink,
    tls: undefined,
    dialTimeoutMs: 60_000,
    stats,
    logger: silentLogger,
    ...options,
  });
  onTestFinished(async () => {
    await transport.close();
    server.closeAllConnections();
    server.close();
  });
  const cut = (): void => server.closeAllConnections();
  return { id, url, port, sink, transport, stats, streams, cut };
}

/** Opens two transports that are each other's peer, and waits until both kinds of stream are up. */
export async function openPair(
  options: Partial<PeerTransportOptions> = {},
): Promise<readonly [one: Wire, two: Wire]> {
  const one = await openWire(1n, options);
  const two = await openWire(2n, options);
  one.transport.addPeer(2n, [two.url]);
  two.transport.addPeer(1n, [one.url]);
  await waitForStreams(one, two);
  await waitForStreams(two, one);
  return [one, two];
}

/** Waits until messages from `from` arrive over both streams. Before that, messages may overtake each other. */
export async function waitForStreams(from: Wire, to: Wire): Promise<void> {
  const before = to.sink.probes.length;
  const probe = (): void => {
    const open = from.streams.filter(({ statusCode, destroyed }) => statusCode === 200 && !destroyed);
    if (open.length < 2) return;
    from.transport.send([heartbeat(from, to, PROBE), { ...append(from, to, 0), commit: PROBE }]);
  };
  const again = setInterval(probe, 20);
  await to.sink.waitUntil("messages by both streams", () => {
    const types = to.sink.probes.slice(before).map(({ type }) => type);
    return types.includes(MessageType.heartbeat) && types.includes(MessageType.app);
  });
  clearInterval(again);
}

export function heartbeat(from: Pick<Wire, "id">, to: Pick<Wire, "id">, commit = 0): Message {
  return raftMessage(MessageType.heartbeat, from.id, to.id, 1, { commit });
}

/** An append of entries after `index`, each of `bytes` bytes. */
export function append(
  from: Pick<Wire, "id">,
  to: Pick<Wire, "id">,
  index: number,
  count = 1,
  bytes = 0,
): Message {
  const entries = Array.from({ length: count }, (_, at) => ({
    type: 0 as const,
    term: 1,
    index: index + 1 + at,
    data: bytes === 0 ? NO_BYTES : new Uint8Array(bytes).fill(at),
  }));
  return raftMessage(MessageType.app, from.id, to.id, 1, {
    logTerm: index === 0 ? 0 : 1,
    index,
    entries,
    commit: index,
  });
}
