/**
 * Grants leases, renews them for a while, and abandons them. Their keys must last for the promised TTL and then expire.
 */

import { toNumber } from "#etcd-api/proto/codec.ts";
import type { LeaseGrantResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { buildCall } from "#test/e2e/node/v3/differential/rpcs.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { ROOT } from "#test/support/linearizability/v3/grants.ts";
import { createSeededRandom, type Random } from "#test/support/random.ts";
import { sendAs } from "./calls.ts";
import type { Client } from "./client.ts";
import type { Members } from "./members.ts";

export const LEASED = "lease/";
const TTL_SECONDS = 3;
const RENEW_MS = 500;
/** Without a pause, a lease holder would spin while all members are down. */
const RETRY_MS = 20;

export interface HeldLease {
  readonly key: string;
  /** The latest Raft term known before the request. */
  readonly term: number;
  /** The `performance.now()` time until which the lease was promised. */
  promised: number;
}

export class LeaseHolder {
  readonly heldLeases: HeldLease[] = [];
  readonly #client: Client;
  readonly #members: Members;
  readonly #random: Random;
  readonly #firstId: bigint;
  #term = 0;

  constructor(client: Client, members: Members, seed: number) {
    this.#client = client;
    this.#members = members;
    this.#random = createSeededRandom(seed);
    this.#firstId = BigInt(seed) * 1_000_000n + 1n;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let number = 0; !signal.aborted; number++) {
      const id = this.#firstId + BigInt(number);
      const asked = performance.now();
      const request = buildCall("leaseGrant", { ID: id, TTL: BigInt(TTL_SECONDS) });
      const granted = await sendAs(this.#random.pick(this.#members.all), ROOT, request);
      if (granted.type !== "answered") {
        await pause(RETRY_MS);
        continue;
      }
      const term = this.#term;
      const { header } = granted.message as LeaseGrantResponse;
      if (header !== undefined) this.#term = toNumber(header.raftTerm);
      const key = `${LEASED}${id}`;
      const put = { type: "put", key, value: key } as const;
      const heldLease = { key, term, promised: asked + TTL_SECONDS * 1000 };
      const call = { conditions: [], success: [put], failure: [] };
      const revision = await this.#client.call(call, { lease: id });
      if (revision === undefined) continue;
      this.heldLeases.push(heldLease);
      for (let left = this.#random.below(8); left > 0 && !signal.aborted; left--) {
        await pause(RENEW_MS, signal);
        const renewed = performance.now();
        const ttl = await this.#random.pick(this.#members.all).keepAlive(id, ROOT);
        if (ttl === 0) break;
        if (ttl !== undefined) heldLease.promised = Math.max(heldLease.promised, renewed + ttl * 1000);
      }
    }
  }
}
