/**
 * Runs v3 load (keys, leases, watches, compactions, permission changes) while a cluster is disturbed. It then lets the
 * cluster recover and checks the history.
 */

import { type Ask, ask, shown } from "#test/interop/v3/differential/rpcs.ts";
import type { Server } from "#test/interop/v3/differential/server.ts";
import { FOLDERS } from "#test/linearizability/v3/calls.ts";
import { checkOperations, checkWatch, FIRST_REVISION, type Log } from "#test/linearizability/v3/check.ts";
import { checkGrants, GUEST, ROOT, WRITER } from "#test/linearizability/v3/grants.ts";
import type { Change } from "#test/linearizability/v3/keyspace.ts";
import { bytesOf } from "#test/linearizability/v3/requests.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import {
  encodeAuthRoleListRequest,
  encodeAuthUserGetRequest,
  encodeHashKVRequest,
  encodeLeaseLeasesRequest,
  encodeRangeRequest,
  type HashKVResponse,
  newRangeRequest,
} from "#wire/proto/gen/rpc.ts";
import { Administrator } from "./administrator.ts";
import { askAs } from "./calls.ts";
import { Client, History } from "./client.ts";
import { Compactor } from "./compactor.ts";
import { type MemberList, Members } from "./members.ts";
import { LEASED, Tenant } from "./tenant.ts";
import { Watcher } from "./watcher.ts";

export interface FaultRun {
  readonly seed: number;
  readonly clients: number;
}

