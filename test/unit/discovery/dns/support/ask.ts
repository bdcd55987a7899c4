/** DNS clients that work with raw sockets and bytes. They use an independent codec, dns-packet. */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import dnsPacket, { type DecodedPacket, type RecordType } from "dns-packet";

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

let nextId = 1;

/** Encodes a query with one question of class IN, and no OPT record. */
export function encodeQuery(name: string, type: RecordType, id = nextId++ & 0xffff): Buffer {
  return dnsPacket.encode({ type: "query", id, flags: 0, questions: [{ name, type }] });
}

export function withLength(message: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(message.length >> 8, message.length & 0xff), message]);
}

export const decode = (message: Buffer): DecodedPacket => dnsPacket.decode(message);

/** Reads the rcode from the header, because dns-packet's types omit it. */
export function readRcode(message: Buffer): number {
  return message.readUInt16BE(2) & 15;
}

export const isTruncated = (message: Buffer): boolean => (message.readUInt16BE(2) & 0x0200) !== 0;

/** Sends datagrams from one socket, and returns the answers in the order of their arrival. */
export class UdpClient {
  readonly #to: HostPort;
  readonly #socket: UdpSocket;
  readonly #answers: Buffer[] = [];
  readonly #wake = new Set<() => void>();

  constructor(to: HostPort) {
    this.#to = to;
    // macOS cannot send a datagram that is larger than the buffer, which has 9 kB by default.
    this.#socket = createSocket({ type: to.host.includes(":") ? "udp6" : "udp4", sendBufferSize: 2 ** 18 });
    this.#socket.on("message", (answer) => {
      this.#answers.push(answer);
      for (const wake of this.#wake) wake();
    });
  }

  async send(message: Uint8Array): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#socket.send(message, this.#to.port, this.#to.host, (error) => {
        if (error === null) resolve();
        else reject(error);
      });
    });
  }

  /** The number of answers that have arrived but have not been read yet. */
  get waiting(): number {
    return this.#answers.length;
  }

  async next(): Promise<Buffer> {
    for (;;) {
      const answer = this.#answers.shift();
      if (answer !== undefined) return answer;
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          this.#wake.delete(wake);
          resolve();
        };
        this.#wake.add(wake);
      });
    }
  }

  async ask(message: Uint8Array): Promise<Buffer> {
    await this.send(message);
    return this.next();
  }

  close(): void {
    this.#socket.close();
  }
}

/** A TCP connection that may misbehave. */
export class TcpClient {
  readonly socket: Socket;
  /** Resolves when the server has closed the connection, with a FIN or a reset. */
  readonly ended: Promise<"end" | "reset">;
  #bytes: Buffer = Buffer.alloc(0);
  #isOver = false;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (chunk: Buffer) => {
      this.#bytes = Buffer.concat([this.#bytes, chunk]);
      socket.emit("more");
    });
    this.ended = new Promise((resolve) => {
      const over = (how: "end" | "reset"): void => {
        this.#isOver = true;
        resolve(how);
        socket.emit("more");
      };
      socket.once("end", () => over("end"));
      socket.once("error", () => over("reset"));
    });
  }

  static async open(to: HostPort): Promise<TcpClient> {
    const socket = connect({ host: to.host, port: to.port, allowHalfOpen: true, noDelay: true });
    const client = new TcpClient(socket);
    await once(socket, "connect");
    return client;
  }

  /** Sends queries, each with its length prefix. */
  write(...messages: readonly Uint8Array[]): void {
    this.socket.write(Buffer.concat(messages.map(withLength)));
  }

  /** Returns the next message, or undefined if the server closes the connection first. */
  async next(): Promise<Buffer | undefined> {
    for (;;) {
      if (this.#bytes.length >= 2 && this.#bytes.length >= 2 + this.#bytes.readUInt16BE(0)) {
        const length = this.#bytes.readUInt16BE(0);
        const message = this.#bytes.subarray(2, 2 + length);
        this.#bytes = this.#bytes.subarray(2 + length);
        return message;
      }
      if (this.#isOver) return undefined;
      await once(this.socket, "more");
    }
  }

  async ask(message: Uint8Array): Promise<Buffer | undefined> {
    this.write(message);
    return this.next();
  }

  close(): void {
    this.socket.destroy();
  }
}
