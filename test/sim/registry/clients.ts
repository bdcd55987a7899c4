/** Members that behave like etcd's discovery client, and operators. Every request goes to any front end. */

import {
  listRegisteredVoters,
  type MemberId,
  type Token,
  type TokenMember,
} from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import type { TokenLookup } from "#discovery/service/live-tokens.ts";
import type { StoredRegistration } from "#discovery/service/service.ts";
import { check } from "./ledger.ts";
import type { RegistryWorld } from "./world.ts";

export const DOMAIN = "a.example.com";
const CUSTOM = "discovery/reused" as Token;
/** Polls never time out, so a lost wake-up stops the run. */
const POLL_MS = 3_600_000;

export class Clients {
  readonly #world: RegistryWorld;
  #requests = 0;

  constructor(world: RegistryWorld) {
    this.#world = world;
  }

  async formCluster(): Promise<void> {
    const world = this.#world;
    const size = world.random.between(1, 5);
    const cluster = await world.request("new", ({ discovery }) => discovery.create({ size }));
    if (typeof cluster === "string") return this.formCluster();
    const { token } = cluster;
    const spreadMs = world.random.pick([1, 300, 4000]);
    const members = Array.from({ length: size + world.random.below(3) }, async (_, n) => {
      await world.time.sleep(world.random.below(spreadMs));
      const seen = joinNames(await this.#join(token, n + 1));
      const stored = joinNames(
        listRegisteredVoters(world.ledger.clusters.get(token) ?? requireOpen(cluster)),
      );
      check(seen === stored, "same-list", `m${n + 1} starts with ${seen}, but the cluster is ${stored}`);
      if (seen.split(",").includes(`m${n + 1}`)) await this.#registerWiped(token, n + 1);
    });
    await Promise.all([...members, this.#removeMembers(token, size, spreadMs)]);
    world.states.add("clusters formed");
  }

  /** Claims the domain and gives it up again. */
  async competeForDomain(): Promise<void> {
    const world = this.#world;
    while (world.isFaulty) {
      const owner = await world.request("claim", ({ discovery }) =>
        discovery.create({ size: 1, settings: { domain: DOMAIN } }),
      );
      if (owner === "domain_taken") world.states.add("domains refused");
      await world.time.sleep(world.random.below(1500));
      if (typeof owner === "string") continue;
      while (world.ledger.listOwners(DOMAIN).includes(owner.token))
        await world.request("release", ({ discovery }) => discovery.deleteToken(owner.token));
    }
  }

  /** Creates, fills, deletes and forgets one custom token again and again. */
  async reuseCustomToken(): Promise<void> {
    const world = this.#world;
    const tombstone = { kind: "tombstone", token: CUSTOM, reason: "deleted", at: 0, forgetAt: 0 } as const;
    while (world.isFaulty) {
      await world.request("create custom", ({ discovery }) => discovery.createCustom(CUSTOM, { size: 2 }));
      await this.#register(CUSTOM, world.random.between(1, 3));
      await this.#read(CUSTOM);
      await world.request("delete and forget", async ({ registry }) => {
        await registry.update(CUSTOM, () => ({ result: undefined, states: [tombstone], events: 1 }));
        await registry.runHousekeeping(async (tokens) =>
          world.states.add("tombstones forgotten", await tokens.forget(0, 50)),
        );
        return {};
      });
      await world.time.sleep(world.random.below(1500));
    }
  }

  async #join(token: Token, n: number): Promise<readonly TokenMember[]> {
    let isRegistered = false;
    let wasConfirmed = false;
    for (;;) {
      if (!isRegistered) {
        const result = await this.#register(token, n);
        check(
          result !== "member_exists" || wasConfirmed,
          "survivable-answer",
          `m${n} was refused as a duplicate of itself`,
        );
        if (typeof result !== "string") {
          if (this.#isRestarted()) continue;
          await this.#confirm(token, result.member);
          wasConfirmed = true;
          if (this.#isRestarted()) continue;
        } else if (result !== "member_exists") continue;
      }
      const found = await this.#read(token);
      if (typeof found === "string") continue;
      check(found.type === "live", "acked-is-durable", `${token} is ${found.type}`);
      const { members, size } = requireOpen(found.cluster);
      isRegistered = members.length >= size || members.some(({ id }) => id === String(n));
      const list = isRegistered ? await this.#awaitOthers(token, [...members], size, found.index) : undefined;
      if (list !== undefined) return list;
    }
  }

  /** Decides whether a member exits at this point, and registers again. */
  #isRestarted(): boolean {
    return this.#world.isFaulty && this.#world.random.chance(250);
  }

  /** Watches the member's own key until a front end answers. */
  async #confirm(token: Token, { id, createdIndex }: TokenMember): Promise<void> {
    for (;;) {
      const result = await this.#world.request(`confirm ${token} m${id}`, ({ discovery }) =>
        discovery.confirm(token, id, createdIndex),
      );
      if (typeof result !== "string") return;
    }
  }

  /** Registers a founder that has run and lost its data. */
  async #registerWiped(token: Token, n: number): Promise<void> {
    const result = await this.#register(token, n);
    check(typeof result === "string", "starts-once", `m${n} has run, and was allowed to register again`);
    if (result === "member_exists") this.#world.states.add("wiped founders rejected");
  }

