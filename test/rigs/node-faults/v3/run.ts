/**
 * Runs v3 load (keys, leases, watches, compactions, permission changes) while a cluster is disturbed. It then lets the
 * cluster recover and checks the history.
 */

import type { HashKVResponse } from "#etcd-api/proto/gen/rpc_pb.ts";
import { buildCall, formatMessage, type RpcCall } from "#test/e2e/node/v3/differential/rpcs.ts";
import type { Server } from "#test/e2e/node/v3/differential/server.ts";
import type { Cluster } from "#test/support/lab/cluster.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { FOLDERS } from "#test/support/linearizability/v3/calls.ts";
import {
  checkOperations,
  checkWatch,
  FIRST_REVISION,
  type Log,
} from "#test/support/linearizability/v3/check.ts";
import { checkGrants, GUEST, ROOT, WRITER } from "#test/support/linearizability/v3/grants.ts";
import type { Change } from "#test/support/linearizability/v3/keyspace.ts";
import { encodeText } from "#test/support/linearizability/v3/requests.ts";
import type { FaultReport } from "../faults.ts";
import { Administrator } from "./administrator.ts";
import { sendAs } from "./calls.ts";
import { Client, History } from "./client.ts";
import { Compactor } from "./compactor.ts";
import { LEASED, LeaseHolder } from "./lease-holder.ts";
import { Members } from "./members.ts";
import { Watcher } from "./watcher.ts";

export interface FaultRun {
  readonly seed: number;
  readonly clients: number;
}

const WATCHED = ["", ...FOLDERS, LEASED];
/** Fewer operations would prove little. */
export const OPERATIONS_MIN = 100;

/**
 * Runs the load while `disturb` runs, and checks the result.
 * @param disturb Starts once auth is enabled. The load continues until it has finished and every kind of operation has
 * occurred.
 * @throws Error if the history is impossible, or the members end up different.
 */
export async function runV3Faults(
  cluster: Cluster,
  run: FaultRun,
  disturb: () => Promise<unknown>,
): Promise<FaultReport> {
  const load = new Load(cluster, run);
  cluster.afterRestart = () => load.compareHashes();
  try {
    await load.during(disturb);
    await load.verify();
    const { operations } = load.history;
    const unheard = operations.filter(({ returned }) => returned === Infinity).length;
    return { operations: operations.length, unheard };
  } finally {
    cluster.afterRestart = undefined;
    await load.close();
  }
}

class Load {
  readonly history = new History();
  readonly #members: Members;
  readonly #finalWriter: Client;
  readonly #crowd: readonly Client[];
  readonly #guest: Client;
  readonly #leaseHolders: readonly LeaseHolder[];
  readonly #administrator: Administrator;
  /** The watcher that receives every event. */
  readonly #recorder: Watcher;
  readonly #watchers: readonly Watcher[];
  readonly #compactor: Compactor;
  readonly #hasEtcd: boolean;
  #watching: Promise<unknown> = Promise.resolve();
  readonly #end = new AbortController();