export interface FaultReport {
  readonly operations: number;
  /** The number of operations with an unknown outcome. */
  readonly unheard: number;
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
  cluster: MemberList,
  run: FaultRun,
  disturb: () => Promise<void>,
): Promise<FaultReport> {
  const load = new Load(cluster, run);
  cluster.afterRestart = () => load.compareHashes();
  try {
    await load.during(disturb);
    await load.judge();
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
  readonly #judge: Client;
  readonly #crowd: readonly Client[];
  readonly #guest: Client;
  readonly #tenants: readonly Tenant[];
  readonly #administrator: Administrator;
  /** The watcher that receives every event. */
  readonly #recorder: Watcher;
  readonly #watchers: readonly Watcher[];
  readonly #compactor: Compactor;
  readonly #hasEtcd: boolean;
  #watching: Promise<unknown> = Promise.resolve();
  readonly #end = new AbortController();

  constructor(cluster: MemberList, { seed, clients }: FaultRun) {
    const members = new Members(cluster);
    this.#hasEtcd = cluster.members.some(({ kind }) => kind.version !== "quorate");
    const clientOf = (name: string, at: number): Client =>
      new Client(name, members, this.history, seed * 1000 + at);
    this.#members = members;
    this.#judge = clientOf("judge", 900);
    this.#crowd = Array.from({ length: clients }, (_, at) => clientOf(`c${at}`, at));
    this.#guest = clientOf("guest", 800);
    this.#tenants = [1, 2].map((at) => new Tenant(clientOf(`t${at}`, at + 500), members, seed * 10 + at));
    this.#administrator = new Administrator(members, this.history, seed);
    this.#recorder = new Watcher("the recorder", members, "", seed, false);
    this.#watchers = WATCHED.flatMap((prefix) =>
      [1, 2].map(
        (at) => new Watcher(`watch ${at} of "${prefix}"`, members, prefix, seed * 100 + at, at === 2),
      ),
    );
    this.#compactor = new Compactor(members, this.#recorder, seed, this.#hasEtcd);
  }

  async during(disturb: () => Promise<void>): Promise<void> {
    const { signal } = this.#end;
    const administration = this.#administrator.run(signal);
    const isOn = (): Promise<true | undefined> =>
      Promise.resolve(this.#administrator.grants.length > 0 || undefined);
    await Promise.race([eventually("auth is on", isOn), administration]);
    this.#watching = Promise.all([this.#recorder, ...this.#watchers].map(async (watcher) => watcher.run()));
    const load = Promise.all([
      administration,
      ...[...this.#crowd, ...this.#tenants, this.#compactor].map(async (one) => one.run(signal)),
      this.#guest.visit(signal),
    ]);
    await Promise.race([disturb().then(() => this.#someOfAll()), load]);
    this.#end.abort();
    await load;
  }

  async judge(): Promise<void> {
    const last = await this.#lastWord();
    await Promise.all([this.#recorder, ...this.#watchers].map(async (watcher) => watcher.reaches(last)));
    const log = this.#log(last);
    const isEndOfLease = (changes: readonly Change[]): boolean =>
      changes.every(({ key, value }) => key.startsWith(LEASED) && value === undefined);
    const wrong =
      checkOperations(this.history.operations, log, isEndOfLease) ??
      checkGrants(log, this.#administrator.grants, this.history.denials) ??
      this.#wrongWatch(log, last) ??
      this.#earlyEnd();
    if (wrong !== undefined) throw new Error(wrong);
    await this.#same("keys", ask("hashKv", encodeHashKVRequest, { revision: 0 }));
    await this.#same("leases", ask("leaseLeases", encodeLeaseLeasesRequest, {}));
    await this.#same("roles", ask("roleList", encodeAuthRoleListRequest, {}));
    await this.#same("rights", ask("userGet", encodeAuthUserGetRequest, { name: GUEST }));
  }

  /**
   * Compares the nodes' hashes at one revision while the load goes on. The comparison at the end is not enough, because
   * later writes and compactions can remove a difference.
   */
  async compareHashes(): Promise<void> {
    const { nodes } = this.#members;
    const [first] = nodes;
    if (first === undefined) return;
    const askHashes = async (): Promise<string[] | undefined> => {
      const revision = (await askHash(first, 0)).header?.revision ?? 0;
      const answers = await Promise.all(nodes.map((node) => askHash(node, revision)));
      const isComparable = new Set(answers.map(({ compactRevision }) => compactRevision)).size === 1;
      // At a compaction's revision, a member may answer with the hash that it stored for the compaction.
      if (!isComparable || revision <= this.#compactor.last) return undefined;
      return answers.map(({ hash }) => `${hash} at revision ${revision}`);
    };
    // If hashing takes longer than the pause between two compactions, the next one would always pass the revision.
    const hashes = await this.#compactor.holdDuring(() =>
      eventually("all nodes hash the same revisions", askHashes),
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
  async #someOfAll(): Promise<void> {
    await eventually("there was some of everything", () => {
      const { operations, denials } = this.history;
      const counts = {
        operations: Math.floor(operations.length / OPERATIONS_MIN),
        leases: this.#tenants.flatMap(({ tenancies }) => tenancies).length,
        denials: denials.length,
        "rights taken away": this.#administrator.grants.filter(({ until }) => until < Infinity).length,
        "watches behind a compaction": this.#watchers.flatMap(({ gaps }) => gaps).length,
      };
      const missing = Object.entries(counts).flatMap(([what, count]) => (count === 0 ? [what] : []));
      return missing.length === 0 ? Promise.resolve(true) : Promise.reject(new Error(missing.join(", ")));
    });
  }

  /** Waits until all leases are gone, and writes where every watcher sees it. */
  async #lastWord(): Promise<number> {
    const list = ask("leaseLeases", encodeLeaseLeasesRequest, {});
    await eventually("all leases end", async () => {
      const answers = await this.#answers(list);
      return answers.every((text) => text.startsWith('{"leases":[]}')) || undefined;
    });
    const puts = [...FOLDERS, LEASED].map(
      (folder) => ({ type: "put", key: `${folder}end`, value: "end" }) as const,
    );
    // A linearizable read shows that the member has a leader, and that the writer is logged in there.
    const read = ask("range", encodeRangeRequest, newRangeRequest({ key: bytesOf(`${LEASED}end`) }));
    await eventually("every member serves the writer", () => this.#answers(read, WRITER));
    const revision = await this.#judge.call({ conditions: [], success: puts, failure: [] });
    if (revision === undefined)
      throw new Error("a write failed, although the faults have ended and every member serves reads");
    return revision;
  }

  #log(last: number): Log {
    const log: Change[][] = Array.from({ length: last - FIRST_REVISION + 1 }, () => []);
    for (const { key, value, revision } of this.#recorder.events)
      log[revision - FIRST_REVISION]?.push({ key, value });
    return log;
  }

  #wrongWatch(log: Log, last: number): string | undefined {
    if (this.#recorder.gaps.length > 0) return "what was to be told was compacted";
    for (const { name, gaps } of this.#watchers) {
      const wrong = gaps.find(({ next, revision }) => next >= revision || revision > this.#compactor.last);
      if (wrong !== undefined)
        return `${name} got an invalid compaction notice: ${JSON.stringify(wrong)}, the last was ${this.#compactor.last}`;
    }
    return this.#watchers
      .flatMap((watcher) => watcher.watched(last))
      .map((watched) => checkWatch(watched, log))
      .find((wrong) => wrong !== undefined);
  }

  #earlyEnd(): string | undefined {
    const ends = new Map<string, { readonly at: number; readonly term: number }>();
    for (const { events } of [this.#recorder, ...this.#watchers])
      for (const { key, value, seenAt, term } of events) {
        if (value !== undefined) continue;
        const { at, term: before } = ends.get(key) ?? { at: Infinity, term: Infinity };
        ends.set(key, { at: Math.min(seenAt, at), term: Math.min(term, before) });
      }
    for (const { key, promised, term } of this.#tenants.flatMap(({ tenancies }) => tenancies)) {
      const end = ends.get(key);
      if (end === undefined || end.at >= promised) continue;
      // An etcd leader that was deposed while it or its disk was frozen may still renew and revoke leases.
      if (this.#hasEtcd && end.term > term) continue;
      return `${key} ended ${Math.round(promised - end.at)} ms before its lease`;
    }
    return undefined;
  }

  /** Waits until all members give the same response. */
  async #same(what: string, request: Ask): Promise<void> {
    await eventually(`all members have the same ${what}`, async () => {
      const answers = await this.#answers(request);
      if (new Set(answers).size > 1) throw new Error(answers.join("\n"));
      return true;
    });
  }

  /** Returns every member's response without its identity. */
  #answers(request: Ask, user = ROOT): Promise<readonly string[]> {
    return Promise.all(
      this.#members.all.map(async (server) => {
        const reply = await askAs(server, user, request);
        if (reply.type !== "answered") throw new Error(shown(reply));
        const { header, ...rest } = reply.message as { readonly header?: { readonly revision: number } };
        return `${shown(rest)} at revision ${header?.revision}`;
      }),
    );
  }
}

/**
 * Requests a member's HashKV at a revision.
 * @throws Error if the member does not respond, or has not reached the revision.
 */
async function askHash(server: Server, revision: number): Promise<HashKVResponse> {
  const reply = await askAs(server, ROOT, ask("hashKv", encodeHashKVRequest, { revision }));
  if (reply.type !== "answered") throw new Error(shown(reply));
  return reply.message as HashKVResponse;
}
