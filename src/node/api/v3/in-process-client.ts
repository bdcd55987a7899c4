/**
 * Calls the v3 API without a connection, on behalf of a user. It runs the same methods as the gRPC server, so
 * permissions, quota and metrics apply as usual.
 */

import {
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath, type RpcType } from "#etcd-api/proto/rpc-method.ts";
import type { MethodMetrics } from "#etcd-api/server/call-host.ts";
import { awaitWholeMessage, type Methods } from "#etcd-api/server/service.ts";
import { must } from "#lib/assert.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import { GatewayCall } from "./gateway/gateway-call.ts";

export interface InProcessClientOptions {
  readonly methods: Methods;
  readonly metrics: (path: string, type: RpcType) => MethodMetrics;
}

export interface CallCredentials {
  /** The token from `Authenticate`, if the user has signed in. */
  readonly token: string | undefined;
  /** The name in the client's certificate. With `--client-cert-auth` it identifies a user without a token. */
  readonly commonName: string | undefined;
  readonly remoteAddress: string;
  readonly lane: Lane;
}

export class InProcessClient {
  readonly #options: InProcessClientOptions;
  readonly #credentials: CallCredentials;

  constructor(options: InProcessClientOptions, credentials: CallCredentials) {
    this.#options = options;
    this.#credentials = credentials;
  }

  /** Calls a unary method. @throws RpcError */
  async call<I extends DescMessage, O extends DescMessage>(
    rpc: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> {
    const path = getMethodPath(rpc);
    const message = encodeMessage(rpc.input, request);
    const method = must(this.#options.methods.get(path), () => `no method ${path}`);
    if (method.type !== "unary") throw new Error(`${path} is not a unary method`);
    const { token, commonName, remoteAddress, lane } = this.#credentials;
    const metadata = (name: string): string | undefined => (name === "token" ? token : undefined);
    const metrics = this.#options.metrics(path, "unary");
    const call = new GatewayCall(
      { path, metadata, remoteAddress, lane, commonName, timeoutMs: 0, metrics },
      () => undefined,
    );
    await lane.nextTurn();
    metrics.received(message.length);
    try {
      const response = await awaitWholeMessage(method.handle(message, call), call);
      metrics.sent(response.length);
      call.finish(Code.ok);
      return decodeMessage(rpc.output, response);
    } catch (error) {
      call.finish(error instanceof RpcError ? error.code : Code.internal);
      throw error;
    }
  }
}
