/** Sends a flood and counts the responses. The attacker shares the victim's cores, so it skips over response bodies. */

import { createSocket } from "node:dgram";
import { connect, type Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls } from "node:tls";
import { GrpcConnection } from "#bench/load/grpc-connection.ts";
import { RCODE } from "#discovery/dns/protocol.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { count, type Tally } from "#test/support/lab/rig/measure.ts";
import type { Victim } from "../attack.ts";
import { getAttackerAddress, HOST, onStop, runEvery } from "../traffic.ts";
import type { Flood } from "./flood.ts";
import { createResponseReader } from "./response-reader.ts";

export interface Intensity {
  readonly connections: number;
  /** The connections come from this many networks. The default is one. */
  readonly networks?: number;
  /** The most unanswered requests on one connection. */
  readonly depth: number;
  /** The most requests in total. */
  readonly requests: number;
}

const FULL: Intensity = { connections: 32, depth: 16, requests: Number.POSITIVE_INFINITY };
const BYTES_PER_SECOND = 1_000_000;
const TICK_MS = 5;
/** The size of a gRPC call's frames without its message. */
const CALL_BYTES = 30;
const OPEN_ENDED_MS = 300;
/** The statuses that ask a client to retry later. */
const SHED: Readonly<Record<Flood["protocol"], readonly number[]>> = {
  http: [429, 503],
  grpc: [Code.resourceExhausted],
  tcp: [RCODE.SERVFAIL],
  udp: [],
};
const SHARED_INPUT = Buffer.allocUnsafe(1024 * 1024);

interface Listener {
  /** Called once for each request, as soon as its status is known. */
  readonly onStatus: (status: number | string) => void;
  readonly onEnd: () => void;
}

interface Channel {
  readonly socket: Socket;
  readonly send: (requests: readonly Uint8Array[]) => void;
  unanswered: number;
  /** The time of the first response. */
  answeredAt: number;
}

/**
 * Sends the flood until `stopTraffic` is called. Returns a tally that keeps being updated. It counts responses from the
 * route's handler as "accepted", those that ask the client to retry later as "shed", and all others by their status.
 */
export function sendFlood(flood: Flood, victim: Victim, intensity = FULL): Tally {
  const tally: Tally = new Map([
    ["accepted", 0],
    ["shed", 0],
  ]);
  const onStatus = (status: number | string): void => count(tally, classifyStatus(flood, status) ?? status);
  const first = flood.request(victim, 0);
  const varies = Buffer.compare(first, flood.request(victim, 1)) !== 0;
  const bytes = first.length + (flood.protocol === "grpc" ? CALL_BYTES : 0);
  let sent = 0;
  let credit = 0;
  let last = performance.now();
  const take = (most: number): Uint8Array[] => {
    const length = Math.max(0, Math.min(most, Math.ceil(credit / bytes), intensity.requests - sent));
    credit -= length * bytes;
    sent += length;
    return Array.from({ length }, (_, at) => (varies ? flood.request(victim, sent - length + at) : first));
  };
  const send = (flood.protocol === "udp" ? createUdpSender : createTcpSender)(
    flood,
    victim,
    onStatus,
    intensity,
  );
  runEvery(TICK_MS, () => {
    const now = performance.now();
    credit = Math.min(credit + ((now - last) * BYTES_PER_SECOND) / 1000, BYTES_PER_SECOND / 20);
    last = now;
    send(take);
  });
  return tally;
}

function classifyStatus(
  { protocol, rejection, busy }: Flood,
  status: number | string,
): "accepted" | "shed" | undefined {
  // REFUSED_STREAM is the response to a call beyond --client-limit.
  if (typeof status === "string") return status === "stream reset (7)" ? "shed" : undefined;
  if (status === rejection || (protocol === "http" ? status < 400 : status === RCODE.NOERROR))
    return "accepted";
  return status === busy || SHED[protocol].includes(status) ? "shed" : undefined;
}

/** Sends as many requests as `take` allows. */
type Sender = (take: (most: number) => Uint8Array[]) => void;

