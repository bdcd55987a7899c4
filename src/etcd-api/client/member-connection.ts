/** The connection and the authentication token for one member of an etcd cluster. */

import { setMaxListeners } from "node:events";
import type { DescMessage, DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { IoTimeout } from "#lib/io-timeout.ts";
import { HandshakeAllowance } from "#net/client/handshake-allowance.ts";
import { Auth, KV, Maintenance, type ResponseHeader, Watch } from "../proto/gen/rpc_pb.ts";
import { formatId } from "../proto/member-id.ts";
import { Code, RpcError } from "../proto/rpc-error.ts";
import { isRepeatable, type RpcMethod } from "../proto/rpc-method.ts";
import { createUnavailableError, EtcdError, toEtcdError } from "./etcd-error.ts";
import { GrpcClient, type GrpcClientOptions } from "./grpc-client.ts";
import { CANCELED, DEADLINE_EXCEEDED, type GrpcClientStream } from "./grpc-client-stream.ts";
import { retryCall } from "./retry-call.ts";

export interface ConnectionOptions extends Pick<GrpcClientOptions, "tls" | "user" | "ignoresHttpProxy"> {
  /** A larger response fails its call. */
  readonly responseBytesMax?: number | undefined;
}

export type MemberIdentity = Pick<ResponseHeader, "clusterId" | "memberId">;

/** The cheapest linearizable read. etcd checks the permission afterwards, so even a denial shows that it serves. */
export const ANY_KEY = { key: Uint8Array.of(0), countOnly: true };

const LOGIN_TIMEOUT_MS = 3000;
/** A rejected password is not sent again for this long, because each attempt costs the member a bcrypt hash. */
const LOGIN_BACKOFF_MS = 2000;
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024;
/** Makes a member without a leader reject calls and end streams, instead of letting them wait. */
const REQUIRE_LEADER = { hasleader: "true" };
/** etcd sends the responses of these methods without a header. For an alarm, only etcd 3.4 does. */
const HEADERLESS: ReadonlySet<DescMethod> = new Set([
  Maintenance.method.moveLeader,
  Maintenance.method.defragment,
  Maintenance.method.alarm,
]);

/** A response came from a different member than the one that the connection was made for. */
export class WrongMemberError extends EtcdError {
  constructor(message: string) {
    super("unavailable", { code: Code.unavailable, message });
  }
}

export class MemberConnection {
  readonly endpoint: string;
  readonly identity: MemberIdentity | undefined;
  readonly allowance: HandshakeAllowance;
  readonly #user: ConnectionOptions["user"];
  readonly #grpc: GrpcClient;
  #calls = createController();
  /** Concurrent calls share one login. */
  #token: Promise<string | undefined> | undefined;

  /**
   * If `identity` is given, the connection is never reopened, and it is closed as soon as a response comes from a
   * different member.
   */
  constructor(
    endpoint: string,
    {
      tls,
      user,
      ignoresHttpProxy = false,
      responseBytesMax = RESPONSE_BYTES_MAX,
      identity,
    }: ConnectionOptions & { readonly identity?: MemberIdentity },
    allowance = new HandshakeAllowance(),
  ) {
    this.endpoint = endpoint;
    this.identity = identity;
    this.allowance = allowance;
    this.#user = user;
    this.#grpc = new GrpcClient({
      endpoints: [endpoint],
      isSecure: false,
      tls,
      allowance,
      ignoresHttpProxy,
      attemptsMax: 1,
      receiveBytesMax: responseBytesMax,
      connectsOnce: identity !== undefined,
    });
  }

  /**
   * Checks, without logging in, that the member has the expected identity and has a leader. It opens a watch, because
   * recent etcd releases deny the status and the member list to a client without a token, whereas even a rejected watch
   * has a response header.
   * @throws RpcError
   */
  async verify(): Promise<void> {
    const stream = await this.#grpc.stream(Watch.method.watch, {
      timeoutMs: LOGIN_TIMEOUT_MS,
      metadata: REQUIRE_LEADER,
    });
    stream.write({ requestUnion: { case: "createRequest", value: { key: Uint8Array.of(0) } } });
    for await (const response of stream) return void this.#checkIdentity(response);
    throw createUnavailableError("the member ended the watch");
  }

  /**
   * Checks, without logging in, that the member answers a linearizable read. A member that hangs can pass `verify`.
   * @throws RpcError
   */
  async checkServing(): Promise<void> {
    const options = { timeoutMs: LOGIN_TIMEOUT_MS, metadata: REQUIRE_LEADER };
    await this.#grpc.call(KV.method.range, ANY_KEY, options).catch((error: unknown) => {
      const failure = this.explain(error, true);
      if (!failure.is("userEmpty") && !failure.is("permissionDenied")) throw error;
    });
  }

  /**
   * Makes a unary call. It is only retried once, after a new login, if the auth token has expired.
   * @param deadline A `performance.now()` value.
   * @throws EtcdError
   */
  call<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    deadline: number,
  ): Promise<MessageShape<O>> {
    let login: Promise<string | undefined> | undefined;
    const attempt = async (): Promise<MessageShape<O>> => {
      this.#token ??= this.#logIn();
      login = this.#token;
      const metadata = { ...REQUIRE_LEADER, token: await waitWithDeadline(login, deadline) };
      try {
        const timeoutMs = deadline - performance.now();
        const options = { timeoutMs, metadata, signal: this.#calls.signal };
        const response = await this.#grpc.call(method, request, options);
        return HEADERLESS.has(method) ? response : this.#checkIdentity(response);
      } catch (error) {
        throw this.explain(error, isRepeatable(method));
      }
    };
    // The next attempt logs in, unless a concurrent call has already replaced the token.
    const dropToken = (): void => {
      if (this.#token === login) this.#token = undefined;
    };
    return retryCall(attempt, { logIn: this.#user && dropToken });
  }

  /** Opens a stream with the auth token of the last call. @throws RpcError */
  async stream<I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    signal: AbortSignal,
    receiveBytesMax?: number,
  ): Promise<GrpcClientStream<I, O>> {
    const metadata = { ...REQUIRE_LEADER, token: await this.#token };
    return this.#grpc.stream(method, { signal, metadata, receiveBytesMax });
  }

  explain(error: unknown, canRepeat: boolean): EtcdError {
    const message = `no response from ${this.endpoint} before a failover or leader change`;
    return toEtcdError(error === CANCELED ? new RpcError(Code.unavailable, message) : error, canRepeat);
  }

  /** Fails the unary calls in progress. */
  abandonCalls(): void {
    this.#calls.abort();
    this.#calls = createController();
  }

  close(): void {
    this.#grpc.close();
  }

  #checkIdentity<R>(response: R): R {
    const { identity } = this;
    const { header = { clusterId: 0n, memberId: 0n } } = response as { header?: MemberIdentity };
    if (
      identity === undefined ||
      (header.clusterId === identity.clusterId && header.memberId === identity.memberId)
    )
      return response;
    this.close();
    const describe = ({ memberId, clusterId }: typeof identity): string =>
      `member ${formatId(memberId)} of cluster ${formatId(clusterId)}`;
    throw new WrongMemberError(
      `it answers as ${describe(header)}, not as ${describe(identity)}; each member must advertise its own client URL`,
    );
  }

  async #logIn(): Promise<string | undefined> {
    if (this.#user === undefined) return undefined;
    try {
      const timeoutMs = this.allowance.extend(LOGIN_TIMEOUT_MS);
      const options = { timeoutMs, metadata: REQUIRE_LEADER, signal: this.#calls.signal };
      return this.#checkIdentity(await this.#grpc.call(Auth.method.authenticate, this.#user, options)).token;
    } catch (error) {
      const failure = this.explain(error, true);
      if (failure.is("authNotEnabled")) return undefined;
      const backoffMs = failure.outcome === "rejected" ? LOGIN_BACKOFF_MS : 0;
      setTimeout(() => {
        this.#token = undefined;
      }, backoffMs).unref();
      throw failure;
    }
  }
}

function createController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** Waits for `work` until the deadline. The work itself is not cancelled, because other calls share it. */
function waitWithDeadline<T>(work: Promise<T>, deadline: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(new EtcdError("unavailable", DEADLINE_EXCEEDED));
    const timer = new IoTimeout(deadline - performance.now(), giveUp);
    void work.then(resolve, reject).finally(() => timer.clear());
  });
}
