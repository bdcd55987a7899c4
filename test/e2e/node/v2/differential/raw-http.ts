/**
 * An HTTP/1.1 client that sends raw bytes and exposes header spelling, framing, and whether the connection stays open.
 */
import { connect, type Socket } from "node:net";

export interface Head {
  readonly status: number;
  readonly reason: string;
  /** The headers in their original order and spelling. */
  readonly headers: readonly (readonly [name: string, value: string])[];
}

export interface RawResponse extends Head {
  readonly body: Buffer;
}

/** An asynchronous reader of a socket's bytes. */
class Incoming {
  #held: Buffer = Buffer.alloc(0);
  #ended = false;
  #wake: () => void = () => {};

  constructor(socket: Socket) {
    const end = (): void => {
      this.#ended = true;
      this.#wake();
    };
    socket.on("data", (bytes: Buffer) => {
      this.#held = Buffer.concat([this.#held, bytes]);
      this.#wake();
    });
    socket.on("end", end).on("close", end).on("error", end);
  }

  /** Waits for the next byte. @returns false if the connection has ended. */
  async waitForData(): Promise<boolean> {
    while (this.#held.length === 0 && !this.#ended) await this.#waitForMore();
    return this.#held.length > 0;
  }

  /** Reads a line without its terminator. @throws Error if the connection ends first. */
  async readLine(): Promise<string> {
    for (;;) {
      const end = this.#held.indexOf("\n");
      if (end >= 0)
        return this.#take(end + 1)
          .toString("latin1")
          .replace(/\r?\n$/, "");
      if (this.#ended)
        throw new Error(`the connection ended within a line: ${this.#held.toString("latin1")}`);
      await this.#waitForMore();
    }
  }

  async readExactly(count: number): Promise<Buffer> {
    while (this.#held.length < count) {
      if (this.#ended) throw new Error(`the connection ended ${count - this.#held.length} bytes too early`);
      await this.#waitForMore();
    }
    return this.#take(count);
  }

  async readAll(): Promise<Buffer> {
    while (!this.#ended) await this.#waitForMore();
    return this.#take(this.#held.length);
  }

  #take(count: number): Buffer {
    const taken = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    return taken;
  }

  #waitForMore(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}

/** The connection ended before the first byte of a response. */
export class NoResponseError extends Error {
  override readonly name = "NoResponseError";
}

/** A connection without pipelining. */
export class Connection {
  readonly #socket: Socket;
  readonly #incoming: Incoming;
  /** Whether the connection has carried a request. */
  isUsed = false;

  constructor(host: string, port: number) {
    this.#socket = connect(port, host);
    this.#socket.setNoDelay(true);
    this.#incoming = new Incoming(this.#socket);
  }

  /** Sends a request, and reads the status and headers of its response. @throws Error if the connection ends first. */
  async sendAndReadHead(request: Buffer): Promise<Head> {
    this.isUsed = true;
    this.#socket.write(request);
    if (!(await this.#incoming.waitForData()))
      throw new NoResponseError("the connection ended without an answer");
    for (;;) {
      const head = await this.#readHead();
      // A 1xx response precedes the final one.
      if (head.status >= 200) return head;
    }
  }

  /**
   * Reads the body that follows `head`. @param isHead The request was a HEAD, so there is no body.
   * @param wanted Called after each chunk. It returns the number of bytes to keep, or undefined to read on.
   */
  async readBody(
    { status, headers }: Head,
    isHead: boolean,
    wanted: (body: Buffer) => number | undefined = () => undefined,
  ): Promise<Buffer> {
    if (isHead || status === 204 || status === 304) return Buffer.alloc(0);
    const chunks: Buffer[] = [];
    for await (const chunk of this.#readChunks(headers)) {
      chunks.push(chunk);
      const enough = wanted(Buffer.concat(chunks));
      if (enough !== undefined) return Buffer.concat(chunks).subarray(0, enough);
    }
    return Buffer.concat(chunks);
  }

  async send(request: Buffer, isHead: boolean): Promise<RawResponse> {
    const head = await this.sendAndReadHead(request);
    return { ...head, body: await this.readBody(head, isHead) };
  }

  close(): void {
    this.#socket.destroy();
  }

  async #readHead(): Promise<Head> {
    const line = await this.#incoming.readLine();
    const [, status, reason] = /^HTTP\/1\.[01] (\d{3})(?: (.*))?$/.exec(line) ?? [];
    if (status === undefined) throw new Error(`not an answer: ${line}`);
    const headers: (readonly [string, string])[] = [];
    for (;;) {
      const header = await this.#incoming.readLine();
      if (header === "") return { status: Number(status), reason: reason ?? "", headers };
      const [, name = "", value = ""] = /^([^:]*):\s*(.*)$/.exec(header) ?? [];
      headers.push([name, value]);
    }
  }

  async *#readChunks(headers: Head["headers"]): AsyncGenerator<Buffer> {
    const length = findHeader(headers, "content-length");
    if (findHeader(headers, "transfer-encoding") !== "chunked") {
      yield length === undefined
        ? await this.#incoming.readAll()
        : await this.#incoming.readExactly(Number(length));
      return;
    }
    for (;;) {
      const size = Number.parseInt(await this.#incoming.readLine(), 16);
      if (!(size >= 0)) throw new Error("a chunk without a size");
      if (size > 0) yield await this.#incoming.readExactly(size);
      await this.#incoming.readLine();
      if (size === 0) return;
    }
  }
}

/**
 * Returns a header's value.
 * @param name Must be in lower case.
 */
export function findHeader(headers: Head["headers"], name: string): string | undefined {
  return headers.find(([written]) => written.toLowerCase() === name)?.[1];
}
