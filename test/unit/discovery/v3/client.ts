/**
 * A gRPC client for the service's v3 API on a real port. It makes the calls of a node, and any others that a test
 * needs.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import type { DiscoveryV3Config } from "#discovery-api/client/v3/config.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  type PutRequest,
  PutRequestSchema,
  type PutResponse,
  PutResponseSchema,
  RangeRequestSchema,
  type RangeResponse,
  RangeResponseSchema,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";

export const utf8 = (text: string): Uint8Array => Buffer.from(text);

export function buildDiscoveryConfig(endpoint: string, token: string): DiscoveryV3Config {
  return {
    token,
    endpoints: [endpoint],
    dialTimeoutMs: 2000,
    requestTimeoutMs: 5000,
    keepaliveTimeMs: 2000,
    keepaliveTimeoutMs: 6000,
    useTls: false,
    insecureSkipTlsVerify: false,
    certFile: "",
    keyFile: "",
    caFile: "",
    serverName: "",
    user: "",
    password: "",
  };
}

type WatchInit = MessageInitShape<typeof WatchRequestSchema>;

export interface WatchStream {
  /** Waits for the next response. */
  next(): Promise<WatchResponse>;
  send(request: NonNullable<WatchInit["requestUnion"]>): void;
  /** Resolves with the status code and message when the stream ends. */
  readonly ended: Promise<string>;
}

export class V3TestClient {
  readonly #client: Client;

  /** @param url `http://127.0.0.1:8087`. */
  constructor(url: string) {
    this.#client = new Client(new URL(url).host, credentials.createInsecure());
    onTestFinished(() => this.#client.close());
  }

  range(fields: MessageInitShape<typeof RangeRequestSchema>): Promise<RangeResponse> {
    return this.call("KV/Range", encodeMessage(RangeRequestSchema, fields), (bytes) =>
      decodeMessage(RangeResponseSchema, bytes),
    );
  }

  put(key: string, value: string, fields: Partial<Omit<PutRequest, "$typeName">> = {}): Promise<PutResponse> {
    const request = { key: utf8(key), value: utf8(value), ...fields };
    return this.call("KV/Put", encodeMessage(PutRequestSchema, request), (bytes) =>
      decodeMessage(PutResponseSchema, bytes),
    );
  }

  /** Waits for a call that should fail, and returns its status as `CODE text`. */
  async catchStatus(work: Promise<unknown>): Promise<string> {
    return work.then(
      () => "it was not refused",
      (error: unknown) => formatStatus(error as ServiceError),
    );
  }

  call<T>(method: string, message: Uint8Array, decode: (bytes: Buffer) => T): Promise<T> {
    const path = method.startsWith("/") ? method : `/etcdserverpb.${method}`;
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        (bytes: Uint8Array) => Buffer.from(bytes),
        decode,
        message,
        new Metadata(),
        (error, response) => {
          if (error !== null) reject(error);
          else resolve(response as T);
        },
      );
    });
  }

  watch(): WatchStream {
    const stream = this.#client.makeBidiStreamRequest<WatchInit, WatchResponse>(
      "/etcdserverpb.Watch/Watch",
      (request) => Buffer.from(encodeMessage(WatchRequestSchema, request)),
      (bytes) => decodeMessage(WatchResponseSchema, bytes),
    );
    const came: WatchResponse[] = [];
    const waiting: ((response: WatchResponse) => void)[] = [];
    stream.on("data", (response: WatchResponse) => {
      const next = waiting.shift();
      if (next === undefined) came.push(response);
      else next(response);
    });
    const ended = new Promise<string>((resolve) => {
      stream.on("error", (error: ServiceError) => resolve(formatStatus(error)));
      stream.on("end", () => resolve("0"));
    });
    onTestFinished(() => stream.cancel());
    return {
      next: async () => came.shift() ?? new Promise((resolve) => waiting.push(resolve)),
      send: (requestUnion) => stream.write({ requestUnion }),
      ended,
    };
  }
}

function formatStatus({ code, details }: ServiceError): string {
  return `${code} ${details}`;
}
