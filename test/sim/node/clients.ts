/** The v2 workload: reads, writes, swaps, other tree operations, membership changes and leadership transfers. */

import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { EMPTY_REQUEST, type Request } from "#etcd-api/proto/request.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { unreachable } from "#lib/assert.ts";
import type { RequestOutcome } from "#node/replica/effects.ts";
import { NO_BYTES } from "#raft/message.ts";
import type { Operation } from "#test/support/linearizability/history.ts";
import type { Call, Outcome as Heard } from "#test/support/linearizability/register.ts";
import { Violation } from "../violation.ts";
import type { NodeEnvironment } from "./environment.ts";
import { type SimNode, UNIT_MS } from "./node.ts";
import { NODES_MAX } from "./scenario.ts";

/** Few keys, so that clients conflict. */
const KEYS = ["/a", "/b", "/c"];
const NOISE = ["/n/x", "/n/y", "/n/_h/z", "/n/d", "/n/d/e"];

const EMPTY: Omit<Request, "id"> = { ...EMPTY_REQUEST, method: "PUT", path: "" };

/** Nodes come and go with the membership. */
export interface NodePool {
  readonly nodes: readonly SimNode[];
  /** Registers a proposed member. It starts once some node has added it. */
  expect(member: Member): void;
}

export class NodeClients {
  readonly history: Operation[] = [];
  readonly #world: NodeEnvironment;
  readonly #pool: NodePool;
  #clock = 0;
  #numbers = 0;
  #joined = 0;
  readonly #seen = new Map<string, { readonly value: string; readonly index: number }>();

  constructor(world: NodeEnvironment, pool: NodePool) {
    this.#world = world;
    this.#pool = pool;
  }

  tick(): void {
    const { random, scenario } = this.#world;
    if (random.chance(scenario.requests))
      this.#withNode((node) => this.#sendCall(node, random.pick(KEYS), this.#drawCall()));
    if (random.chance(scenario.noise)) this.#withNode((node) => this.#writeNoise(node));
    if (random.chance(scenario.changes)) this.#withNode((node) => this.#change(node));
    if (random.chance(scenario.transfers))
      this.#withNode((node) => node.replica.transferLeadership(random.pick(this.#pool.nodes).id));
  }

  /** Reads every key through this node. */
  readAll(node: SimNode): void {
    for (const key of KEYS) this.#sendCall(node, key, () => ({ type: "read" }));
  }

