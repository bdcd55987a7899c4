/** A gRPC client for one of the compared servers, which keeps its users' tokens. */

import { type MessageInitShape } from "@bufbuild/protobuf";
import { Client, type ClientDuplexStream, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import {
  AuthenticateRequestSchema,
  LeaseKeepAliveRequestSchema,
  type LeaseKeepAliveResponse,
  LeaseKeepAliveResponseSchema,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { RPCS, type RpcCall } from "./rpcs.ts";

/** A response takes at most 7 s, so a later one counts as missing. */
const RESPONSE_TIMEOUT_MS = 20_000;
/** Short backoffs, because members restart quickly. */
const RECONNECT_MS = { "grpc.initial_reconnect_backoff_ms": 50, "grpc.max_reconnect_backoff_ms": 200 };

export type RpcReply =
  | { readonly type: "answered"; readonly message: object }
  | { readonly type: "refused"; readonly code: number; readonly text: string };

type WatchRequest = MessageInitShape<typeof WatchRequestSchema>;

const toBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
/** A Buffer would be serialised by its own `toJSON`. */
const toPlainBytes = (bytes: Buffer): Uint8Array =>
  new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);

export class Server {
  readonly address: string;
  readonly #client: Client;
  readonly #tokens = new Map<string, string>();

  /** @param address `127.0.0.1:2379` */
  constructor(address: string) {
    this.address = address;
    this.#client = new Client(address, credentials.createInsecure(), {
      "grpc.max_receive_message_length": -1,
      "grpc.enable_channelz": 0,
      ...RECONNECT_MS,
    });
  }

  /** Waits until the connection is up again after a restart. */
  waitForConnection(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#client.waitForReady(Date.now() + RESPONSE_TIMEOUT_MS, (error) =>
        error ? reject(error) : resolve(),
      );
    });
  }

  async call({ rpc, message, user }: RpcCall): Promise<RpcReply> {
    const method = RPCS[rpc];
    return new Promise((resolve) => {
      const deadline = Date.now() + RESPONSE_TIMEOUT_MS;
      const done = (error: ServiceError | null, answer?: object): void => {
        if (error === null) resolve({ type: "answered", message: answer ?? {} });
        else resolve({ type: "refused", code: error.code, text: error.details });
      };
      this.#client.makeUnaryRequest(
        getMethodPath(method),
        toBuffer,
        (bytes) => decodeMessage(method.output, toPlainBytes(bytes)),
        message,
        this.#metadata(user),
        { deadline },
        done,
      );
    });
  }

  /** Gets a token for the user's later requests. After a failed login the old token stays. */
  async logIn(user: string, password: string): Promise<RpcReply> {
    const message = encodeMessage(AuthenticateRequestSchema, { name: user, password });
    const answer = await this.call({ rpc: "authenticate", message, text: "", user: undefined });
    if (answer.type === "refused") return answer;
    const { token, ...rest } = answer.message as { token: string };
    this.#tokens.set(user, token);
    return { type: "answered", message: rest };
  }

  /** Opens a watch stream. */
  watch(user: string | undefined): Watches {
    const path = "/etcdserverpb.Watch/Watch";
    const encode = (message: WatchRequest): Buffer => Buffer.from(encodeMessage(WatchRequestSchema, message));
    return new Watches(
      this.#client.makeBidiStreamRequest(
        path,
        encode,
        (bytes: Buffer) => decodeMessage(WatchResponseSchema, toPlainBytes(bytes)),
        this.#metadata(user),
      ),
    );
  }

  /** Renews a lease once. @returns its TTL in seconds, 0 if it has expired, or undefined if the outcome is unknown. */
  async keepAlive(id: bigint, user: string): Promise<number | undefined> {
    const path = "/etcdserverpb.Lease/LeaseKeepAlive";
    const encode = (request: { ID: bigint }): Buffer =>
      Buffer.from(encodeMessage(LeaseKeepAliveRequestSchema, request));
    const decode = (bytes: Buffer): LeaseKeepAliveResponse =>
      decodeMessage(LeaseKeepAliveResponseSchema, toPlainBytes(bytes));
    const deadline = Date.now() + RESPONSE_TIMEOUT_MS;
    const metadata = this.#metadata(user);
    const stream = this.#client.makeBidiStreamRequest(path, encode, decode, metadata, { deadline });
    return new Promise((resolve) => {
      stream.on("data", ({ TTL }: LeaseKeepAliveResponse) => {
        resolve(toNumber(TTL));
        stream.cancel();
      });
      stream.on("error", () => resolve(undefined));
      stream.on("end", () => resolve(undefined));
      stream.write({ ID: id });
    });
  }

  close(): void {
    this.#client.close();
  }

  #metadata(user: string | undefined): Metadata {
    const metadata = new Metadata();
    const token = user === undefined ? undefined : this.#tokens.get(user);
    if (token !== undefined) metadata.set("token", token);
    return metadata;
  }
}

/** Collects the responses of one watch stream. */
export class Watches {
  readonly responses: WatchResponse[] = [];
  /** Called with each response. */
  onResponse: (response: WatchResponse) => void = () => {};
  readonly ended: Promise<void>;
  readonly #stream: ClientDuplexStream<WatchRequest, WatchResponse>;

  constructor(stream: ClientDuplexStream<WatchRequest, WatchResponse>) {
    this.#stream = stream;
    stream.on("data", (response: WatchResponse) => {
      this.responses.push(response);
      this.onResponse(response);
    });
    // Either we cancelled the stream, or the failure shows up as missing events.
    stream.on("error", () => {});
    this.ended = new Promise((resolve) => {
      stream.on("close", resolve);
    });
  }

  send(request: WatchRequest): void {
    this.#stream.write(request);
  }

  close(): void {
    this.#stream.cancel();
  }
}
