/** Compares the rules with a simple reference model, on random requests. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  isComplete,
  listRegisteredVoters,
  type MemberId,
  type OpenCluster,
} from "#discovery/rules/cluster.ts";
import { buildInitialClusterValue } from "#discovery/rules/current-members.ts";
import { confirmFounder } from "#discovery/rules/registration/confirm-founder.ts";
import { findPollResult } from "#discovery/rules/registration/poll-result.ts";
import { registerMember } from "#discovery/rules/registration/register-member.ts";
import { removeMember } from "#discovery/rules/registration/remove-member.ts";
import { unreachable } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { NOW, newCluster, request, rules } from "#test/unit/discovery/support/make.ts";

interface Node {
  readonly id: string;
  readonly name: string;
  readonly url: string;
  readonly index: number;
  answered: boolean;
}

/** The simplest possible model of a token. */
class Model {
  readonly size: number;
  nodes: Node[] = [];
  sealed = false;
  index = 2;

  constructor(size: number) {
    this.size = size;
  }

  register(id: string, name: string, url: string): string {
    const place = this.nodes.findIndex((node) => node.id === id);
    const held = this.nodes[place];
    if (held !== undefined) {
      if (!this.sealed && held.name !== name && held.url === url) return "url_taken";
      if (held.name !== name || held.url !== url) return "member_exists";
      if (this.sealed && place < this.size && held.answered) return "member_exists";
      held.answered = place >= this.size;
      return `repeated ${held.index} ${place}`;
    }
    if (this.nodes.length < this.size) {
      for (const node of this.nodes) {
        if (node.name === name) return node.url === url ? "discovery_url_mismatch" : "name_taken";
        if (node.url === url) return "url_taken";
      }
    }
    this.index++;
    this.nodes.push({ id, name, url, index: this.index, answered: this.sealed });
    if (this.nodes.length === this.size) this.sealed = true;
    return `created ${this.index} ${this.nodes.length - 1}`;
  }

  remove(id: string): string {
    if (!this.nodes.some((node) => node.id === id)) return "member_unknown";
    if (this.sealed) return "sealed";
    this.index++;
    this.nodes = this.nodes.filter((node) => node.id !== id);
    return "removed";
  }

  step(type: "register" | "remove" | "confirm", id: string, name: string, url: string): string {
    if (type === "register") return this.register(id, name, url);
    return type === "remove" ? this.remove(id) : this.confirm(id);
  }

  confirm(id: string): string {
    const node = this.nodes.find((candidate) => candidate.id === id);
    if (node !== undefined) node.answered = true;
    return "confirmed";
  }
}

const few = fc.integer({ min: 1, max: 6 });
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ type: fc.constant("register" as const), id: few, name: few, url: few }),
  },
  // Like etcd, use a matching ID, name and URL.
  { weight: 6, arbitrary: few.map((n) => ({ type: "register" as const, id: n, name: n, url: n })) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant("remove" as const), id: few }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant("confirm" as const), id: few }) },
);

function toMemberId(n: number): MemberId {
  return `${n}${n}` as MemberId;
}

function tryStep(work: () => string): string {
  try {
    return work();
  } catch (error) {
    if (error instanceof RefusedError) return error.code;
    throw error;
  }
}

function checkInvariants(cluster: OpenCluster, model: Model): void {
  const indexes = cluster.members.map((member) => member.createdIndex);
  expect(indexes).toEqual(model.nodes.map((node) => node.index));
  expect(indexes).toEqual(indexes.toSorted((a, b) => a - b));
  expect(new Set(cluster.members.map(({ id }) => id)).size).toBe(indexes.length);
  expect(isComplete(cluster)).toBe(model.sealed);
  expect(cluster.members.map(({ answered }) => answered)).toEqual(
    model.nodes.map(({ answered }) => answered),
  );
  const voters = listRegisteredVoters(cluster);
  expect(new Set(voters.map(({ name }) => name)).size).toBe(voters.length);
  expect(new Set(voters.flatMap(({ peerUrls }) => peerUrls)).size).toBe(voters.length);
  expect(voters.length).toBeLessThanOrEqual(cluster.size);
  expect(cluster.sealedIndex).toBe(model.sealed ? voters[cluster.size - 1]?.createdIndex : undefined);
  expect(buildInitialClusterValue(cluster)).toBe(
    model.sealed ? voters.map(({ value }) => value).join(",") : undefined,
  );
  expect(model.sealed || cluster.members.length < cluster.size).toBe(true);
}

