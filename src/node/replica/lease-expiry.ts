/**
 * What a leader does for leases: begins to count when it leads, ends those that have expired, and writes down how long
 * the others have left. Pure. Source: etcd `server/etcdserver/server.go` (revokeExpiredLeases, processLeaseCheckpoints),
 * `server/lease/lessor.go` (runLoop).
 *
 * etcd asks its followers whether it still leads before it ends leases. Here a proposal goes into the leader's own log in
 * the same step in which the lessor says that a lease has expired: if another member leads by then, the entry is never
 * committed.
 */

import type { V3Kind, V3Requests } from "../../wire/proto/v3-requests.ts";
import type { Caller } from "../state/auth/caller.ts";
import { ROOT } from "../state/auth/caller.ts";
import type { Machine } from "./replicated-state.ts";

/** Between two looks at what has expired; the length of a tick may make it longer. */
const LOOK_MS = 500;

export interface LeaseChoresPorts {
  /** Into the own log, at once; nobody waits for what becomes of it. */
  readonly propose: <K extends V3Kind>(kind: K, request: V3Requests[K], caller: Caller | undefined) => void;
}

export class LeaseChores {
  readonly #machine: Machine;
  readonly #ports: LeaseChoresPorts;
  readonly #electionMs: number;
  #lookedAt = Number.NEGATIVE_INFINITY;

  constructor(machine: Machine, electionMs: number, ports: LeaseChoresPorts) {
    this.#machine = machine;
    this.#electionMs = electionMs;
    this.#ports = ports;
  }

  /** This member leads, and has applied all that was before. @param now Monotonic milliseconds. */
  began(now: number): void {
    this.#machine.v3.lessor.promote(now, this.#electionMs);
  }

  /** Another one leads, or none. */
  ended(): void {
    this.#machine.v3.lessor.demote();
  }

  /** Of a leader. */
  look(now: number): void {
    const { lessor, auth } = this.#machine.v3;
    if (!lessor.isPrimary || now - this.#lookedAt < LOOK_MS) return;
    this.#lookedAt = now;
    const root = auth.isEnabled ? { username: ROOT, authRevision: auth.revision } : undefined;
    for (const id of lessor.takeExpired(now)) this.#ports.propose("leaseRevoke", { id }, root);
    const checkpoints = lessor.takeCheckpoints(now);
    if (checkpoints.length > 0) this.#ports.propose("leaseCheckpoint", { checkpoints }, undefined);
  }
}