function createUdpSender(
  _: Flood,
  { dnsPort }: Victim,
  onStatus: Listener["onStatus"],
  { networks = 1 }: Intensity,
): Sender {
  const sockets = Array.from({ length: networks }, (_socket, at) =>
    createSocket("udp4", (reply) => onStatus(reply.readUInt8(3) & 0xf)).bind(0, getAttackerAddress(at)),
  );
  onStop(() => {
    for (const socket of sockets) socket.close();
  });
  let sent = 0;
  return (take) => {
    for (const query of take(Number.POSITIVE_INFINITY))
      sockets[sent++ % networks]?.send(query, dnsPort, HOST);
  };
}

function createTcpSender(
  flood: Flood,
  victim: Victim,
  onStatus: Listener["onStatus"],
  intensity: Intensity,
): Sender {
  // HTTP and DNS responses cannot overtake an open-ended one.
  const depth = flood.isOpenEnded === true && flood.protocol !== "grpc" ? 1 : intensity.depth;
  let opened = 0;
  const open = (): Channel => {
    const from = getAttackerAddress(opened++ % (intensity.networks ?? 1));
    const channel: Channel = {
      ...connectTo(flood, victim, from, {
        onStatus(status) {
          channel.answeredAt ||= performance.now();
          if (!channel.socket.destroyed) onStatus(status);
        },
        onEnd: () => channel.unanswered--,
      }),
      unanswered: 0,
      answeredAt: 0,
    };
    const lose = (): void =>
      channel.unanswered > 0 && channel.answeredAt === 0 ? onStatus("connection lost") : undefined;
    channel.socket.on("error", lose).on("end", lose);
    return channel;
  };
  const channels = Array.from({ length: intensity.connections }, open);
  onStop(() => {
    for (const { socket } of channels) socket.destroy();
  });
  let next = 0;
  return (take) => {
    for (const _ of channels) {
      const at = next % channels.length;
      const channel = channels[at] ?? open();
      const { socket, answeredAt, unanswered } = channel;
      const isOld = answeredAt > 0 && performance.now() - answeredAt > OPEN_ENDED_MS;
      if (socket.destroyed || (flood.isOpenEnded === true && isOld)) {
        socket.destroy();
        channels[at] = open();
      } else if (unanswered <= depth / 2) {
        const requests = take(depth - Math.max(0, unanswered));
        if (requests.length === 0) return;
        channel.unanswered += requests.length;
        channel.send(requests);
      }
      next++;
    }
  };
}

function connectTo(
  flood: Flood,
  victim: Victim,
  localAddress: string,
  listener: Listener,
): Pick<Channel, "socket" | "send"> {
  const port = victim[flood.port ?? (flood.protocol === "tcp" ? "dnsPort" : "port")];
  const address = { host: HOST, port, localAddress, noDelay: true };
  const ALPNProtocols = [flood.protocol === "grpc" ? "h2" : "http/1.1"];
  const dial = (options: TcpNetConnectOpts): Socket =>
    flood.port === "tlsPort"
      ? connectTls({ ...options, ALPNProtocols, rejectUnauthorized: false }).setNoDelay()
      : connect(options);
  if (flood.protocol === "grpc") {
    const socket = dial(address);
    const connection = new GrpcConnection(socket, "localhost");
    const call = (request: Uint8Array): void => {
      let isAnswered = false;
      const reportStatus = (status: number | string): void => {
        if (!isAnswered) listener.onStatus(status);
        isAnswered = true;
      };
      const onEnd = (status: string | undefined, text: string): void => {
        reportStatus(status === undefined ? text : Number(status));
        listener.onEnd();
      };
      const stream = connection.open(flood.route, { onData: () => reportStatus(Code.ok), onEnd });
      connection.send(stream, request, true);
    };
    return { socket, send: (requests) => requests.forEach(call) };
  }
  const read = createResponseReader(
    flood.protocol === "http" ? "http" : "dns",
    listener.onStatus,
    listener.onEnd,
  );
  const callback = (length: number): boolean => {
    read(SHARED_INPUT.subarray(0, length));
    return true;
  };
  const socket = dial({ ...address, onread: { buffer: SHARED_INPUT, callback } });
  return { socket, send: (requests) => socket.write(Buffer.concat(requests)) };
}
