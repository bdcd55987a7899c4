/** A token whose cluster runs in a `Lan`. The real code looks, decides and builds the records, on a clock that tests move. */
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import { lookAtCluster } from "#discovery/follow/look-at-cluster.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { type RRset, toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { editSettings } from "#discovery/rules/edit-token.ts";
import { getObservedCondition } from "#discovery/rules/follow/condition.ts";
import { findFollowWarnings } from "#discovery/rules/follow/follow-warnings.ts";
import { judgeObservation } from "#discovery/rules/follow/judge-observation.ts";
import { type Followed, listKnownMembers } from "#discovery/rules/follow/known-members.ts";
import { type LookMemory, observe } from "#discovery/rules/follow/observe.ts";
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import type { CreateRequest } from "#discovery/rules/requests.ts";
import type { TokenSettings } from "#discovery/rules/settings.ts";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId, toNumericId } from "#etcd-api/proto/member-id.ts";
import * as make from "#test/unit/discovery/support/make.ts";
import { type Group, Lan } from "./lan.ts";

export const DOMAIN = "etcd.example.com";
/** The pause between two looks at a live cluster. */
export const LOOK_MS = 10_000;

export interface Boot {
  readonly kind?: "open" | "dns";
  readonly size?: number;
  readonly peerPort?: number;
  readonly peerScheme?: "http" | "https";
  readonly settings?: CreateRequest["settings"];
  readonly describe?: (n: number) => Partial<Member>;
}

export class WatchedToken {
  readonly lan: Lan;
  /** The cluster that has booted from this token, on the machines from 1 on. */
  readonly founders: Group;
  cluster: Followed;
  now = make.NOW;
  /** What the system's clock is ahead of the one that never jumps. */
  clockJumpMs = 0;
  writes = 0;
  /** Every URL that has been asked so far. */
  readonly asked: string[] = [];
  /** The answers of the last look. */
  answers: readonly PeerAnswer[] = [];
  readonly #claimedIds = new Set<string>();
  #memory: LookMemory | undefined;

  constructor({ kind = "open", size = 3, peerPort, peerScheme, settings, describe }: Boot = {}) {
    const lan = new Lan(peerPort, peerScheme);
    const machines = Array.from({ length: size }, (_, at) => at + 1);
    const getId = (n: number) =>
      computeDiscoveryMemberId([lan.getPeerUrl(n)], `${make.BASE_URL}/${make.TOKEN}`);
    const listed = machines.map((n) => ({ name: `m${n}`, peerUrl: lan.getPeerUrl(n) }));
    const requests = machines.map((n) =>
      make.request(n, { id: getId(n), value: `m${n}=${lan.getPeerUrl(n)}` }),
    );
    this.lan = lan;
    this.founders = lan.found(machines, (n) => ({ id: toNumericId(getId(n)), ...describe?.(n) }));
    this.cluster =
      kind === "dns"
        ? make.newDnsCluster(listed, { settings: { domain: DOMAIN, ...settings } })
        : make.withRegistrations(
            make.newCluster(size, { settings: { domain: DOMAIN, ...settings } }),
            ...requests,
          );
  }

  /** Says that this cluster has booted from another token. */
  claim({ clusterId }: Group): void {
    this.#claimedIds.add(formatId(clusterId));
  }

  /** Edits the token's settings, as its owner would. */
  set(settings: TokenSettings): void {
    this.cluster = editSettings(this.cluster, settings).state;
  }

  /** The service loses what it only keeps in memory. */
  restartService(): void {
    this.#memory = undefined;
  }

  async look(): Promise<void> {
    const answers: PeerAnswer[] = [];
    const locked: string[] = [];
    const refused: string[] = [];
    const askForMembers = (addresses: readonly string[]): Promise<void> => {
      for (const url of addresses) {
        if (answers.some((it) => it.url === url)) continue;
        this.asked.push(url);
        const cluster = this.lan.ask(url);
        if (cluster === "locked") locked.push(url);
        if (cluster === "refused") refused.push(url);
        answers.push(typeof cluster === "object" ? { url, cluster } : { url, failure: "no answer" });
      }
      return Promise.resolve();
    };
    const asker = {
      answers,
      locked,
      refused,
      unasked: [],
      versions: new Map(),
      askForMembers,
      askForVersions: () => Promise.resolve(),
      askClientPort: (url: string, wantsUser: boolean) => {
        this.asked.push(wantsUser ? `${url} health` : url);
        return Promise.resolve(this.lan.askClient(url, wantsUser));
      },
      lookUp: (name: string) => Promise.resolve(this.lan.hosts.get(name)),
    };
    const founded = {
      find: (id: string) => Promise.resolve(this.#claimedIds.has(id) ? ("other" as Token) : undefined),
    };
    const tools = { asker, founded, needsVersion: () => false, memory: this.#memory };
    const look = await lookAtCluster(this.cluster, tools, {
      now: this.now + this.clockJumpMs,
      tick: this.now,
    });
    this.answers = answers;
    if (look === undefined) return;
    const { observation, memory } = observe(this.cluster, look, this.#memory);
    this.#memory = memory;
    if (observation === this.cluster.observation) return;
    this.writes++;
    this.cluster = { ...this.cluster, observation };
  }

  /** Lets time pass, with a look at the end of every ten seconds. */
  async pass(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds * 1000; passed += LOOK_MS) {
      this.now += LOOK_MS;
      await this.look();
    }
  }

  get records(): readonly RRset[] {
    const labels = this.cluster.kind === "dns" ? "name" : "id";
    const site = { origin: DOMAIN, labels, taken: new Set<string>(), clientPort: undefined } as const;
    return buildClusterRecords(toPublishedCluster(this.cluster), site);
  }

  /** Returns a service's SRV records as a resolver would follow them. */
  resolve(service: string): { readonly target: string; readonly endpoint: string }[] {
    const { records } = this;
    const find = (name: string) => records.find((set) => set.name === name);
    const set = find(`${service}._tcp.${DOMAIN}`);
    return (set?.type === "SRV" ? set.data : []).map(({ target, port }) => {
      const host = find(target);
      return { target, endpoint: `${host?.type === "A" ? host.data.join() : target}:${port}` };
    });
  }

  /** Where clients are sent, as sorted `ADDRESS:PORT`. */
  get clients(): string[] {
    return this.resolve("_etcd-client")
      .map(({ endpoint }) => endpoint)
      .toSorted();
  }

  get state(): string {
    return judgeObservation(this.cluster, this.now).state;
  }

  get conditions(): Record<string, string> {
    const { cluster } = this;
    return Object.fromEntries(
      listKnownMembers(cluster).map((it) => [it.name, getObservedCondition(cluster.observation, it)]),
    );
  }

  /** What a user can see of the token. */
  get shown() {
    const { clients, state, conditions, warnings } = this;
    return { clients, state, conditions, warnings };
  }

  get warnings(): string[] {
    return findFollowWarnings(make.rules(), this.cluster);
  }
}
