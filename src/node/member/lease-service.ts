/**
 * Renews leases and reports their TTL. Only the leader tracks expiry, so followers forward both requests. Source: etcd
 * `server/etcdserver/v3_server.go` (LeaseRenew, LeaseTimeToLive), `server/lease/leasehttp/http.go`.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Member } from "#etcd-api/peers/member.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { StepMeter, type Steps, sortInSteps } from "#lib/limits/steps.ts";
import type { LeaseOperations, LeaseTimes } from "../api/v3/v3-node.ts";
import type { LeaseKeeper, LeaseRejection, LeaseRenewal, LeaseState } from "../peer/interfaces.ts";
import type { ForwardingFailure } from "../peer/lease-http.ts";
import type { Engine } from "./engine.ts";

/** How long to wait for committed entries to be applied. */
const CATCH_UP_MS = 1_000;
const RETRY_MS = 50;

type Undecided = { readonly type: "notPrimary" } | { readonly type: "behind" };

export interface LeaseServiceOptions {
  readonly engine: Engine;
  /** These two forward a request to one of the leader's peer URLs. Neither rejects. */
  readonly forwardRenew: (
    peerUrl: string,
    id: bigint,
    signal: AbortSignal,
  ) => Promise<LeaseRenewal | ForwardingFailure>;
  readonly forwardTimeToLive: (
    peerUrl: string,
    id: bigint,
    withKeys: boolean,
    signal: AbortSignal,
  ) => Promise<LeaseState | ForwardingFailure>;
}

const NOT_PRIMARY = { type: "notPrimary" } as const;
const NO_LEASE: LeaseTimes = { ttl: -1, grantedTtl: 0, keys: [] };

export class LeaseService implements LeaseOperations, LeaseKeeper {
  readonly #options: LeaseServiceOptions;
  #check: { readonly read: Promise<void>; readonly rejection: Promise<Undecided | undefined> } | undefined;

  constructor(options: LeaseServiceOptions) {
    this.#options = options;
  }

