/**
 * Chooses the member that receives a client's calls.
 *
 * The member is probed with a linearizable read, because such a read fails in every case that matters: the member is
 * dead, paused, cut off from the client, or cut off from the quorum. HTTP/2 pings would miss the last case, and etcd
 * only allows one every 5 s. If the member is merely slow, the client only switches when another member responds first.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { getErrorMessage } from "#lib/errors.ts";
import type { HandshakeAllowance } from "#net/client/handshake-allowance.ts";
import { KV, type ResponseHeader } from "../proto/gen/rpc_pb.ts";
import {
  createUnavailableError,
  type EtcdError,
  NoMemberError,
  OtherClusterError,
  toEtcdError,
} from "./etcd-error.ts";
import { type ConnectionOptions, MemberConnection } from "./member-connection.ts";

export interface FailoverOptions extends ConnectionOptions {
  /** URLs, or a function that looks them up. It is called again whenever the member in use fails. */
  readonly endpoints: readonly string[] | (() => Promise<readonly string[]>);
  /** A key that the user may read. It need not exist. */
  readonly probeKey: string;
}

const PROBE_INTERVAL_MS = 300;
/** After this time without a response from the member in use, the others are probed as well. */
const HEAD_START_MS = 400;
/** A member that does not answer a probe in this time loses its connection, calls and watches. */
const PROBE_TIMEOUT_MS = 3000;
const LOOKUP_INTERVAL_MS = 2000;

export class Failover {
  readonly #options: FailoverOptions;
  readonly #closing = new AbortController();
  /** The connections whose first probe is in progress, by endpoint. */
  readonly #candidates = new Map<string, MemberConnection>();
  readonly #failures = new Map<string, EtcdError>();
  /** The handshake timeouts of the endpoints whose last probe failed, kept for the next attempt. */
  readonly #allowances = new Map<string, HandshakeAllowance>();
  #endpoints: readonly string[] = [];
  #lookupFailure = "the lookup of the endpoints has not finished";
  #nextLookupAt = 0;
  #current: MemberConnection | undefined;
  /** When the unanswered probe of `#current` was sent. */
  #silentSince: number | undefined;
  #clusterId: bigint | undefined;
  #term = 0n;

  constructor(options: FailoverOptions) {
    this.#options = options;
    void this.#run();
  }

  /** Undefined while no member has proved that it can serve calls. */
  get current(): MemberConnection | undefined {
    return this.#current;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** The reason why there is no current member. */
  get failure(): EtcdError {
    if (this.isClosed) return createUnavailableError("the etcd client is closed");
    if (this.#endpoints.length === 0) return createUnavailableError(this.#lookupFailure);
    const silence = createUnavailableError("no response");
    return new NoMemberError(
      new Map(this.#endpoints.map((url) => [url, this.#failures.get(url) ?? silence])),
    );
  }

  close(): void {
    this.#closing.abort();
    this.#use(undefined);
    this.#dropCandidates();
  }

  /**
   * Checks that the member can serve calls, and renews an expired auth token along the way.
   * @throws EtcdError if the member cannot serve calls.
   */
  async probe(member: MemberConnection, timeoutMs = PROBE_TIMEOUT_MS): Promise<void> {
    const request = { key: utf8Encode(this.#options.probeKey), countOnly: true };
    try {
      const { header } = await member.call(KV.method.range, request, performance.now() + timeoutMs);
      if (header !== undefined) this.#observe(header);
    } catch (error) {
      // A rejection, such as of a wrong password, is no reason to fail over: every member would do the same, and the
      // real calls will report it.
      if (toEtcdError(error, true).outcome !== "rejected") throw error;
    }
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      if (this.#current !== undefined && this.#silentSince === undefined) void this.#check(this.#current);
      if (this.#needsOther) this.#search();
      await sleep(PROBE_INTERVAL_MS, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }

  get #needsOther(): boolean {
    const now = performance.now();
    return (
      !this.isClosed && (this.#current === undefined || now - (this.#silentSince ?? now) > HEAD_START_MS)
    );
  }

  async #check(member: MemberConnection): Promise<void> {
    this.#silentSince = performance.now();
    try {
      await this.probe(member);
      if (member === this.#current) this.#use(member);
    } catch (error) {
      if (member !== this.#current) return;
      this.#failures.set(member.endpoint, toEtcdError(error, true));
      this.#use(undefined);
      this.#search();
    }
  }

  /** Probes all other endpoints, without waiting for DNS if some are known. */
  #search(): void {
    const { endpoints } = this.#options;
    if (typeof endpoints !== "function") this.#endpoints = endpoints;
    else if (performance.now() >= this.#nextLookupAt) void this.#lookUp(endpoints);
    for (const endpoint of this.#endpoints)
      if (endpoint !== this.#current?.endpoint && !this.#candidates.has(endpoint))
        void this.#tryEndpoint(endpoint);
  }

  /** Refreshes the endpoints. If the lookup fails, the known endpoints are kept. */
  async #lookUp(lookup: () => Promise<readonly string[]>): Promise<void> {
    this.#nextLookupAt = Number.POSITIVE_INFINITY;
    try {
      this.#endpoints = await lookup();
    } catch (error) {
      this.#lookupFailure = getErrorMessage(error);
    }
    this.#nextLookupAt = performance.now() + LOOKUP_INTERVAL_MS;
    if (this.#needsOther) this.#search();
  }

  async #tryEndpoint(endpoint: string): Promise<void> {
    const member = new MemberConnection(endpoint, this.#options, this.#allowances.get(endpoint));
    this.#candidates.set(endpoint, member);
    const failure = await this.probe(member, member.allowance.extend(PROBE_TIMEOUT_MS)).then(
      () => undefined,
      (error: unknown) => toEtcdError(error, true),
    );
    if (this.#candidates.get(endpoint) !== member) return;
    this.#candidates.delete(endpoint);
    if (failure === undefined) return this.#use(member);
    this.#failures.set(endpoint, failure);
    this.#allowances.set(endpoint, member.allowance);
    member.close();
  }

  #use(member: MemberConnection | undefined): void {
    if (member !== this.#current) this.#current?.close();
    this.#current = member;
    this.#silentSince = undefined;
    if (member !== undefined) this.#dropCandidates();
  }

  #dropCandidates(): void {
    for (const candidate of this.#candidates.values()) candidate.close();
    this.#candidates.clear();
    this.#failures.clear();
    this.#allowances.clear();
  }

  #observe({ clusterId, raftTerm }: ResponseHeader): void {
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) throw new OtherClusterError(clusterId, this.#clusterId);
    // A new term means an election. A write that was forwarded to the old leader may be lost, and etcd would take 7 s
    // to report that, so fail the pending calls now.
    if (raftTerm !== this.#term) this.#current?.abandonCalls();
    this.#term = raftTerm;
  }
}