  /** Waits for the other members. Returns undefined if the member must read the token again. */
  async #awaitOthers(
    token: Token,
    members: TokenMember[],
    size: number,
    index: number,
  ): Promise<TokenMember[] | undefined> {
    const world = this.#world;
    const poll = { token, id: undefined, waitIndex: index + 1, timeoutMs: POLL_MS };
    while (members.length < size) {
      const outcome = await world.request(`wait ${token} ${poll.waitIndex}`, ({ discovery, machine }) =>
        discovery.wait({ ...poll, signal: machine.lifetime.signal }),
      );
      if (typeof outcome === "string" || outcome.type === "quiet") continue;
      check(outcome.type !== "gone", "acked-is-durable", `${token} is gone`);
      world.states.add(outcome.type === "event" ? "polls answered" : "polls cut off");
      if (outcome.type === "stale") return undefined;
      members.push(outcome.member);
      poll.waitIndex = outcome.member.createdIndex + 1;
    }
    return members.slice(0, size);
  }

  async #removeMembers(token: Token, size: number, spreadMs: number): Promise<void> {
    const world = this.#world;
    for (let left = world.random.below(6); left > 0; left--) {
      await world.time.sleep(world.random.below(spreadMs) >> 2);
      const id = String(world.random.between(1, size)) as MemberId;
      await world.request(`remove ${token} m${id}`, ({ discovery }) => discovery.deleteMember(token, id));
    }
  }

  async #register(token: Token, n: number): Promise<StoredRegistration | string> {
    const world = this.#world;
    const from = `10.1.${++this.#requests >> 8}.${this.#requests & 255}`;
    const request = { token, from, id: String(n) as MemberId, value: `m${n}=http://10.0.0.${n}:2380` };
    const result = await world.request(`register ${token} m${n}`, ({ discovery }) =>
      discovery.register({ ...request, protocol: "v2", discoveryUrls: [] }),
    );
    if (typeof result !== "string") {
      world.ledger.onRegistered(result);
      if (!result.created) world.states.add("repeated registrations");
    } else if (result !== "died" && result !== "registry_uncertain") world.ledger.onFailed(from);
    return result;
  }

  #read(token: Token): Promise<TokenLookup | string> {
    const { ledger } = this.#world;
    return this.#world.request(`read ${token}`, async ({ discovery, machine }) => {
      const floor = ledger.getReportedIndex(token);
      const found = await discovery.tokens.find(token);
      ledger.onRead(token, found, floor, machine.failedCalls > 0);
      return found;
    });
  }
}

function joinNames(members: readonly TokenMember[]): string {
  return members.map(({ name }) => name).join();
}
