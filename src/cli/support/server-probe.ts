/**
 * Queries servers that may be broken or may not be etcd at all, for `ctl` and `doctor`. It never retries, and uses no
 * HTTP proxy.
 */
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { OpenCall } from "#etcd-api/client/check-cluster-id.ts";
import { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { type HttpResponse, requestMember } from "#net/client/http-client.ts";
import { type ProbeResult, probeConnection } from "#net/client/probe-connection.ts";
import type { ClientTls } from "#net/pki/tls.ts";

/** A response above this size counts as a failure. */
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;

/** Every URL must have a port and no path. Failures of the server or the network are results, not exceptions. */
export class ServerProbe {
  readonly tls: ClientTls;
  /** The limit for each request. */
  readonly timeoutMs: number;

  constructor(tls: ClientTls, timeoutMs: number) {
    this.tls = tls;
    this.timeoutMs = timeoutMs;
  }

  /** Tests a connection. @param greets If false, nothing is sent and no response is expected. */
  connect(url: string, greets = true): Promise<ProbeResult> {
    return probeConnection(url, this.tls, this.timeoutMs, greets);
  }

  /** @param verify Runs on the connection before the call. */
  async call<I extends DescMessage, O extends DescMessage>(
    url: string,
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    verify?: (open: OpenCall) => Promise<void>,
  ): Promise<MessageShape<O> | RpcError> {
    const limits = { attemptsMax: 1, receiveBytesMax: RESPONSE_BYTES_MAX, ignoresHttpProxy: true };
    const client = new GrpcClient({
      endpoints: [url],
      tls: this.tls,
      isSecure: false,
      ...limits,
      ...(verify && { verify }),
    });
    try {
      return await client.call(method, request, { timeoutMs: this.timeoutMs });
    } catch (failure) {
      if (failure instanceof RpcError) return failure;
      throw failure;
    } finally {
      client.close();
    }
  }

  /** Sends a GET request, and returns undefined if there is no HTTP response. */
  async get(url: string, path: string, headers = {}): Promise<HttpResponse | undefined> {
    const request = { method: "GET", path, headers, responseBytesMax: RESPONSE_BYTES_MAX } as const;
    try {
      return await requestMember(url, request, { tls: this.tls.options, timeoutMs: this.timeoutMs });
    } catch (failure) {
      if (failure instanceof EnvironmentError) return undefined;
      throw failure;
    }
  }
}

export type ProbeFailure = Exclude<ProbeResult, { type: "connected" }>;

/**
 * Describes a failed connection, as a sentence without its period.
 * @param server An address, or a name with its URL.
 */
export function describeProbeFailure(failure: ProbeFailure, server: string): string {
  if (failure.type === "failed") return `the connection to ${server} failed: ${failure.reason}`;
  return {
    refused: `nothing is listening at ${server}: connection refused`,
    silent: `the connection to ${server} timed out`,
    unresponsive: `${server} accepts connections but does not respond`,
    unknownHost: `the host of ${server} does not resolve`,
    noTls: `${server} serves http, not https`,
    tls: `${server} serves https, not http`,
    wantsCertificate: `${server} requires a client certificate from a CA that it trusts`,
  }[failure.type];
}
