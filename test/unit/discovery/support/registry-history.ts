/** Sends random requests to a service, and keeps a plain model of what its clients must see afterwards. */

import assert from "node:assert/strict";
import type { Registry } from "#discovery/registry/registry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { computeHashedLabel } from "#discovery/rules/dns/dns-label.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { Random } from "#test/sim/random.ts";
import { SEED } from "#test/support/seed.ts";
import { getNodeId, HOUR_MS, listClusters, NOW, request } from "./make.ts";
import { newNumberedCluster } from "./numbered.ts";

const TTL_MS = HOUR_MS;
const SIZE = 2;
const CUSTOM_TOKENS = ["custom/a", "custom/b"] as Token[];

interface ModelToken {
  readonly token: Token;
  readonly domain?: string | undefined;
  readonly idempotencyHash?: string | undefined;
  members: number[];
  /** Infinite for a token that owns a domain. */
  endsAt: number;
  end: "expired" | "deleted";
}

/** A line for each token that is not unknown, sorted. */
export type VisibleTokens = readonly string[];

export class RegistryHistory {
  readonly random = new Random(SEED);
  readonly #tokens = new Map<Token, ModelToken>();
  /** The highest index that each token had during `writePast`. */
  readonly #pastIndexes = new Map<Token, number>();
  /** The state before the request that is under way. */
  #before: VisibleTokens | undefined;
  #now = NOW;
  #count = 0;

