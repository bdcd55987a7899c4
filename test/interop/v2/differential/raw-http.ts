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

export interface Answer extends Head {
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
    socket.on("data", (bytes) => {
      this.#held = Buffer.concat([this.#held, bytes]);
      this.#wake();
    });
    socket.on("end", end).on("close", end).on("error", end);
  }

  /** Waits for the next byte. @returns false if the connection has ended. */
  async begins(): Promise<boolean> {
    while (this.#held.length === 0 && !this.#ended) await this.#more();
    return this.#held.length > 0;
  }

  /** Reads a line without its terminator. @throws Error if the connection ends first. */
  async line(): Promise<string> {
    for (;;) {
      const end = this.#held.indexOf("\n");
      if (end >= 0)
        return this.#take(end + 1)
          .toString("latin1")
          .replace(/\r?\n$/, "");
      if (this.#ended)
        throw new Error(`the connection ended within a line: ${this.#held.toString("latin1")}`);
      await this.#more();
    }
  }

  async exactly(count: number): Promise<Buffer> {
    while (this.#held.length < count) {
      if (this.#ended) throw new Error(`the connection ended ${count - this.#held.length} bytes too early`);
      await this.#more();
    }
    return this.#take(count);
  }

  async all(): Promise<Buffer> {
    while (!this.#ended) await this.#more();
    return this.#take(this.#held.length);
  }

  #take(count: number): Buffer {
    const taken = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    return taken;
  }

  #more(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}

/** The connection ended before the first byte of a response. */
export class UnansweredError extends Error {
  override readonly name = "UnansweredError";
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
  async head(request: Buffer): Promise<Head> {
    this.isUsed = true;
    this.#socket.write(request);
    if (!(await this.#incoming.begins())) throw new UnansweredError("the connection ended without an answer");
    for (;;) {
      const head = await this.#head();
      // A 1xx response precedes the final one.
      if (head.status >= 200) return head;
    }
  }

  /**
   * Reads the body that follows `head`. @param isHead The request was a HEAD, so there is no body.
   * @param wanted Called after each chunk. It returns the number of bytes to keep, or undefined to read on.
   */
  async body(
    { status, headers }: Head,
    isHead: boolean,
    wanted: (body: Buffer) => number | undefined = () => undefined,
  ): Promise<Buffer> {
    if (isHead || status === 204 || status === 304) return Buffer.alloc(0);
    const chunks: Buffer[] = [];
    for await (const chunk of this.#chunks(headers)) {
      chunks.push(chunk);
      const enough = wanted(Buffer.concat(chunks));
      if (enough !== undefined) return Buffer.concat(chunks).subarray(0, enough);
    }
    return Buffer.concat(chunks);
  }

  async ask(request: Buffer, isHead: boolean): Promise<Answer> {
    const head = await this.head(request);
    return { ...head, body: await this.body(head, isHead) };
  }

  close(): void {
    this.#socket.destroy();
  }

  async #head(): Promise<Head> {
    const line = await this.#incoming.line();
    const [, status, reason] = /^HTTP\/1\.[01] (\d{3})(?: (.*))?$/.exec(line) ?? [];
    if (status === undefined) throw new Error(`not an answer: ${line}`);
    const headers: (readonly [string, string])[] = [];
    for (;;) {
      const header = await this.#incoming.line();
      if (header === "") return { status: Number(status), reason: reason ?? "", headers };
      const [, name = "", value = ""] = /^([^:]*):\s*(.*)$/.exec(header) ?? [];
      headers.push([name, value]);
    }
  }

  async *#chunks(headers: Head["headers"]): AsyncGenerator<Buffer> {
    const length = headerOf(headers, "content-length");
    if (headerOf(headers, "transfer-encoding") !== "chunked") {
      yield length === undefined ? await this.#incoming.all() : await this.#incoming.exactly(Number(length));
      return;
    }
    for (;;) {
      const size = Number.parseInt(await this.#incoming.line(), 16);
      if (!(size >= 0)) throw new Error("a chunk without a size");
      if (size > 0) yield await this.#incoming.exactly(size);
      await this.#incoming.line();
      if (size === 0) return;
    }
  }
}

/**
 * Returns a header's value.
 * @param name Must be in lower case.
 */
export function headerOf(headers: Head["headers"], name: string): string | undefined {
  return headers.find(([written]) => written.toLowerCase() === name)?.[1];
}
