/**
 * Receives and answers many datagrams with two system calls, recvmmsg(2) and sendmmsg(2). `node:dgram` needs two calls
 * and several objects for each datagram.
 *
 * The calls go through `node:ffi`. The kernel gets pointers only into one buffer of fixed size that this class owns.
 */
import type { Socket } from "node:dgram";
import { UDP_BYTES_MAX } from "./protocol.ts";
import type { DnsReply } from "./reply.ts";

/** The most datagrams in one batch. */
const SLOTS = 32;
const MSG_DONTWAIT = 0x40;
const AF_INET = 2;

/** Offsets in `struct mmsghdr` and `struct iovec` on 64-bit Linux. */
const HEADER = { name: 0, nameLength: 8, vector: 16, vectorLength: 24, length: 56, bytes: 64 } as const;
const VECTOR = { base: 0, length: 8, bytes: 16 } as const;
/** Offsets in `struct sockaddr_in` and `struct sockaddr_in6`. */
const NAME = { port: 2, ipv4: 4, ipv6: 8, bytes: 32 } as const;

/** Offsets in the memory of one slot. Its pages become resident only when a datagram reaches them. */
const SLOT = { queryVector: 0, replyVector: 16, name: 32, reply: 64, query: 64 + UDP_BYTES_MAX } as const;
/** No UDP datagram is longer, so none is truncated. */
const QUERY_BYTES = 65_536;
const SLOT_BYTES = SLOT.query + QUERY_BYTES;

/** The memory starts with the headers for receiving and those for sending. */
const SEND_HEADERS = SLOTS * HEADER.bytes;
const FIRST_SLOT = 2 * SEND_HEADERS;

const ZERO_GROUPS = /(?:^|:)0(?::0)+(?::|$)/;

interface SystemCalls {
  readonly recvmmsg: (fd: number, headers: bigint, count: number, flags: number, timeout: bigint) => number;
  readonly sendmmsg: (fd: number, headers: bigint, count: number, flags: number) => number;
  readonly sendto: (
    fd: number,
    data: Buffer,
    bytes: bigint,
    flags: number,
    to: Buffer,
    toBytes: number,
  ) => bigint;
}

interface Ffi {
  dlopen(path: null, signatures: object): { readonly functions: SystemCalls };
  getRawPointer(memory: Buffer): bigint;
}

const SIGNATURES = {
  recvmmsg: { return: "int32", arguments: ["int32", "pointer", "uint32", "int32", "pointer"] },
  sendmmsg: { return: "int32", arguments: ["int32", "pointer", "uint32", "int32"] },
  sendto: { return: "int64", arguments: ["int32", "buffer", "uint64", "int32", "buffer", "uint32"] },
};

export interface BatchHandler {
  /** Owns `query`. A reply has at most UDP_BYTES_MAX bytes. */
  answer(query: Buffer, from: string): DnsReply | Promise<DnsReply>;
  /** Gets each reply that is not ready yet. `send` must not be called after the socket is closed. */
  later(reply: Promise<DnsReply>, send: (reply: Buffer) => void): void;
}

export class DatagramBatch {
  readonly #calls: SystemCalls;
  readonly #fd: number;
  readonly #memory = Buffer.alloc(FIRST_SLOT + SLOTS * SLOT_BYTES);
  readonly #view = new DataView(this.#memory.buffer);
  readonly #address: bigint;

  /** @param socket A bound socket. @returns Undefined if this system or this version of Node has no batches. */
  static open(socket: Socket): DatagramBatch | undefined {
    const fd = descriptorOf(socket);
    if (fd === undefined || process.platform !== "linux" || !["x64", "arm64"].includes(process.arch))
      return undefined;
    try {
      const ffi = loadFfi();
      return ffi && new DatagramBatch(ffi, fd);
    } catch {
      // Node's permission model may forbid foreign calls, and the experimental module may change.
      return undefined;
    }
  }

