/** A minimal HTTP/1.1 client. `node:http` needs more CPU for a request than the server under test does. */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { EnvironmentError } from "#lib/errors.ts";

export interface Http1Response {
  /** The value of `X-Etcd-Index`, or 0. */
  readonly index: number;
  readonly body: string;
}

/** Every read is decoded at once, so all connections can share one buffer. */
const READ_BUFFER = Buffer.allocUnsafe(64 * 1024);
const LAST_CHUNK = "0\r\n\r\n";

/** Sends one request at a time, with the headers of etcd's discovery client. */
export class Http1Connection {
  readonly #socket: Socket;
  readonly #headers: string;
  #received = "";
  #request = "";
  #pending: PromiseWithResolvers<Http1Response> | undefined;

  constructor({ protocol, hostname, port, host }: URL) {
    this.#headers = `HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: Go-http-client/1.1\r\n`;
    const callback = (bytes: number): boolean => {
      this.#receive(READ_BUFFER.toString("latin1", 0, bytes));
      return true;
    };
    const options = { host: hostname, port: Number(port), onread: { buffer: READ_BUFFER, callback } };
    this.#socket = protocol === "https:" ? connectTls(options) : connect(options);
    this.#socket.on("error", (error) => this.#fail(error.message));
    this.#socket.on("end", () => this.#fail("the server closed the connection"));
  }

  /** @throws EnvironmentError unless the status is 200 or 201. */
  get(path: string): Promise<Http1Response> {
    return this.#send(`GET ${path}`, "", "");
  }

  /** @throws EnvironmentError unless the status is 200 or 201. */
  put(path: string, form: string): Promise<Http1Response> {
    return this.#send(`PUT ${path}`, describeBody(form, "application/x-www-form-urlencoded"), form);
  }

  /** @throws EnvironmentError unless the status is 200 or 201. */
  post(path: string, json: string): Promise<Http1Response> {
    return this.#send(`POST ${path}`, describeBody(json, "application/json"), json);
  }

  close(): void {
    this.#socket.destroy();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #send(request: string, headers: string, body: string): Promise<Http1Response> {
    this.#request = request;
    this.#pending = Promise.withResolvers();
    this.#socket.write(`${request} ${this.#headers}${headers}Accept-Encoding: gzip\r\n\r\n${body}`, "latin1");
    return this.#pending.promise;
  }

  #receive(text: string): void {
    this.#received += text;
    const headEnd = this.#received.indexOf("\r\n\r\n");
    if (headEnd === -1) return;
    const head = this.#received.slice(0, headEnd);
    const body = decodeBody(head, this.#received.slice(headEnd + 4));
    if (body === undefined) return;
    this.#received = "";
    if (!/^HTTP\/1\.1 20[01] /.test(head)) return this.#fail(`${head}\n${body}`);
    this.#pending?.resolve({ index: Number(/\nx-etcd-index: (\d+)/i.exec(head)?.[1] ?? 0), body });
  }

  #fail(problem: string): void {
    this.#pending?.reject(new EnvironmentError("benchmark_failed", `${this.#request}: ${problem}`));
  }
}

function describeBody(body: string, type: string): string {
  return `Content-Length: ${body.length}\r\nContent-Type: ${type}\r\n`;
}

/** Decodes a response's body. Returns undefined while the body is incomplete. */
function decodeBody(head: string, rest: string): string | undefined {
  const length = /\ncontent-length: (\d+)/i.exec(head)?.[1];
  if (length !== undefined) return rest.length < Number(length) ? undefined : rest;
  if (!rest.endsWith(LAST_CHUNK)) return undefined;
  let body = "";
  for (let at = 0; at < rest.length - LAST_CHUNK.length;) {
    const start = rest.indexOf("\r\n", at) + 2;
    const end = start + Number.parseInt(rest.slice(at, start), 16);
    body += rest.slice(start, end);
    at = end + 2;
  }
  return body;
}
