/**
 * An in-memory registry that applies a change in the same order as the real one: first the index, then the state, then
 * the listeners.
 */

import type { ClusterSource } from "#discovery/dns/responder.ts";
import type { ChangeListener, ClusterChange } from "#discovery/registry/change-listeners.ts";
import { type RegistryVersion, toPublishedOrNothing } from "#discovery/registry/journal.ts";
import { createDamageError, type OnDamaged } from "#discovery/registry/store.ts";
import {
  isTokenRecord,
  type MemberId,
  type OpenCluster,
  type Token,
  type TokenCluster,
  type TokenMember,
} from "#discovery/rules/cluster.ts";
import { getDnsLabel } from "#discovery/rules/dns/dns-label.ts";
import { type PublishedCluster, toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";

export interface CreateOptions {
  readonly size: number;
  readonly domain?: string | undefined;
  readonly isCustom?: boolean;
}

export class FakeDiscovery implements ClusterSource {
  index = 1;
  readonly clusters: Map<string, TokenCluster> = new Map();
  readonly #listeners = new Set<ChangeListener>();
  /** A description of each read so far. */
  readonly reads: string[] = [];
  /** If set, each read waits for this promise before it returns its result, so that a change can overtake it. */
  gate: Promise<void> | undefined;
  /** If set, reads fail with this error. */
  failure: Error | undefined;

  create(token: string, { size, domain, isCustom = false }: CreateOptions): OpenCluster {
    this.index++;
    const cluster: OpenCluster = {
      token: token as Token,
      kind: "open",
      isCustom,
      size,
      createdIndex: this.index,
      createdAt: 0,
      expiresAt: undefined,
      settings: { domain },
      members: [],
      removed: [],
      sealedIndex: undefined,
    };
    return this.#save(cluster);
  }

  /**
   * Registers a member.
   * @param value `NAME=URL[,NAME=URL…]`.
   */
  register(token: string, value: string, id?: string): OpenCluster {
    const cluster = this.#getLive(token);
    this.index++;
    const pairs = value.split(",").map((pair) => pair.split("=", 2));
    const member: TokenMember = {
      id: (id ?? (0xa1 + cluster.members.length).toString(16)) as MemberId,
      value,
      name: pairs[0]?.[0] ?? "",
      peerUrls: pairs.map(([, url]) => url ?? ""),
      createdIndex: this.index,
      registeredAt: 0,
      from: "",
      protocol: "v2",
      discoveryUrl: undefined,
      answered: true,
    };
    const members = [...cluster.members, member];
    const seals = members.length === cluster.size;
    return this.#save({ ...cluster, members, sealedIndex: seals ? this.index : cluster.sealedIndex });
  }

  /** Creates a complete cluster like the one in etcd's documentation: infra0, infra1 … at 10.0.1.10, 10.0.1.11 … */
  createExample(token: string, size: number, domain?: string): OpenCluster {
    let cluster = this.create(token, { size, domain });
    for (let n = 0; n < size; n++) cluster = this.register(token, `infra${n}=http://10.0.1.${10 + n}:2380`);
    return cluster;
  }

  remove(token: string, name: string): OpenCluster {
    const cluster = this.#getLive(token);
    this.index++;
    return this.#save({ ...cluster, members: cluster.members.filter((member) => member.name !== name) });
  }

  delete(token: string): void {
    const before = this.#getLive(token);
    this.index++;
    this.clusters.delete(token);
    this.#notify({ token: before.token, before, after: undefined });
  }

  findLive(token: Token | undefined): Promise<TokenCluster | undefined> {
    if (token === undefined) return Promise.resolve(undefined);
    return this.#read(`token ${token}`, () => this.clusters.get(token));
  }

  findByLabel(label: string): Promise<TokenCluster | undefined> {
    return this.#read(`label ${label}`, () =>
      [...this.clusters.values()].find((cluster) => getDnsLabel(cluster) === label),
    );
  }

  findByDomain(domain: string): Promise<TokenCluster | undefined> {
    return this.#read(`domain ${domain}`, () =>
      [...this.clusters.values()].find((cluster) => cluster.settings.domain === domain),
    );
  }

  hasDomainBelow(domain: string): Promise<boolean> {
    return this.#read(`below ${domain}`, () =>
      [...this.clusters.values()].some((cluster) => cluster.settings.domain?.endsWith(`.${domain}`) === true),
    );
  }

  /** Returns a copy of the current state, without a journal. */
  readVersion(onDamaged: OnDamaged): Promise<RegistryVersion> {
    const clusters = [...this.clusters.values()];
    const find = (isWanted: (cluster: TokenCluster) => boolean) =>
      Promise.resolve(toPublishedOrNothing(clusters.find(isWanted)));
    return Promise.resolve({
      index: this.index,
      find: (token) => find((cluster) => cluster.token === token),
      findByDomain: (domain) => find((cluster) => cluster.settings.domain === domain),
      all: () => this.#publishAll(clusters, onDamaged),
      countTokens: () => Promise.resolve(clusters.length),
      findChanges: () => Promise.resolve(undefined),
    });
  }

  /** Skips the records that fail their schema, as both stores do. */
  async *#publishAll(
    clusters: readonly TokenCluster[],
    onDamaged: OnDamaged,
  ): AsyncIterable<PublishedCluster> {
    for (const [at, cluster] of clusters.entries()) {
      const isIntact = await this.#read("transfer", () => isTokenRecord(cluster.token, cluster));
      if (isIntact) yield toPublishedCluster(cluster);
      else onDamaged(createDamageError("in memory", `row ${at + 1}`));
    }
  }

  checkReady(): void {}

  onChange(listener: ChangeListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  #getLive(token: string): OpenCluster {
    const cluster = this.clusters.get(token);
    if (cluster === undefined) throw new Error(`no token ${token}`);
    return requireOpen(cluster);
  }

  #save(after: OpenCluster): OpenCluster {
    const before = this.clusters.get(after.token);
    this.clusters.set(after.token, after);
    this.#notify({ token: after.token, before, after });
    return after;
  }

  #notify(change: ClusterChange): void {
    for (const listener of this.#listeners) listener(change, this.index);
  }

  async #read<T>(what: string, look: () => T): Promise<T> {
    this.reads.push(what);
    const found = look();
    await this.gate;
    if (this.failure !== undefined) throw this.failure;
    return found;
  }
}