  private constructor(ffi: Ffi, fd: number) {
    this.#calls = ffi.dlopen(null, SIGNATURES).functions;
    this.#fd = fd;
    this.#address = ffi.getRawPointer(this.#memory);
    const point = (at: number, to: number): void =>
      this.#view.setBigUint64(at, this.#address + BigInt(to), true);
    for (let index = 0; index < SLOTS; index++) {
      const slot = FIRST_SLOT + index * SLOT_BYTES;
      point(slot + SLOT.queryVector + VECTOR.base, slot + SLOT.query);
      point(slot + SLOT.replyVector + VECTOR.base, slot + SLOT.reply);
      this.#view.setUint32(slot + SLOT.queryVector + VECTOR.length, QUERY_BYTES, true);
      for (const [headers, vector] of [
        [0, SLOT.queryVector],
        [SEND_HEADERS, SLOT.replyVector],
      ] as const) {
        const header = headers + index * HEADER.bytes;
        point(header + HEADER.name, slot + SLOT.name);
        point(header + HEADER.vector, slot + vector);
        // The kernel replaces this with the length of the sender's address, which is the same for a whole socket.
        this.#view.setUint32(header + HEADER.nameLength, NAME.bytes, true);
        this.#view.setUint32(header + HEADER.vectorLength, 1, true);
      }
    }
  }

  /** Answers one batch of the datagrams that have already arrived. Never blocks. */
  serve(handler: BatchHandler): void {
    const count = this.#calls.recvmmsg(this.#fd, this.#address, SLOTS, MSG_DONTWAIT, 0n);
    let unsent = 0;
    for (let index = 0; index < count; index++) {
      if (this.#answer(index, handler)) continue;
      this.#send(unsent, index);
      unsent = index + 1;
    }
    this.#send(unsent, count);
  }

  /** @returns Whether the slot now holds a reply. */
  #answer(index: number, handler: BatchHandler): boolean {
    const memory = this.#memory;
    const slot = FIRST_SLOT + index * SLOT_BYTES;
    const name = slot + SLOT.name;
    // Only a forged datagram has port 0.
    if (this.#view.getUint16(name + NAME.port) === 0) return false;
    const query = this.#copy(
      slot + SLOT.query,
      this.#view.getUint32(index * HEADER.bytes + HEADER.length, true),
    );
    const reply = handler.answer(query, this.#senderAt(name));
    if (reply instanceof Promise) {
      const to = this.#copy(name, NAME.bytes);
      handler.later(reply, (late) => {
        this.#calls.sendto(this.#fd, late, BigInt(late.length), MSG_DONTWAIT, to, to.length);
      });
      return false;
    }
    if (reply === undefined || reply.length > UDP_BYTES_MAX) return false;
    memory.set(reply, slot + SLOT.reply);
    this.#view.setUint32(slot + SLOT.replyVector + VECTOR.length, reply.length, true);
    return true;
  }

  /** Sends the replies of adjacent slots. To the client, a failed send is a lost datagram, which it retries. */
  #send(from: number, to: number): void {
    for (let index = from; index < to; ) {
      const headers = this.#address + BigInt(SEND_HEADERS + index * HEADER.bytes);
      index += Math.max(1, this.#calls.sendmmsg(this.#fd, headers, to - index, MSG_DONTWAIT));
    }
  }

  #copy(at: number, length: number): Buffer {
    const copy = Buffer.allocUnsafe(length);
    this.#memory.copy(copy, 0, at, at + length);
    return copy;
  }

  /** Returns the IP address, without the zone of a link-local one. */
  #senderAt(name: number): string {
    const memory = this.#memory;
    if (this.#view.getUint16(name, true) === AF_INET) {
      const at = name + NAME.ipv4;
      return `${memory[at]}.${memory[at + 1]}.${memory[at + 2]}.${memory[at + 3]}`;
    }
    let text = this.#view.getUint16(name + NAME.ipv6).toString(16);
    for (let at = 2; at < 16; at += 2) text += `:${this.#view.getUint16(name + NAME.ipv6 + at).toString(16)}`;
    return text.replace(ZERO_GROUPS, "::");
  }
}

/**
 * Node internal: the handle in a socket's state, because no public API reveals the descriptor.
 * `test/discovery/dns/server-udp.test.ts` fails if it changes.
 */
function descriptorOf(socket: Socket): number | undefined {
  const key = Object.getOwnPropertySymbols(socket).find(({ description }) => description === "state symbol");
  const state = key && (Reflect.get(socket, key) as { readonly handle?: { readonly fd?: number } });
  return state?.handle?.fd;
}

/** Loads the module without its warning, which would break the JSON log and which the operator cannot act on. */
function loadFfi(): Ffi | undefined {
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = (): void => {};
  try {
    return process.getBuiltinModule("node:ffi") as Ffi | undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
