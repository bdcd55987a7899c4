/**
 * Finds out whether this machine's member serves, with a linearizable read over gRPC. Such a read needs a leader with a
 * quorum, and a member that has applied everything that was committed before. It needs no login, because etcd only
 * checks the permission afterwards. Source: etcd `server/etcdserver/v3_server.go`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import { UnprocessedError } from "#etcd-api/client/grpc-client-stream.ts";
import { ANY_KEY } from "#etcd-api/client/member-connection.ts";
import { Cluster, KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { MemberRequestOptions } from "#net/client/http-client.ts";
import { hasLeader, type MemberStatus } from "../rules/machine-status.ts";
import { openClientPort } from "./member-status.ts";
import type { OwnPort } from "./own-port.ts";
import type { AgentSettings } from "./settings/agent-settings.ts";

/** A member that needs longer than this for a read does not serve. */
const ANSWER_MS = 2000;
/** A late read stays open for this long, and no other is sent meanwhile, because etcd logs each read that times out. */
const TIMEOUT_MS = 30_000;
/** The pause after a read that has cost a line in the member's log, and that would do so again. */
const PAUSE_MS = 30_000;

/** One probe belongs to one run of the member. */
export class ReadProbe {
  /** Set once the member has rejected a read because authentication is enabled. */
  needsLogin = false;
  readonly #port: OwnPort;
  readonly #closed = new AbortController();
  #connection: (Pick<MemberRequestOptions, "tls"> & { readonly client: GrpcClient }) | undefined;
  #pending: { readonly sinceMs: number; readonly done: Promise<void> } | undefined;
  #serves: boolean | undefined = false;
  #pausedUntilMs = 0;
  /** Set once the member has denied a read to the user that the certificate names. */
  #isDenied = false;

  constructor(settings: AgentSettings) {
    this.#port = openClientPort(settings, settings.member.listenClientUrls);
  }

  /**
   * Returns whether the member serves, or undefined if the agent cannot connect to it. If the read takes longer than
   * `waitMs`, the result of the previous read stands until this one is late. Never rejects.
   * @param status What the member has just said about itself.
   */
  async check(status: MemberStatus, waitMs: number): Promise<boolean | undefined> {
    // A read would only wait for a leader, or reach another program that has the member's port.
    if (!hasLeader(status)) {
      this.#serves = false;
      return status.serves;
    }
    const isPaused = performance.now() < this.#pausedUntilMs && this.#serves !== false;
    if (isPaused) return this.#serves;
    this.#pending ??= {
      sinceMs: performance.now(),
      done: this.#read(status).finally(() => (this.#pending = undefined)),
    };
    const { sinceMs, done } = this.#pending;
    if (performance.now() - sinceMs < ANSWER_MS)
      await Promise.race([done, sleep(waitMs, null, { ref: false })]);
    const isLate = this.#pending !== undefined && performance.now() - sinceMs >= ANSWER_MS;
    return isLate ? false : this.#serves;
  }

  close(): void {
    this.#closed.abort();
    this.#connection?.client.close();
  }

  async #read({ version = "" }: MemberStatus): Promise<void> {
    // If the certificate names no user, etcd logs an error for each denied read of a key. The member list is just as
    // linearizable and is not logged, but only since etcd 3.5. So we read less often from an older member.
    const isOld = /^3\.[0-4]\./.test(version);
    const listsMembers = this.#isDenied && !isOld;
    const startMs = performance.now();
    const result = await this.#port
      .request((url, options) => this.#send(url, options, listsMembers), TIMEOUT_MS, this.#closed.signal)
      .catch(() => undefined);
    const answer = result?.type === "answer" ? result.value : undefined;
    // This also covers a member that accepts the connection, but never completes the handshake.
    const outcome = performance.now() - startMs < ANSWER_MS ? answer : "failed";
    this.#isDenied ||= outcome === "denied";
    this.#serves = outcome && outcome !== "failed";
    if (outcome === undefined || (outcome === "denied" && isOld))
      this.#pausedUntilMs = performance.now() + PAUSE_MS;
  }

  /** @throws EnvironmentError if there is no connection, so that the port tries its next route. */
  async #send(
    url: string,
    { tls, timeoutMs }: MemberRequestOptions,
    listsMembers: boolean,
  ): Promise<"answered" | "denied" | "failed"> {
    const client = this.#connect(url, tls);
    const options = { timeoutMs, metadata: { hasleader: "true" } };
    try {
      if (listsMembers) await client.call(Cluster.method.memberList, { linearizable: true }, options);
      else await client.call(KV.method.range, ANY_KEY, options);
      return "answered";
    } catch (error) {
      if (error instanceof UnprocessedError) throw new EnvironmentError("peer_unreachable", error.message);
      const message = error instanceof RpcError ? error.message : "";
      const isDenied = message === RPC_ERRORS.permissionDenied.message;
      if (!isDenied && message !== RPC_ERRORS.userEmpty.message) return "failed";
      this.needsLogin = true;
      return isDenied ? "denied" : "answered";
    }
  }

  /** Keeps the connection of the last route, because a TLS handshake costs more than the read. */
  #connect(url: string, tls: MemberRequestOptions["tls"]): GrpcClient {
    const last = this.#connection;
    if (last?.client.endpoints[0] === url && last.tls === tls) return last.client;
    last?.client.close();
    const client = new GrpcClient({
      endpoints: [url],
      isSecure: false,
      tls: tls && { options: tls },
      ignoresHttpProxy: true,
      // A change of leader fails the reads in progress, so allow a second attempt.
      attemptsMax: 2,
    });
    this.#connection = { tls, client };
    return client;
  }
}