  #withNode(act: (node: SimNode) => void): void {
    const { random } = this.#world;
    const up = this.#pool.nodes.filter(({ isUp }) => isUp);
    if (up.length > 0) act(random.pick(up));
  }

  #drawCall(): (seen: { value: string; index: number }) => Call {
    const { random } = this.#world;
    const value = `v${this.#numbers++}`;
    const kind = random.below(20);
    if (kind < 8) return () => ({ type: "read" });
    if (kind < 11) return () => ({ type: "write", value });
    if (kind < 14)
      return (seen) => ({ type: "compareAndSwap", prevValue: seen.value, prevIndex: undefined, value });
    if (kind < 17)
      return (seen) => ({ type: "compareAndSwap", prevValue: undefined, prevIndex: seen.index, value });
    return kind < 19 ? () => ({ type: "create", value }) : () => ({ type: "delete" });
  }

  #sendCall(node: SimNode, key: string, buildCall: (seen: { value: string; index: number }) => Call): void {
    const world = this.#world;
    const call = buildCall(this.#seen.get(key) ?? { value: "nothing", index: 1 });
    const called = this.#clock++;
    const recordOutcome = (outcome: Heard): void => {
      const returned = outcome.type === "unknown" ? Infinity : this.#clock++;
      this.history.push({ client: node.name, key, call, outcome, called, returned });
      if (outcome.type === "read") this.#seen.set(key, outcome);
      if (outcome.type === "done" && "value" in call)
        this.#seen.set(key, { value: call.value, index: outcome.index });
    };
    const byIndex = call.type === "read" && world.random.below(2) === 0;
    node.request(
      (replica) =>
        byIndex ? replica.requests.readIndex() : replica.requests.proposeV2(toRequest(key, call)),
      (outcome) => {
        if (outcome.type === "failed") {
          world.countState("requests that timed out", outcome.reason === "timeout" ? 1 : 0);
          recordOutcome({ type: "unknown" });
          return;
        }
        const result =
          outcome.type === "readable"
            ? node.replica.store.get(`/1${key}`, false, false, 0n)
            : getResult(outcome);
        if (call.type === "read") world.countState(byIndex ? "reads by index" : "reads from the log");
        world.countState(result instanceof V2Error ? "requests refused by the tree" : "requests done");
        recordOutcome(toOutcome(call, result));
      },
    );
  }

  /** Makes a random write, which only the comparison of trees checks. */
  #writeNoise(node: SimNode): void {
    const { random, now } = this.#world;
    const path = `/1${random.pick(NOISE)}`;
    const ttlMs = random.below(4) === 0 ? random.between(1, 4000) : 0;
    const expiration =
      ttlMs === 0 ? 0n : 1_790_000_000_000_000_000n + BigInt(now * UNIT_MS + ttlMs) * 1_000_000n;
    // Some writes take several sectors of the disk.
    const val = `n${this.#numbers++}`.padEnd(random.below(6) === 0 ? random.below(3000) : 0, "x");
    const request = random.pick<Partial<Request>>([
      { val },
      { val, expiration },
      { dir: true, expiration },
      { val, prevExist: true },
      { prevExist: true, refresh: true, expiration },
      { val, prevExist: false },
      { method: "POST", val, expiration },
      { method: "DELETE", recursive: true, dir: true },
      { method: "DELETE" },
    ]);
    node.request(
      (replica) => replica.requests.proposeV2({ ...EMPTY, path, ...request }),
      () => {},
    );
  }

  #change(node: SimNode): void {
    const world = this.#world;
    const { random } = world;
    const { members } = node.replica.cluster;
    // Founders are never removed, since the quorum might be lost permanently.
    const others = members.filter(({ name }) => !name.startsWith("founder"));
    // A removable member is rare, so removal is tried as often as all other changes.
    const kind = random.below(4);
    if (kind === 0 && this.#pool.nodes.length < NODES_MAX) {
      const number = ++this.#joined;
      const member = {
        ...createAddedMember([`http://joiner${number}:2380`], false, number),
        name: `joiner${number}`,
      };
      this.#pool.expect(member);
      const context = encodeMemberContext({ ...member, name: "" });
      this.#onOutcome(node, "members added", (replica) =>
        replica.requests.proposeConfChange({ type: "addNode", nodeId: member.id, context }),
      );
      return;
    }
    const target = kind <= 2 && others.length > 0 ? random.pick(others) : undefined;
    if (target !== undefined) {
      this.#onOutcome(node, "members removed", (replica) =>
        replica.requests.proposeConfChange({ type: "removeNode", nodeId: target.id, context: NO_BYTES }),
      );
      return;
    }
    if (members.length === 0) return;
    const updated = random.pick(members);
    const context = encodeMemberContext({
      ...updated,
      peerUrls: [`http://moved${++this.#numbers}:2380`],
      name: "",
      clientUrls: [],
    });
    this.#onOutcome(node, "members updated", (replica) =>
      replica.requests.proposeConfChange({ type: "updateNode", nodeId: updated.id, context }),
    );
    world.countState("members updated", 0);
  }

  #onOutcome(
    node: SimNode,
    state: "members added" | "members removed" | "members updated",
    submit: (replica: SimNode["replica"]) => number,
  ): void {
    node.request(submit, (outcome) => {
      if (outcome.type === "changed") this.#world.countState(state);
    });
  }
}

function toRequest(key: string, call: Call): Omit<Request, "id"> {
  const path = `/1${key}`;
  switch (call.type) {
    case "read":
      return { ...EMPTY, method: "QGET", path, quorum: true };
    case "write":
      return { ...EMPTY, path, val: call.value };
    case "create":
      return { ...EMPTY, path, val: call.value, prevExist: false };
    case "delete":
      return { ...EMPTY, method: "DELETE", path };
    case "compareAndSwap":
      return {
        ...EMPTY,
        path,
        val: call.value,
        prevValue: call.prevValue ?? "",
        prevIndex: call.prevIndex ?? 0,
      };
    default:
      return unreachable(call);
  }
}

function getResult(outcome: RequestOutcome): Event | V2Error {
  if (outcome.type !== "applied" || outcome.result === undefined)
    throw new Violation("answers", `a request was answered with ${outcome.type}`);
  return outcome.result;
}

function toOutcome(call: Call, result: Event | V2Error): Heard {
  if (!(result instanceof V2Error)) {
    const { value = "", modifiedIndex: index } = result.node;
    return call.type === "read" ? { type: "read", value, index } : { type: "done", index };
  }
  if (result.name === "keyNotFound") return { type: "absent" };
  if (result.name === "nodeExist") return { type: "refused", value: undefined, index: undefined };
  const actual = /^\[.* != (.*)\]$/.exec(result.cause)?.[1];
  if (result.name !== "compareFailed" || actual === undefined || call.type !== "compareAndSwap")
    throw new Violation("answers", `${call.type} was refused with ${result.name} ${result.cause}`);
  return call.prevValue === undefined
    ? { type: "refused", value: undefined, index: Number(actual) }
    : { type: "refused", value: actual, index: undefined };
}
