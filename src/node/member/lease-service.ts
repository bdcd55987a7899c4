/**
 * How long leases live, which only the leader knows: answered here where this member leads, else asked of the one who
 * does. Source: etcd `server/etcdserver/v3_server.go` (LeaseRenew, LeaseTimeToLive), `server/lease/leasehttp/http.go`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { bytesOfLatin1 } from "../../lib/latin1.ts";
import { RPC_ERRORS } from "../../wire/proto/rpc-error.ts";
import type { LeaseTimes } from "../api/v3/node-port.ts";
import type { Member } from "../membership/member.ts";
import type { LeaseKeeper, LeaseRefusal, LeaseRenewal, LeaseState } from "../peer/ports.ts";
import type { Engine } from "./engine.ts";

/** For what is committed to be applied. */
const CATCH_UP_MS = 1_000;
/** Between two questions while nobody knows. */
const RETRY_MS = 50;

type Failed = { readonly type: "failed" };

export interface LeaseServiceOptions {
  readonly engine: Engine;
  readonly memberId: bigint;
  readonly requestTimeoutMs: number;
  readonly electionMs: number;
  /** Of the leader, at one of its peer URLs, until the signal. Neither rejects. */
  readonly askRenew: (peerUrl: string, id: bigint, signal: AbortSignal) => Promise<LeaseRenewal | Failed>;
  readonly askState: (
    peerUrl: string,
    id: bigint,
    withKeys: boolean,
    signal: AbortSignal,
  ) => Promise<LeaseState | Failed>;
}

const NO_LEASE: LeaseTimes = { ttl: -1, grantedTtl: 0, keys: [] };

export class LeaseService implements LeaseKeeper {
  private readonly options: LeaseServiceOptions;

  constructor(options: LeaseServiceOptions) {
    this.options = options;
  }

  /** For a client. @returns Seconds; 0: there is no such lease. @throws RpcError */
  async keepAlive(id: bigint): Promise<number> {
    const renewal = await this.answer(
      () => this.renew(id),
      (url, signal) => this.options.askRenew(url, id, signal),
    );
    return renewal === undefined ? 0 : renewal.ttl;
  }

  /** For a client. @throws RpcError */
  async times(id: bigint, withKeys: boolean): Promise<LeaseTimes> {
    const state = await this.answer(
      () => this.timeToLive(id, withKeys),
      (url, signal) => this.options.askState(url, id, withKeys, signal),
    );
    if (state === undefined) return NO_LEASE;
    const { ttl, grantedTtl, keys } = state;
    return { ttl, grantedTtl, keys };
  }

  /** By this member's own clock. Never rejects. */
  async renew(id: bigint): Promise<LeaseRenewal> {
    // One that leads no more without knowing it must not promise anything.
    const refusal = (await this.confirm()) ?? (await this.catchUp());
    if (refusal !== undefined) return refusal;
    const { engine, requestTimeoutMs } = this.options;
    const deadline = performance.now() + requestTimeoutMs;
    for (;;) {
      const renewal = engine.replica.v3.lessor.renew(id, performance.now());
      switch (renewal.type) {
        case "renewed":
        case "notFound":
        case "notPrimary":
          return renewal;
        case "expired":
          // Its end is on its way through the log.
          if (performance.now() > deadline) return { type: "behind" };
          await sleep(RETRY_MS);
          break;
        case "checkpointed":
          if (!(await this.clearCheckpoint(id))) return { type: "behind" };
          break;
        default:
          renewal satisfies never;
      }
    }
  }

  /** By this member's own clock. Never rejects. */
  async timeToLive(id: bigint, withKeys: boolean): Promise<LeaseState> {
    const refusal = await this.catchUp();
    if (refusal !== undefined) return refusal;
    const { lessor } = this.options.engine.replica.v3;
    if (!lessor.isPrimary) return { type: "notPrimary" };
    const times = lessor.timeToLive(id, performance.now());
    if (times === undefined) return { type: "notFound" };
    const keys = withKeys ? (lessor.keysOf(id) ?? []) : [];
    return { type: "found", ...times, keys: keys.map(bytesOfLatin1) };
  }

  /** @returns Undefined: there is no such lease. @throws RpcError */
  private async answer<T extends { readonly type: string }>(
    here: () => Promise<T>,
    there: (peerUrl: string, signal: AbortSignal) => Promise<T | Failed>,
  ): Promise<Exclude<T, { readonly type: LeaseRefusal }> | undefined> {
    const { engine, memberId, requestTimeoutMs } = this.options;
    const deadline = performance.now() + requestTimeoutMs;
    while (performance.now() < deadline) {
      const leader = await this.leader(deadline);
      if (leader.id === memberId) {
        const said = await here();
        if (said.type === "behind") throw RPC_ERRORS.timeoutWaitApplied;
        // It has not yet got round to what it opened its term with.
        if (said.type !== "notPrimary") return found(said);
      } else {
        // One that is frozen says nothing; the next one, as soon as there is one, has given the lease little time.
        const { sameLeader } = engine;
        for (const url of leader.peerUrls) {
          const said = await there(url, sameLeader);
          if (said.type !== "failed" && !isUndecided(said.type)) return found(said as T);
        }
      }
      await sleep(RETRY_MS);
      if (!engine.isUp) throw RPC_ERRORS.stopped;
    }
    throw RPC_ERRORS.timeout;
  }

  /** @throws RpcError noLeader, stopped */
  private async leader(deadline: number): Promise<Member> {
    const { engine, electionMs } = this.options;
    for (;;) {
      const { replica } = engine;
      const leader = replica.cluster.member(replica.leader);
      if (leader !== undefined) return leader;
      if (!engine.isUp) throw RPC_ERRORS.stopped;
      if (performance.now() > deadline) throw RPC_ERRORS.noLeader;
      await engine.leaderChangeOr(electionMs);
    }
  }

  private async confirm(): Promise<{ readonly type: "notPrimary" } | undefined> {
    const { engine, memberId } = this.options;
    if (engine.replica.leader !== memberId) return { type: "notPrimary" };
    try {
      await engine.linearizeTogether();
      return undefined;
    } catch {
      return { type: "notPrimary" };
    }
  }

  private async catchUp(): Promise<{ readonly type: "behind" } | undefined> {
    const { engine } = this.options;
    try {
      await engine.waitApplied(engine.replica.committed, CATCH_UP_MS, RPC_ERRORS.timeoutWaitApplied);
      return undefined;
    } catch {
      return { type: "behind" };
    }
  }

  /** Else a new leader would take what was written down for what is left. */
  private async clearCheckpoint(id: bigint): Promise<boolean> {
    try {
      await this.options.engine.proposeV3("leaseCheckpoint", { checkpoints: [{ id, remainingTtl: 0 }] });
      return true;
    } catch {
      return false;
    }
  }
}

const isUndecided = (type: string): boolean => type === "notPrimary" || type === "behind";

function found<T extends { readonly type: string }>(
  said: T,
): Exclude<T, { readonly type: LeaseRefusal }> | undefined {
  return said.type === "notFound" ? undefined : (said as Exclude<T, { readonly type: LeaseRefusal }>);
}