  /** The states that a crash may leave now. */
  readonly model = (): VisibleTokens[] => [...(this.#before ? [this.#before] : []), this.#describeModel()];

  start(registry: Registry): Promise<Discovery> {
    return createDiscovery({
      registry,
      now: () => this.#now,
      monotonicNow: () => this.#now,
      mintToken: () => newNumberedCluster(this.#count).token,
      tokenTtlMs: TTL_MS,
      allowedDomains: ["example.com"],
      gcIntervalMs: 0,
      gcBatchSize: 1,
    });
  }

  /** Leaves live, expired and deleted tokens, and some that are due to be forgotten. The time stands still afterwards. */
  async writePast(discovery: Discovery): Promise<void> {
    for (let period = 0; period < 3; period++) {
      // The last period's tokens are still live, and the first one's are long gone.
      if (period > 0) this.#now += TTL_MS;
      if (period === 0) for (const token of CUSTOM_TOKENS) await this.#createCustom(discovery, token);
      for (let count = 0; count < 5; count++) await this.sendRequest(discovery);
      await this.#mint(discovery);
    }
    await discovery.saveTime();
    for (const token of CUSTOM_TOKENS) {
      const { index } = await discovery.tokens.find(token);
      this.#pastIndexes.set(token, index);
    }
  }

  async sendRequest(discovery: Discovery): Promise<void> {
    const { random } = this;
    const live = this.#live;
    const requests = [
      () => this.#mint(discovery),
      // The first custom token is left alone, so that it is always forgotten in the end.
      ...CUSTOM_TOKENS.slice(1)
        .filter((token) => !live.some((each) => each.token === token))
        .map((token) => () => this.#createCustom(discovery, token)),
    ];
    const chosen = live.filter(({ token }) => token !== CUSTOM_TOKENS[0]);
    if (chosen.length > 0) requests.push(...this.#listChanges(discovery, random.pick(chosen)));
    await random.pick(requests)();
  }

  /** Reads every token in every way that a client can, which must all agree. */
  async read(discovery: Discovery, registry: Registry): Promise<VisibleTokens> {
    const lines: string[] = [];
    const live: Token[] = [];
    for (const { token, domain, idempotencyHash } of this.#tokens.values()) {
      const found = await discovery.tokens.find(token);
      const label = computeHashedLabel(token);
      const owner = found.type === "live" ? token : undefined;
      if (label !== undefined) assert.equal((await discovery.tokens.findByLabel(label))?.token, owner);
      if (domain !== undefined) assert.equal((await discovery.tokens.findByDomain(domain))?.token, owner);
      if (found.type === "unknown") continue;
      if (idempotencyHash !== undefined)
        assert.equal(await registry.findTokenByIdempotencyHash(idempotencyHash), token);
      if (found.type === "gone") lines.push(`${token} ${found.tombstone.reason} at ${found.tombstone.at}`);
      else {
        const { members, expiresAt = Infinity } = requireOpen(found.cluster);
        lines.push(`${token} has [${members.map(({ name }) => name).join()}] until ${expiresAt}`);
        live.push(token);
      }
    }
    const listed = (await listClusters(discovery)).map(({ token }) => token);
    assert.deepEqual(listed.toSorted(), live.toSorted());
    return lines.toSorted();
  }

  /** Starts a service, runs `work` in it, reads the tokens and stops the service. */
  async restart(registry: Registry, work?: (discovery: Discovery) => Promise<void>): Promise<VisibleTokens> {
    const discovery = await this.start(registry);
    try {
      await work?.(discovery);
      const visible = await this.read(discovery, registry);
      await this.#checkIndexes(discovery);
      return visible;
    } finally {
      await discovery.close();
    }
  }

  /** A member that still waits on an earlier token of the same name must not miss the events of the new one. */
  async #checkIndexes(discovery: Discovery): Promise<void> {
    for (const [token, pastIndex] of this.#pastIndexes) {
      const found = await discovery.tokens.find(token);
      const created = found.type !== "live";
      const { index } = created ? await discovery.createCustom(token, { size: SIZE }) : found;
      assert.ok(index >= pastIndex + (created ? 1 : 0), `${token} has index ${index} after ${pastIndex}`);
    }
  }

  get #live(): ModelToken[] {
    return [...this.#tokens.values()].filter(({ endsAt }) => this.#now < endsAt);
  }

  #describeModel(): VisibleTokens {
    return [...this.#tokens.values()]
      .filter(({ endsAt }) => this.#now < endsAt + TTL_MS)
      .map(({ token, members, endsAt, end }) =>
        this.#now < endsAt
          ? `${token} has [${members.map((n) => `m${n}`).join()}] until ${endsAt}`
          : `${token} ${end} at ${endsAt}`,
      )
      .toSorted();
  }

  #mint(discovery: Discovery): Promise<void> {
    const n = ++this.#count;
    const { token } = newNumberedCluster(n);
    const domain = this.random.chance(250) ? `d${n}.example.com` : undefined;
    const idempotencyHash = this.random.chance(500) ? String(n).padStart(64, "0") : undefined;
    const endsAt = domain === undefined ? this.#now + TTL_MS : Infinity;
    return this.#change(
      () => this.#tokens.set(token, { token, domain, idempotencyHash, members: [], endsAt, end: "expired" }),
      () => discovery.create({ size: SIZE, settings: { domain }, idempotencyHash }),
    );
  }

  #createCustom(discovery: Discovery, token: Token): Promise<void> {
    return this.#change(
      () => this.#tokens.set(token, { token, members: [], endsAt: this.#now + TTL_MS, end: "expired" }),
      () => discovery.createCustom(token, { size: SIZE }),
    );
  }

  #listChanges(discovery: Discovery, model: ModelToken): (() => Promise<void>)[] {
    const { token, members, endsAt } = model;
    const n = ++this.#count;
    const [first] = members;
    const deleteToken = () =>
      this.#change(
        () => Object.assign(model, { endsAt: this.#now, end: "deleted" }),
        () => discovery.deleteToken(token),
      );
    const register = () =>
      this.#change(
        () => members.push(n),
        () => discovery.register(request(n, { token })),
      );
    const extend = () =>
      this.#change(
        () => (model.endsAt += TTL_MS),
        () => discovery.extend(token, TTL_MS),
      );
    const changes = [deleteToken, register, register];
    if (endsAt < Infinity) changes.push(extend);
    if (first !== undefined && members.length < SIZE)
      changes.push(() =>
        this.#change(
          () => members.shift(),
          () => discovery.deleteMember(token, getNodeId(first)),
        ),
      );
    return changes;
  }

  async #change(changeModel: () => unknown, send: () => Promise<unknown>): Promise<void> {
    this.#before = this.#describeModel();
    changeModel();
    await send();
    this.#before = undefined;
  }
}
