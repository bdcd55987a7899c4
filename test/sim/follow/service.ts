/**
 * The service with one token. The real code looks up names, looks, decides, charges the storage limit, chooses its pauses
 * and builds the records. This file stands in for the sockets, the store and the follower's timers.
 */
import { isIP } from "node:net";
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import { type LookTools, lookAtCluster } from "#discovery/follow/look-at-cluster.ts";
import { NameCache } from "#discovery/follow/name-cache.ts";
import { chooseStep, MINUTE_MS, type Pace } from "#discovery/follow/pace.ts";
import type { Decision } from "#discovery/registry/registry.ts";
import { NetworkSums } from "#discovery/registry/usage.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { type RRset, toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { editMemberList, requireEditable } from "#discovery/rules/dns/dns-token.ts";
import { editSettings } from "#discovery/rules/edit-token.ts";
import { judgeObservation } from "#discovery/rules/follow/judge-observation.ts";
import { type Followed, isFollowable } from "#discovery/rules/follow/known-members.ts";
import { confirmCluster, type LookMemory, observe } from "#discovery/rules/follow/observe.ts";
import type { TokenSettings } from "#discovery/rules/settings.ts";
import { EventLog } from "#discovery/service/event-log.ts";
import { Following } from "#discovery/service/following.ts";
import { StorageLimit } from "#discovery/service/storage-limit.ts";
import { TokenChanges } from "#discovery/service/token-changes.ts";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import { silentLogger } from "#lib/log/logger.ts";
import * as make from "#test/unit/discovery/support/make.ts";
import type { VirtualTime } from "../virtual-time.ts";
import { DOMAIN, getMachine, type Scheme } from "./etcd.ts";
import type { Network } from "./network.ts";

const STORAGE_BYTES_MAX = 64 * 2 ** 20;
/** The part of `--storage-limit` that other tokens use. A `full` registry rejects new tokens, but still has its reserve. */
const FILLED = { empty: 0, full: 0.95, "without reserve": 1 };

/** What users and alerts see of the token, besides its records. */
export interface Status {
  readonly state: string;
  readonly clusterId: string | undefined;
  /** The label of `quorate_observed_faults` under which the token counts. */
  readonly fault: string | undefined;
}

function readStatus(cluster: Followed, now: number): Status {
  const { state, fault } = judgeObservation(cluster, now);
  return { state, clusterId: cluster.observation?.clusterId, fault: fault?.kind };
}

export class Service {
  isRunning = true;
  registry: keyof typeof FILLED = "empty";
  writes = 0;
  restartedAt: number | undefined;
  /** The IDs of the clusters that other tokens have founded. */
  readonly foundedIds = new Set<string>();
  readonly #network: Network;
  readonly #time: VirtualTime;
  readonly #following: Following;
  #cluster: Followed;
  #records: readonly RRset[] | undefined;
  #status: (Status & { readonly key: string }) | undefined;
  #names: NameCache;
  #memory: LookMemory | undefined;
  #pace: Pace = { heardAt: 0, askedBy: "change", askedAt: 0 };
  #dueAt = 0;

  constructor(cluster: Followed, network: Network, time: VirtualTime) {
    this.#cluster = cluster;
    this.#network = network;
    this.#time = time;
    this.#names = new NameCache((name) => network.resolve(name));
    this.#following = new Following(this.#createChanges(), make.rules(), new EventLog(silentLogger));
  }

  /** It is only judged again after a write or a minute, because that takes as long as a look. */
  get status(): Status {
    const key = `${this.writes} ${Math.floor(this.#time.now / MINUTE_MS)}`;
    if (this.#status?.key !== key) this.#status = { key, ...readStatus(this.#cluster, this.#now) };
    return this.#status;
  }

  get records(): readonly RRset[] {
    const labels = this.#cluster.kind === "dns" ? "name" : "id";
    const site = { origin: DOMAIN, labels, taken: new Set<string>(), clientPort: undefined } as const;
    this.#records ??= buildClusterRecords(toPublishedCluster(this.#cluster), site);
    return this.#records;
  }

  /** Answers a DNS query, which brings a look. */
  query(name: string): RRset | undefined {
    const { now } = this.#time;
    if (now - this.#pace.askedAt >= MINUTE_MS && this.#dueAt > now + MINUTE_MS / 6) {
      this.#pace = { ...this.#pace, askedBy: "read", askedAt: now };
      this.#dueAt = now;
    }
    return this.records.find((set) => set.name === name);
  }

  /** Loses what it only keeps in memory. */
  restart(): void {
    const { seenAt = 0, state } = this.#cluster.observation ?? {};
    const { now } = this.#time;
    this.restartedAt = now;
    this.#memory = undefined;
    this.#names = new NameCache((name) => this.#network.resolve(name));
    this.#network.resolved.clear();
    this.#pace = {
      heardAt: state === "seen" ? now : seenAt - make.NOW,
      askedBy: undefined,
      askedAt: -MINUTE_MS,
    };
    this.#dueAt = now;
  }

  set(settings: TokenSettings): void {
    this.#edit(editSettings(this.#cluster, settings).state);
  }