  constructor(cluster: Cluster, { seed, clients }: FaultRun) {
    const members = new Members(cluster);
    this.#hasEtcd = cluster.members.some(({ kind }) => kind.version !== "quorate");
    const createClient = (name: string, at: number): Client =>
      new Client(name, members, this.history, seed * 1000 + at);
    this.#members = members;
    this.#finalWriter = createClient("judge", 900);
    this.#crowd = Array.from({ length: clients }, (_, at) => createClient(`c${at}`, at));
    this.#guest = createClient("guest", 800);
    this.#leaseHolders = [1, 2].map(
      (at) => new LeaseHolder(createClient(`t${at}`, at + 500), members, seed * 10 + at),
    );
    this.#administrator = new Administrator(members, this.history, seed);
    this.#recorder = new Watcher("the recorder", members, "", seed, false);
    this.#watchers = WATCHED.flatMap((prefix) =>
      [1, 2].map(
        (at) => new Watcher(`watch ${at} of "${prefix}"`, members, prefix, seed * 100 + at, at === 2),
      ),
    );
    this.#compactor = new Compactor(members, this.#recorder, seed, this.#hasEtcd);
  }

  async during(disturb: () => Promise<unknown>): Promise<void> {
    const { signal } = this.#end;
    const administration = this.#administrator.run(signal);
    const isOn = (): Promise<true | undefined> =>
      Promise.resolve(this.#administrator.grants.length > 0 || undefined);
    await Promise.race([eventually("auth is on", isOn), administration]);
    this.#watching = Promise.all([this.#recorder, ...this.#watchers].map(async (watcher) => watcher.run()));
    const load = Promise.all([
      administration,
      ...[...this.#crowd, ...this.#leaseHolders, this.#compactor].map(async (one) => one.run(signal)),
      this.#guest.runAsGuest(signal),
    ]);
    await Promise.race([disturb().then(() => this.#waitForEveryKind()), load]);
    this.#end.abort();
    await load;
  }

  async verify(): Promise<void> {
    const last = await this.#writeFinalKey();
    await Promise.all(
      [this.#recorder, ...this.#watchers].map(async (watcher) => watcher.waitForRevision(last)),
    );
    const log = this.#buildLog(last);
    const isEndOfLease = (changes: readonly Change[]): boolean =>
      changes.every(({ key, value }) => key.startsWith(LEASED) && value === undefined);
    const wrong =
      checkOperations(this.history.operations, log, isEndOfLease) ??
      checkGrants(log, this.#administrator.grants, this.history.denials) ??
      this.#findWrongWatch(log, last) ??
      this.#findEarlyExpiry();
    if (wrong !== undefined) throw new Error(wrong);
    await this.#waitForSame("keys", buildCall("hashKV", { revision: 0n }));
    await this.#waitForSame("leases", buildCall("leaseLeases", {}));
    await this.#waitForSame("roles", buildCall("roleList", {}));
    await this.#waitForSame("rights", buildCall("userGet", { name: GUEST }));
  }

  /**
   * Compares the nodes' hashes at one revision while the load goes on. The comparison at the end is not enough, because
   * later writes and compactions can remove a difference.
   */
  async compareHashes(): Promise<void> {
    const { nodes } = this.#members;
    const [first] = nodes;
    if (first === undefined) return;
    const fetchHashes = async (): Promise<string[] | undefined> => {
      const revision = (await fetchHash(first, 0n)).header?.revision ?? 0n;
      const answers = await Promise.all(nodes.map((node) => fetchHash(node, revision)));
      const isComparable = new Set(observe(answers).map(({ compactRevision }) => compactRevision)).size === 1;
      // At a compaction's revision, a member may answer with the hash that it stored for the compaction.
      if (!isComparable || revision <= this.#compactor.last) return undefined;
      return answers.map(({ hash }) => `${hash} at revision ${revision}`);
    };
    // If hashing takes longer than the pause between two compactions, the next one would always pass the revision.
    const hashes = await this.#compactor.holdDuring(() =>
      eventually("all nodes hash the same revisions", fetchHashes),
    );
    if (new Set(hashes).size > 1)
      throw new Error(`after a restart, the nodes have the hashes ${hashes.join(", ")}`);
  }

  async close(): Promise<void> {
    this.#end.abort();
    for (const watcher of [this.#recorder, ...this.#watchers]) watcher.close();
    await this.#watching;
    this.#members.close();
  }

  /** Waits until every kind of operation has occurred, however slow the machine is. */
  async #waitForEveryKind(): Promise<void> {
    await eventually("there was some of everything", () => {
      const { operations, denials } = this.history;
      const counts = {
        operations: Math.floor(operations.length / OPERATIONS_MIN),
        leases: this.#leaseHolders.flatMap(({ heldLeases }) => heldLeases).length,
        denials: denials.length,
        "rights taken away": this.#administrator.grants.filter(({ until }) => until < Infinity).length,
        "watches behind a compaction": this.#watchers.flatMap(({ gaps }) => gaps).length,
      };
      const missing = Object.entries(counts).flatMap(([what, count]) => (count === 0 ? [what] : []));
      return missing.length === 0 ? Promise.resolve(true) : Promise.reject(new Error(missing.join(", ")));
    });
  }

  /** Waits until all leases are gone, and writes where every watcher sees it. */
  async #writeFinalKey(): Promise<number> {
    const list = buildCall("leaseLeases", {});
    await eventually("all leases end", async () => {
      const answers = observe(await this.#collectResponses(list));
      return answers.every((text) => text.startsWith('{"leases":[]}')) || undefined;
    });
    const puts = [...FOLDERS, LEASED].map(
      (folder) => ({ type: "put", key: `${folder}end`, value: "end" }) as const,
    );
    // A linearizable read shows that the member has a leader, and that the writer is logged in there.
    const read = buildCall("range", { key: encodeText(`${LEASED}end`) });
    await eventually("every member serves the writer", () => this.#collectResponses(read, WRITER));
    const revision = await this.#finalWriter.call({ conditions: [], success: puts, failure: [] });
    if (revision === undefined)
      throw new Error("a write failed, although the faults have ended and every member serves reads");
    return revision;
  }

  #buildLog(last: number): Log {
    const log: Change[][] = Array.from({ length: last - FIRST_REVISION + 1 }, () => []);
    for (const { key, value, revision } of this.#recorder.events)
      log[revision - FIRST_REVISION]?.push({ key, value });
    return log;
  }

  #findWrongWatch(log: Log, last: number): string | undefined {
    if (this.#recorder.gaps.length > 0) return "what was to be told was compacted";
    for (const { name, gaps } of this.#watchers) {
      const wrong = gaps.find(({ next, revision }) => next >= revision || revision > this.#compactor.last);
      if (wrong !== undefined)
        return `${name} got an invalid compaction notice: ${JSON.stringify(wrong)}, the last was ${this.#compactor.last}`;
    }
    return this.#watchers
      .flatMap((watcher) => watcher.listWatched(last))
      .map((watched) => checkWatch(watched, log))
      .find((wrong) => wrong !== undefined);
  }

  #findEarlyExpiry(): string | undefined {
    const ends = new Map<string, { readonly at: number; readonly term: number }>();
    for (const { events } of [this.#recorder, ...this.#watchers])
      for (const { key, value, seenAt, term } of events) {
        if (value !== undefined) continue;
        const { at, term: before } = ends.get(key) ?? { at: Infinity, term: Infinity };
        ends.set(key, { at: Math.min(seenAt, at), term: Math.min(term, before) });
      }
    for (const { key, promised, term } of this.#leaseHolders.flatMap(({ heldLeases }) => heldLeases)) {
      const end = ends.get(key);
      if (end === undefined || end.at >= promised) continue;
      // An etcd leader that was deposed while it or its disk was frozen may still renew and revoke leases.
      if (this.#hasEtcd && end.term > term) continue;
      return `${key} ended ${Math.round(promised - end.at)} ms before its lease`;
    }
    return undefined;
  }

  /** Waits until all members give the same response. */
  async #waitForSame(what: string, request: RpcCall): Promise<void> {
    await eventually(`all members have the same ${what}`, async () => {
      const answers = await this.#collectResponses(request);
      if (new Set(answers).size > 1) throw new Error(answers.join("\n"));
      return true;
    });
  }

  /** Returns every member's response without its identity. */
  #collectResponses(request: RpcCall, user = ROOT): Promise<readonly string[]> {
    return Promise.all(
      this.#members.all.map(async (server) => {
        const reply = await sendAs(server, user, request);
        if (reply.type !== "answered") throw new Error(formatMessage(reply));
        const { header, ...rest } = reply.message as { readonly header?: { readonly revision: bigint } };
        return `${formatMessage(rest)} at revision ${header?.revision}`;
      }),
    );
  }
}

/**
 * Requests a member's HashKV at a revision.
 * @throws Error if the member does not respond, or has not reached the revision.
 */
async function fetchHash(server: Server, revision: bigint): Promise<HashKVResponse> {
  const reply = await sendAs(server, ROOT, buildCall("hashKV", { revision }));
  if (reply.type !== "answered") throw new Error(formatMessage(reply));
  return reply.message as HashKVResponse;
}