  /**
   * Renews a lease. The usual case avoids the retry loop and its promises, because a leader may renew very many leases.
   */
  leaseKeepAlive(id: bigint): Promise<number> {
    const { engine } = this.#options;
    const deadline = performance.now() + engine.requestTimeoutMs;
    if (!engine.isLeader) return this.#renewOnLeader(id, deadline);
    return this.#checkLeadership().then((rejection) => {
      if (rejection?.type === "behind") throw RPC_ERRORS.timeoutWaitApplied;
      const { lessor } = engine.replica.v3;
      const renewal = rejection ?? lessor.renew(id, performance.now());
      return renewal.type === "renewed" ? renewal.ttl : this.#renewOnLeader(id, deadline);
    });
  }

  async leaseTimeToLive(id: bigint, withKeys: boolean): Promise<LeaseTimes> {
    const state = await this.#runOnLeader(
      performance.now() + this.#options.engine.requestTimeoutMs,
      () => this.timeToLive(id, withKeys),
      (url, signal) => this.#options.forwardTimeToLive(url, id, withKeys, signal),
    );
    if (state === undefined) return NO_LEASE;
    const { ttl, grantedTtl, keys } = state;
    return { ttl, grantedTtl, keys };
  }

  /** Renews a lease on this member, without forwarding. Never rejects. */
  async renew(id: bigint): Promise<LeaseRenewal> {
    const { engine } = this.#options;
    const rejection = engine.isLeader ? await this.#checkLeadership() : NOT_PRIMARY;
    if (rejection !== undefined) return rejection;
    const deadline = performance.now() + engine.requestTimeoutMs;
    for (;;) {
      const renewal = engine.replica.v3.lessor.renew(id, performance.now());
      switch (renewal.type) {
        case "renewed":
        case "notFound":
        case "notPrimary":
          return renewal;
        case "expired":
          // Wait for the revocation to be applied.
          if (performance.now() > deadline) return { type: "behind" };
          await sleep(RETRY_MS);
          break;
        case "checkpointed":
          if (!(await this.#clearCheckpoint(id))) return { type: "behind" };
          break;
        default:
          renewal satisfies never;
      }
    }
  }

  /** Reads a lease on this member, without forwarding. Never rejects. */
  async timeToLive(id: bigint, withKeys: boolean): Promise<LeaseState> {
    const rejection = await this.#catchUp();
    if (rejection !== undefined) return rejection;
    const { lessor } = this.#options.engine.replica.v3;
    if (!lessor.isPrimary) return NOT_PRIMARY;
    const times = lessor.timeToLive(id, performance.now());
    if (times === undefined) return { type: "notFound" };
    const keys = withKeys ? await ownLane.runInSlices(sortAndEncodeKeys(lessor.listKeys(id) ?? [])) : [];
    return { type: "found", ...times, keys };
  }

  async #renewOnLeader(id: bigint, deadline: number): Promise<number> {
    const renewal = await this.#runOnLeader(
      deadline,
      () => this.renew(id),
      (url, signal) => this.#options.forwardRenew(url, id, signal),
    );
    return renewal === undefined ? 0 : renewal.ttl;
  }

  /** Runs a request on the leader, with retries. @returns Undefined if the lease does not exist. @throws RpcError */
  async #runOnLeader<T extends { readonly type: string }>(
    deadline: number,
    local: () => Promise<T>,
    forward: (peerUrl: string, signal: AbortSignal) => Promise<T | ForwardingFailure>,
  ): Promise<Exclude<T, { readonly type: LeaseRejection }> | undefined> {
    const { engine } = this.#options;
    while (performance.now() < deadline) {
      const leader = await this.#waitForLeader(deadline);
      if (leader.id === engine.memberId) {
        const result = await local();
        if (result.type === "behind") throw RPC_ERRORS.timeoutWaitApplied;
        // A new leader is not primary until it has applied the first entry of its term.
        if (result.type !== "notPrimary") return toFoundOrUndefined(result);
      } else {
        // Abort on a leader change: a frozen leader never responds, and the lease may expire soon on its successor.
        const { leaderChangeSignal } = engine;
        for (const url of leader.peerUrls) {
          const result = await forward(url, leaderChangeSignal);
          if (result.type !== "failed" && !isUndecided(result.type)) return toFoundOrUndefined(result as T);
        }
      }
      await sleep(RETRY_MS);
      if (!engine.isUp) throw RPC_ERRORS.stopped;
    }
    throw RPC_ERRORS.timeout;
  }

  /** @throws RpcError noLeader, stopped */
  async #waitForLeader(deadline: number): Promise<Member> {
    const { engine } = this.#options;
    for (;;) {
      const { replica } = engine;
      const leader = replica.cluster.member(replica.leader);
      if (leader !== undefined) return leader;
      if (!engine.isUp) throw RPC_ERRORS.stopped;
      if (performance.now() > deadline) throw RPC_ERRORS.noLeader;
      await engine.waitForLeaderChange(engine.electionTimeoutMs);
    }
  }

  /**
   * Confirms the leadership with a read index, because a deposed leader that has not noticed yet must not renew leases.
   * Renewals that share a read index share this check. Never rejects.
   */
  #checkLeadership(): Promise<Undecided | undefined> {
    const read = this.#options.engine.linearize();
    if (this.#check?.read !== read) {
      const rejection = read.then(
        () => this.#catchUp(),
        () => NOT_PRIMARY,
      );
      this.#check = { read, rejection };
    }
    return this.#check.rejection;
  }

  async #catchUp(): Promise<{ readonly type: "behind" } | undefined> {
    const { engine } = this.#options;
    try {
      await engine.waitApplied(engine.replica.committed, CATCH_UP_MS);
      return undefined;
    } catch {
      return { type: "behind" };
    }
  }

  /** Clears a lease's checkpoint. Otherwise a new leader would restore the remaining TTL from before the renewal. */
  async #clearCheckpoint(id: bigint): Promise<boolean> {
    try {
      await this.#options.engine.propose("leaseCheckpoint", { checkpoints: [{ ID: id, remainingTTL: 0n }] });
      return true;
    } catch {
      return false;
    }
  }
}

const isUndecided = (type: string): boolean => type === "notPrimary" || type === "behind";

function toFoundOrUndefined<T extends { readonly type: string }>(
  result: T,
): Exclude<T, { readonly type: LeaseRejection }> | undefined {
  return result.type === "notFound" ? undefined : (result as Exclude<T, { readonly type: LeaseRejection }>);
}

function* sortAndEncodeKeys(keys: string[]): Steps<Uint8Array[]> {
  const meter = new StepMeter();
  const all: Uint8Array[] = [];
  for (const key of yield* sortInSteps(keys, (a, b) => (a < b ? -1 : 1))) {
    all.push(encodeLatin1(key));
    if (meter.shouldYield(key.length)) yield;
  }
  return all;
}
