/**
 * The v3 workload: keys, transactions, leases, compactions, and watches that resume on another node after a crash. The
 * first node to apply a change records it, and all others must agree.
 */

import { decodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { Event_EventType, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { type Watch, type WatchBatch, WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import { computeKvHash } from "#etcd-core/storage/hashes.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import type { RequestOutcome as NodeOutcome } from "#node/replica/effects.ts";
import type { Replica } from "#node/replica/replica.ts";
import { drawCall, FOLDERS, getRangeEnd, isRead } from "#test/support/linearizability/v3/calls.ts";
import {
  checkOperations,
  checkWatch,
  FIRST_REVISION,
  type Operation,
  type Outcome,
  type Watched,
} from "#test/support/linearizability/v3/check.ts";
import { GUARDED, GUEST, WRITER } from "#test/support/linearizability/v3/grants.ts";
import type { Call, Change } from "#test/support/linearizability/v3/keyspace.ts";
import { decodeText, responseToOutcome, toV3Request } from "#test/support/linearizability/v3/requests.ts";
import { Violation } from "../violation.ts";
import { AuthClients, RETRYABLE } from "./auth-clients.ts";
import type { NodeEnvironment } from "./environment.ts";
import { LEASED, LeaseClients } from "./lease-clients.ts";
import type { SimNode } from "./node.ts";
import { proposeAs } from "./propose-as.ts";

const WATCHED = ["", ...FOLDERS, LEASED];
/** The chance per tick, in permille, that a watcher moves to another node. */
const MOVES = 40;
const GUESTS = 200;

interface SimWatch {
  readonly name: string;
  readonly prefix: string;
  readonly events: Watched["events"][number][];
  /** The next revision that the watcher expects. */
  next: number;
  /** Undefined after the watcher's node has crashed. */
  at: { readonly node: SimNode; readonly replica: Replica; readonly watch: Watch } | undefined;
}

export class V3Clients {
  readonly #world: NodeEnvironment;
  readonly #nodes: readonly SimNode[];
  readonly #history: Operation[] = [];
  readonly #log: Change[][] = [];
  readonly #hubs = new WeakMap<Replica, { readonly hub: WatchHub; kv: Replica["v3"]["kv"] }>();
  readonly #watches: SimWatch[] = WATCHED.map((prefix) => ({
    name: `the watch of "${prefix}"`,
    prefix,
    events: [],
    next: FIRST_REVISION,
    at: undefined,
  }));
  readonly #leaseClients: LeaseClients;
  /** Undefined if auth stays off in this run. */
  readonly #authClients: AuthClients | undefined;
  readonly #seen = new Map<string, number>();
  #clock = 0;
  #numbers = 0;

  constructor(world: NodeEnvironment, nodes: readonly SimNode[]) {
    this.#world = world;
    this.#nodes = nodes;
    this.#leaseClients = new LeaseClients(world, nodes, (node, key, lease) =>
      this.#sendCall(node, put(key, key), WRITER, lease),
    );
    this.#authClients = world.scenario.hasAuth ? new AuthClients(world, () => this.#clock++) : undefined;
  }

  tick(): void {
    const { random, scenario } = this.#world;
    if (random.chance(scenario.requests))
      this.#withNode((node) => this.#sendCall(node, drawCall(random, this.#seen, `v${this.#numbers++}`)));
    this.#withNode((node) => this.#leaseClients.tick(node));
    this.#withNode((node) => this.#authClients?.tick(node));
    if ((this.#authClients?.grants.length ?? 0) > 0 && random.chance(GUESTS))
      this.#withNode((node) => this.#sendCall(node, put(`${GUARDED}a`, `v${this.#numbers++}`), GUEST));
    if (random.chance(scenario.compactions)) this.#withNode((node) => this.#compact(node));
    for (const watch of this.#watches)
      if (random.chance(MOVES)) this.#withNode((node) => this.#attachWatch(watch, node));
  }

  /** After the faults, reads every key through this node and reconnects the watchers. */
  readAll(node: SimNode): void {
    for (const folder of FOLDERS)
      this.#sendCall(node, {
        conditions: [],
        success: [{ type: "range", key: folder, end: getRangeEnd(folder) }],
        failure: [],
      });
    for (const watch of this.#watches) this.#attachWatch(watch, node);
  }

  /** Called after a node has performed its replica's effects. */
  afterTurn(node: SimNode): void {
    const { replica } = node;
    const { kv } = replica.v3;
    if (kv.revision > this.#lastRevision) this.#append(replica);
    const known = this.#hubs.get(replica);
    if (known === undefined) return;
    if (known.kv !== kv) {
      known.kv = kv;
      known.hub.moveTo(kv);
    }
    known.hub.flush();
    while (runToEnd(known.hub.catchUp()));
  }

  /** Whether all leases have expired. */
  isAtRest({ replica }: SimNode): boolean {
    return runToEnd(replica.v3.lessor.list()).length === 0;
  }

  /**
   * Checks the clients' histories at the end of a run.
   * @throws Violation
   */
  verify(group: readonly SimNode[]): void {
    const lastRevision = this.#lastRevision;
    const hashes = new Set(
      group.map(({ replica }) => {
        const { kv, backend } = replica.v3;
        return `${kv.revision} ${kv.compactRevision} ${computeKvHash(backend, kv.revision, kv.compactRevision)}`;
      }),
    );
    if (hashes.size > 1) throw new Violation("equal-keyspaces", [...hashes].join(" and "));
    const isEndOfLease = (changes: readonly Change[]): boolean =>
      changes.every(({ key, value }) => key.startsWith(LEASED) && value === undefined);
    const wrong = checkOperations(this.#history, this.#log, isEndOfLease);
    if (wrong !== undefined) throw new Violation("linearizability", wrong);
    this.#authClients?.verify(this.#log);
    for (const { name, prefix, events } of this.#watches) {
      const untold = checkWatch(
        { watcher: name, from: FIRST_REVISION, prefix, events, until: lastRevision },
        this.#log,
      );
      if (untold !== undefined) throw new Violation("watches", untold);
      this.#world.countState("events told", events.length);
    }
  }

  get #lastRevision(): number {
    return this.#log.length + FIRST_REVISION - 1;
  }

  #withNode(act: (node: SimNode) => void): void {
    const { random } = this.#world;
    const up = this.#nodes.filter(({ isUp }) => isUp);
    if (up.length > 0) act(random.pick(up));
  }

  #append(replica: Replica): void {
    const from = this.#lastRevision + 1;
    for (const { main, key, isTombstone, stored } of replica.v3.kv.readChangesSince(from)) {
      const value = isTombstone ? undefined : decodeText(decodeMessage(KeyValueSchema, stored).value);
      const changes = this.#log[main - FIRST_REVISION];
      if (changes === undefined) this.#log.push([{ key, value }]);
      else changes.push({ key, value });
      if (isTombstone) this.#leaseClients.onExpired(key);
    }
  }

  #sendCall(node: SimNode, call: Call, user = WRITER, lease = 0n): void {
    const { random } = this.#world;
    const called = this.#clock++;
    const isReading = isRead(call);
    const isSerializable = isReading && random.below(4) === 0;
    const message = toV3Request(call, isSerializable, lease);
    const recordOutcome = (outcome: Outcome): void => {
      if (outcome.type === "unknown" && isReading) return;
      const returned = outcome.type === "unknown" ? Infinity : this.#clock++;
      this.#history.push({ client: node.name, call, isSerializable, outcome, called, returned });
      if (outcome.type === "unknown") return;
      this.#world.countState(isReading ? "v3 reads" : "v3 writes");
      for (const result of outcome.results)
        if (result.type === "range")
          for (const [key, { modRevision }] of result.found) this.#seen.set(key, modRevision);
    };
    const read = (): void => {
      const { kv } = node.replica.v3;
      if (message.kind === "range") recordOutcome(responseToOutcome("range", kv.range(message.request)));
      else if (message.kind === "txn")
        recordOutcome(responseToOutcome("txn", runToEnd(kv.readTxn(message.request))));
    };
    if (isSerializable) {
      read();
      return;
    }
    const onOutcome = (outcome: NodeOutcome): void => {
      if (outcome.type === "readable") read();
      else if (outcome.type === "responded") recordOutcome(responseToOutcome(message.kind, outcome.response));
      else if (outcome.type === "failed") recordOutcome({ type: "unknown" });
      else if (outcome.type !== "rejected")
        throw new Violation("answers", `a ${message.kind} was answered with ${outcome.type}`);
      else if (outcome.error === RPC_ERRORS.permissionDenied && user === GUEST)
        this.#authClients?.denials.push({ called, returned: this.#clock++ });
      // A lease may have ended before its key was put.
      else if (!RETRYABLE.has(outcome.error) && lease === 0n)
        throw new Violation("answers", `a ${message.kind} was refused: ${outcome.error.message}`);
    };
    if (isReading) node.request((replica) => replica.requests.readIndex(), onOutcome);
    else if (message.kind === "put") proposeAs(node, user, "put", message.request, onOutcome);
    else if (message.kind === "deleteRange") proposeAs(node, user, "deleteRange", message.request, onOutcome);
    else if (message.kind === "txn") proposeAs(node, user, "txn", message.request, onOutcome);
    else throw new Violation("answers", "a range is no write");
  }

  /** Compacts only revisions that all watchers have received, so that their histories stay complete. */
  #compact(node: SimNode): void {
    const delivered = Math.min(...this.#watches.map(({ next }) => next - 1), node.replica.v3.kv.revision);
    if (delivered <= node.replica.v3.kv.compactRevision || delivered < FIRST_REVISION) return;
    const revision = this.#world.random.between(Math.max(1, node.replica.v3.kv.compactRevision), delivered);
    node.request(
      (replica) => replica.requests.proposeV3("compaction", { revision: BigInt(revision) }),
      (outcome) => {
        if (outcome.type === "responded") this.#world.countState("compactions");
      },
    );
  }

  #attachWatch(watch: SimWatch, node: SimNode): void {
    const { at } = watch;
    if (at !== undefined && at.node.isUp && at.replica === at.node.replica)
      this.#getHub(at.replica).cancel(at.watch);
    const { replica } = node;
    const hub = this.#getHub(replica);
    const placed = hub.watch(
      {
        key: watch.prefix === "" ? "\0" : watch.prefix,
        rangeEnd: watch.prefix === "" ? "\0" : getRangeEnd(watch.prefix),
        startRevision: watch.next,
        noPut: false,
        noDelete: false,
        prevKv: false,
      },
      {
        isReady: true,
        onEvents: (_, batch) => this.#onBatch(watch, batch),
        onCompacted: (_, compactRevision) => {
          throw new Violation(
            "watches",
            `${watch.name} at ${watch.next} needs what was compacted at ${compactRevision}`,
          );
        },
      },
    );
    watch.at = { node, replica, watch: placed };
  }

  #onBatch(watch: SimWatch, batch: WatchBatch): void {
    for (const { kv, type } of decodeMessage(WatchResponseSchema, batch.encodeAfter([])).events) {
      if (kv === undefined) throw new Violation("watches", "an event without a key");
      const value = type === Event_EventType.PUT ? decodeText(kv.value) : undefined;
      watch.events.push({ key: decodeText(kv.key), value, revision: toNumber(kv.modRevision) });
      watch.next = toNumber(kv.modRevision) + 1;
    }
  }

  #getHub(replica: Replica): WatchHub {
    const { kv } = replica.v3;
    const known = this.#hubs.get(replica);
    if (known?.kv === kv) return known.hub;
    if (known !== undefined) {
      known.kv = kv;
      known.hub.moveTo(kv);
      return known.hub;
    }
    const hub = new WatchHub(kv);
    this.#hubs.set(replica, { hub, kv });
    return hub;
  }
}

const put = (key: string, value: string): Call => ({
  conditions: [],
  success: [{ type: "put", key, value }],
  failure: [],
});