test("the rules agree with the model on any sequence of requests", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 5 }), fc.array(step, { maxLength: 40 }), (size, steps) => {
      const model = new Model(size);
      let cluster = newCluster(size);
      let index = 2;
      for (const next of steps) {
        const before = cluster;
        const copy = structuredClone(before);
        const url = next.type === "register" ? `http://10.0.0.${next.url}:2380` : "";
        const got = tryStep(() => {
          const moment = { now: NOW, nextIndex: index + 1 };
          switch (next.type) {
            case "register": {
              const value = `m${next.name}=${url}`;
              const wanted = request(1, {
                id: toMemberId(next.id),
                value,
                from: "10.0.0.9",
                discoveryUrls: [],
              });
              const plan = registerMember(rules(), cluster, wanted, moment);
              cluster = plan.cluster;
              if (plan.created) index++;
              return `${plan.created ? "created" : "repeated"} ${plan.member.createdIndex} ${plan.rank}`;
            }
            case "remove":
              cluster = removeMember(cluster, toMemberId(next.id), moment).cluster;
              index++;
              return "removed";
            case "confirm": {
              const member = cluster.members.find(({ id }) => id === toMemberId(next.id));
              if (member !== undefined)
                cluster = confirmFounder(cluster, member.id, member.createdIndex)?.cluster ?? cluster;
              return "confirmed";
            }
            default:
              return unreachable(next);
          }
        });
        expect(got).toBe(
          model.step(next.type, toMemberId(next.id), next.type === "register" ? `m${next.name}` : "", url),
        );
        expect(before).toEqual(copy);
        expect(index).toBe(model.index);
        checkInvariants(cluster, model);
      }
    }),
    { numRuns: 1000 },
  );
});

/**
 * The client behaves like etcd's. It reads the token, waits from the index of that read, and then from the index after
 * each event. It starts over when it is cut off, and counts every event as one more peer.
 */
test("a client that reads and then long-polls ends up with exactly the current members", async () => {
  await fc.assert(
    fc.property(
      fc.array(few, { maxLength: 30 }),
      fc.array(fc.boolean(), { maxLength: 60 }),
      (nodes, turns) => {
        let cluster = newCluster(6);
        let index = 2;
        let seen: number[] | undefined;
        let waitIndex = 0;
        const poll = (): boolean => {
          if (seen === undefined) {
            seen = cluster.members.map(({ createdIndex }) => createdIndex);
            waitIndex = index + 1;
            return true;
          }
          const answer = findPollResult(cluster, undefined, waitIndex);
          if (answer.type === "none") return false;
          if (answer.type === "stale") {
            seen = undefined;
            return true;
          }
          seen.push(answer.member.createdIndex);
          waitIndex = answer.member.createdIndex + 1;
          return true;
        };
        const events = nodes.values();
        for (const mayPoll of [...turns, ...nodes.map(() => false)]) {
          if (mayPoll) {
            poll();
            continue;
          }
          const n = events.next().value;
          if (n === undefined || isComplete(cluster)) continue;
          // A registered node is deleted, and any other node registers.
          const present = cluster.members.some(({ id }) => id === toMemberId(n));
          const moment = { now: NOW, nextIndex: index + 1 };
          cluster = present
            ? removeMember(cluster, toMemberId(n), moment).cluster
            : registerMember(rules(), cluster, request(n, { id: toMemberId(n), discoveryUrls: [] }), moment)
                .cluster;
          index++;
        }
        while (poll()) expect(waitIndex).toBeLessThanOrEqual(index + 1);
        expect(seen).toEqual(cluster.members.map(({ createdIndex }) => createdIndex));
      },
    ),
    { numRuns: 2000 },
  );
});
