/** @grpc/grpc-js as the client of the echo service. */
import {
  type CallOptions,
  Client,
  type ClientOptions,
  credentials,
  Metadata,
  type ServiceError,
} from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import { ECHO } from "./echo.ts";

export interface EchoResponse {
  readonly message: Uint8Array;
  readonly metadata: Metadata;
  readonly trailers: Metadata;
}

const toBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
const same = (bytes: Buffer): Buffer => bytes;

export class EchoClient {
  readonly client: Client;

  constructor(address: string, options: ClientOptions = {}) {
    this.client = new Client(address, credentials.createInsecure(), {
      "grpc.max_receive_message_length": -1,
      ...options,
    });
    onTestFinished(() => this.client.close());
  }

  /** Makes a unary call. @throws ServiceError */
  call(
    method: string,
    message: Uint8Array,
    options: CallOptions = {},
    metadata: Metadata = new Metadata(),
  ): Promise<EchoResponse> {
    return new Promise((resolve, reject) => {
      let head = new Metadata();
      let response: Buffer | undefined;
      const path = method.startsWith("/") ? method : `${ECHO}/${method}`;
      const call = this.client.makeUnaryRequest(
        path,
        toBuffer,
        same,
        message,
        metadata,
        options,
        (error: ServiceError | null, value?: Buffer) => {
          if (error !== null) reject(error);
          response = value;
        },
      );
      call.on("metadata", (received: Metadata) => {
        head = received;
      });
      call.on("status", ({ metadata: trailers }: { metadata: Metadata }) => {
        // The callback runs either before this event or right after it.
        setImmediate(() => resolve({ message: response ?? Buffer.alloc(0), metadata: head, trailers }));
      });
    });
  }

  /** Calls the server-streaming method, and returns all its responses. @throws ServiceError */
  many(message: Uint8Array): Promise<Buffer[]> {
    const call = this.client.makeServerStreamRequest(`${ECHO}/Many`, toBuffer, same, message);
    return collect(call);
  }

  /** Calls the client-streaming method, and returns its single response. */
  count(messages: readonly Uint8Array[]): Promise<string> {
    return new Promise((resolve, reject) => {
      const call = this.client.makeClientStreamRequest(
        `${ECHO}/Count`,
        toBuffer,
        same,
        (error: ServiceError | null, value?: Buffer) => {
          if (error === null) resolve(String(value));
          else reject(error);
        },
      );
      for (const message of messages) call.write(message);
      call.end();
    });
  }

  /** Calls the bidirectional method, and returns the response to each message. */
  chat(messages: readonly Uint8Array[]): Promise<Buffer[]> {
    const call = this.client.makeBidiStreamRequest(`${ECHO}/Chat`, toBuffer, same);
    for (const message of messages) call.write(message);
    call.end();
    return collect(call);
  }
}

function collect(call: NodeJS.ReadableStream): Promise<Buffer[]> {
  return new Promise((resolve, reject) => {
    const all: Buffer[] = [];
    call.on("data", (message: Buffer) => all.push(message));
    call.on("end", () => resolve(all));
    call.on("error", reject);
  });
}