  /** Adds a member to a DNS token's list, or removes it. */
  setMember(name: string, peerUrl: string | undefined): void {
    this.#edit(editMemberList(make.rules(), requireEditable(this.#cluster), { name, peerUrl }).cluster);
  }

  /** The owner confirms a cluster in the console. Returns false if the token does not offer it. */
  confirm(clusterId: string): boolean {
    const confirmed = confirmCluster(this.#cluster, clusterId);
    if (confirmed !== undefined) this.#edit(confirmed);
    return confirmed !== undefined;
  }

  /** The owner runs `quorate token sync --switch-cluster`, and has got these answers. */
  switchCluster(answers: readonly PeerAnswer[]): void {
    const { observation } = observe(this.#cluster, { answers, sync: "any", now: this.#now });
    this.#edit({ ...this.#cluster, observation });
  }

  /** Returns whether it has looked. */
  async lookIfDue(): Promise<boolean> {
    const tick = this.#time.now;
    if (!this.isRunning || tick < this.#dueAt || this.#cluster.settings.follow === false) return false;
    for (const name of this.#network.deadNames) void this.#lookUp(name);
    const find = (id: string) => Promise.resolve(this.foundedIds.has(id) ? ("other" as Token) : undefined);
    const tools = {
      asker: this.#createAsker(),
      founded: { find },
      needsVersion: () => false,
      memory: this.#memory,
    };
    const look = await lookAtCluster(this.#cluster, tools, { now: this.#now, tick });
    const result = look && (await this.#following.recordLook(this.#cluster, look, this.#memory));
    if (result?.outcome === "seen") this.#pace.heardAt = tick;
    this.#memory = result?.memory;
    this.#dueAt = tick + ((result && chooseStep(this.#pace, result, tick, tick))?.pauseMs ?? Infinity);
    return true;
  }

  get #now(): number {
    return make.NOW + this.#time.now;
  }

  #edit(cluster: Followed): void {
    const { now } = this.#time;
    if (cluster.settings.follow === false) this.#memory = undefined;
    this.#store(cluster);
    this.#pace = { heardAt: now, askedBy: "change", askedAt: now };
    this.#dueAt = now;
  }

  #store(cluster: Followed): void {
    this.#cluster = cluster;
    this.#records = undefined;
    this.writes++;
  }

  /** The cache sets its one timer before `lookUp` returns, so that is all the time for which it needs a virtual one. */
  #lookUp(name: string): Promise<readonly string[] | undefined> {
    const real = globalThis.setTimeout;
    const virtual = (run: () => void, ms: number) => ({ unref: () => this.#time.after(ms, run) });
    Object.assign(globalThis, { setTimeout: virtual });
    try {
      return this.#names.lookUp(name);
    } finally {
      globalThis.setTimeout = real;
    }
  }

  #createAsker(): LookTools["asker"] {
    const resolve = async (host: string) => (isIP(host) === 0 ? (await this.#lookUp(host))?.[0] : host);
    const asked = new Set<string>();
    const askPeer = async (url: string): Promise<PeerAnswer> => {
      asked.add(url);
      const address = await resolve(new URL(url).hostname);
      const reply = address === undefined ? "unasked" : this.#network.askPeer(getMachine(address));
      if (typeof reply === "object") return { url, cluster: reply };
      if (reply !== "timeout") asker[reply].push(url);
      return { url, failure: reply };
    };
    const asker: LookTools["asker"] = {
      answers: [],
      locked: [],
      refused: [],
      unasked: [],
      versions: new Map(),
      askForMembers: async (urls) => {
        asker.answers.push(...(await Promise.all([...new Set(urls).difference(asked)].map(askPeer))));
      },
      askForVersions: () => Promise.resolve(),
      askClientPort: async (url, wantsUser) => {
        const { protocol, hostname, port } = new URL(url);
        const address = await resolve(hostname);
        if (address === undefined) return { type: "unclear" };
        const scheme = protocol.slice(0, -1) as Scheme;
        return this.#network.askClient({ scheme, address, port: Number(port) }, wantsUser);
      },
      lookUp: (name) => this.#lookUp(name),
    };
    return asker;
  }

  /** The store and the clock only have what `TokenChanges.apply` needs of them. */
  #createChanges(): TokenChanges {
    const sums = new NetworkSums();
    sums.total.baseBytes = STORAGE_BYTES_MAX;
    const getSpace = () => ({ capacity: undefined, used: FILLED[this.registry] * STORAGE_BYTES_MAX });
    const usage = Object.defineProperty({ sums }, "space", { get: getSpace });
    const limits = { storageBytesMax: STORAGE_BYTES_MAX, trustsClients: true };
    const update = (_token: Token, decide: (stored: Followed, index: number) => Decision<unknown>) => {
      const { result, states } = decide(this.#cluster, this.writes);
      const state = states?.at(-1);
      if (isFollowable(state)) this.#store(state);
      return Promise.resolve({ result, index: this.writes });
    };
    return new TokenChanges({
      registry: { update },
      rules: make.rules(),
      clock: { read: () => ({ earliest: this.#now, latest: this.#now }) },
      storage: new StorageLimit(usage as never, limits, () => this.#time.now),
      events: new EventLog(silentLogger),
      stopping: new AbortController().signal,
    } as never);
  }
}
