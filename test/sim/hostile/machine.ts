/**
 * One machine, from its empty disk until the loss of that disk. It runs the real `Founding`, `Replacement` and reporter,
 * and checks their decisions against the truth.
 */

import { Founding, type PeerView } from "#agent/membership/founding.ts";
import { reportMemory } from "#agent/token/report-memory.ts";
import { keepReporting } from "#agent/upkeep/keep-reporting.ts";
import type { InitialCluster } from "#client/registration/initial-cluster.ts";
import type { SignedToken } from "#client/signed/signed-token.ts";
import type { VerifiedState } from "#client/signed/verify-state.ts";
import { foundCluster } from "#etcd/members/founding.ts";
import { must } from "#lib/assert.ts";
import { messageOf, RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { read } from "#test/support/hostile/hostile-service.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { isNewer, type Report } from "#wire/signed/messages.ts";
import { Crash, JoinProcess } from "../join/join-process.ts";
import { type ModelMember, REPLACE_AFTER_MS } from "../join/model-cluster.ts";
import { check } from "../registry/ledger.ts";
import { Site } from "./site.ts";
import { type HostileWorld, SETTLED_MS, START, type Started, WINDOW_MS } from "./world.ts";

/** Checking signatures takes most of a run's time, so a waiting machine reads the token less often than a real one. */
const POLL_MS = 2000;

export class Machine {
  readonly #world: HostileWorld;
  readonly #self: { name: string; peerUrls: string[]; joinOnly: boolean };
  readonly #url: string;
  readonly #isAtOldAddress: boolean;
  // The disk holds these three.
  #nonce: string | undefined;
  #started: Started | undefined;
  readonly #memory: ReturnType<typeof reportMemory>;
  /** The reports that the service has shown: to this process while it has no member, and then to this disk. */
  #shown: Report[] = [];
  #views: readonly PeerView[] = [];
  #isDiskLost = false;

  constructor(world: HostileWorld, name: string) {
    this.#world = world;
    this.#url = `http://${name}:2380`;
    this.#self = { name, peerUrls: [this.#url], joinOnly: world.random.chance(100) };
    this.#memory = reportMemory(world.key.token);
    this.#isAtOldAddress = world.addresses.has(this.#url);
    world.addresses.set(this.#url, undefined);
  }

  /** Starts the same command after every exit, until the disk is lost or the machine is not needed. */
  async run(): Promise<void> {
    const { time, random, states } = this.#world;
    for (;;) {
      try {
        this.#started ??= await this.#prepare();
        if (this.#started === undefined) return states.add("full");
        await this.#runMember(this.#started);
      } catch (error) {
        if (!(error instanceof Crash || error instanceof RefusedError)) throw error;
        this.#note(`exits: ${messageOf(error)}`);
        if (error instanceof RefusedError && error.code === "bad_signature") states.add("forgeryRefused");
        if (error instanceof RefusedError && error.code === "founding_ended") states.add("windowEnded");
      }
      this.#set(this.#isDiskLost ? "gone" : "down");
      if (this.#isDiskLost) return;
      await time.sleep(random.between(POLL_MS, random.pick([5000, 2 * REPLACE_AFTER_MS])));
    }
  }

  /** @returns undefined if the cluster is full. */
  async #prepare(): Promise<Started | undefined> {
    const { time, random } = this.#world;
    this.#shown = [];
    const founding = new Founding(this.#self, {
      token: this.#connect(() => this.#travel()),
      probe: { views: (urls) => this.#probe(urls) },
      mark: {
        read: () => this.#nonce,
        create: () => (this.#nonce = String(random.below(1e9)).padStart(32, "0")),
        remove: () => (this.#nonce = undefined),
      },
      clock: {
        now: () => time.now,
        date: () => START + time.now,
        sleep: (ms) => time.sleep(Math.max(ms, POLL_MS)),
      },
      logger: { info: (_, fields) => this.#note(String(fields["reason"])) },
    });
    const beginning = await founding.begin();
    if (beginning.type === "found") return this.#found(beginning.cluster);
    for (let { report } = beginning; ; report = (await founding.reread()) ?? report) {
      const isOld = this.#shown.some((other) => isNewer(other, report));
      check(!isOld, "reports-advance", `${this.#url} goes back to report ${report.sequence}`);
      const views = await this.#probe(report.members.flatMap(({ peerUrls }) => peerUrls));
      const site = this.#world.sites.get(BigInt(`0x${report.clusterId}`));
      if (site?.cluster.hasQuorum && views.some(({ clusterId }) => clusterId === site.id))
        return this.#join(site, report.size);
      await time.sleep(5 * POLL_MS);
    }
  }

  async #found({ members, token }: InitialCluster): Promise<Started> {
    const world = this.#world;
    const founded = foundCluster(members, token);
    const urls = founded.members.flatMap(({ peerUrls }) => peerUrls);
    const says = `${this.#url} founds ${formatId(founded.id)} with ${urls.join()}`;
    this.#note(says);
    check(world.time.now <= WINDOW_MS, "inside-the-window", says);
    check(!this.#self.joinOnly, "join-only", says);
    check(founded.members.length === world.size && urls.includes(this.#url), "full-size", says);
    for (const url of urls) check(world.addresses.has(url), "no-foreign-member", says);
    const own = must(
      founded.members.find(({ peerUrls }) => peerUrls.includes(this.#url)),
      () => says,
    ).id;
    const reported = this.#shown.reduce<Report | undefined>((a, b) => (isNewer(b, a) ? b : a), undefined);
    check(reported === undefined || reported.clusterId === formatId(founded.id), "no-known-rival", says);
    for (const view of this.#views) {
      check(view.clusterId === founded.id, "no-known-rival", says);
      check(
        view.members.some(({ id }) => id === own),
        "not-removed",
        says,
      );
    }
    // etcd writes its log before it votes.
    await this.#travel(100);
    const site = world.sites.get(founded.id) ?? new Site(world, founded);
    if (!world.sites.has(site.id)) world.states.add(world.sites.size === 0 ? "founded" : "splitInsideWindow");
    world.sites.set(site.id, site);
    check(world.sites.size === 1 || !world.isFaithful, "one-cluster", says);
    check(!site.started.has(own), "votes-once", `${says}, and its member has had another disk`);
    return this.#start(site, own);
  }

  async #join(site: Site, size: number): Promise<Started | undefined> {
    const { time, states } = this.#world;
    const self = { ...this.#self, size, replaceAfterMs: REPLACE_AFTER_MS };
    const entry = await new JoinProcess(site, this.#url).replacement.enter(self);
    if (entry.type === "full") return undefined;
    await this.#travel();
    states.add(time.now <= WINDOW_MS ? "joinedInsideWindow" : "joinedAfterWindow");
    if (this.#isAtOldAddress) states.add("joinedAtOldAddress");
    return this.#start(site, entry.memberId);
  }

  #start(site: Site, id: bigint): Started {
    site.started.add(id);
    this.#nonce = undefined;
    this.#shown = [];
    const member = site.cluster.members.find((each) => each.id === id) ?? this.#discard();
    member.name = this.#self.name;
    return { site, member };
  }

  async #runMember(started: Started): Promise<never> {
    const world = this.#world;
    const { time } = world;
    const { site, member } = started;
    world.addresses.set(this.#url, started);
    world.memories.set(member, this.#memory);
    this.#set("up");
    if (member.isLearner) await new JoinProcess(site, this.#url, member).replacement.finish(this.#self);
    const readCluster = async (): Promise<ReturnType<Site["read"]>> =>
      site.read(await Promise.resolve(member));
    const sleep = async (ms: number): Promise<void> => {
      await time.sleep(ms);
      // A machine that cannot serve is replaced by its group.
      if (!site.cluster.members.includes(member)) this.#discard();
      if (time.now > SETTLED_MS && site !== (world.followed ?? site)) this.#discard();
      this.#set(world.strikes("cut", member.state === "cut" ? 900 : 30) ? "cut" : "up");
      this.#mayCrash(time.now <= WINDOW_MS ? world.earlyPermille : this.#isSpare(started) ? 30 : 0);
    };
    const token = this.#connect(() => this.#travel(0));
    const logger = {
      ...silentLogger,
      warn: (_: string, fields?: object) => this.#note(Object.values(fields ?? {}).join()),
    };
    return keepReporting({ token, readCluster, memory: this.#memory }, sleep, logger);
  }

  /** Watches what the real client sends and receives. */
  #connect(travel: () => Promise<void>): SignedToken {
    const token = this.#world.connect(this.#url, travel);
    const [get, post] = [token.read.bind(token), token.post.bind(token)];
    const see = (state: VerifiedState): VerifiedState => {
      if (state.report !== undefined) this.#shown.push(state.report);
      return state;
    };
    token.read = () => get().then(see);
    token.post = (sent) => {
      const message = "signature" in sent ? read(sent) : undefined;
      if (message?.purpose !== "report") return post(sent).then(see);
      const { resizedAt = 0, clusterId } = message;
      for (const other of this.#shown) {
        const isBack = (other.resizedAt ?? 0) - resizedAt || (isNewer(message, other) ? 0 : 1);
        check(
          isBack <= 0,
          "reports-advance",
          `${this.#url} signs a report that is older than one it has seen`,
        );
      }
      const isRival = this.#shown.length > 0 && this.#shown.every((other) => other.clusterId !== clusterId);
      check(!isRival, "one-reporter", `${this.#url} takes the token from another cluster`);
      return post(sent).then((state) => {
        this.#shown.push(message);
        return state;
      });
    };
    return token;
  }

  async #probe(urls: readonly string[]): Promise<readonly PeerView[]> {
    const { addresses } = this.#world;
    for (const url of urls) check(addresses.has(url), "no-foreign-request", `${this.#url} contacts ${url}`);
    const peers = this.#world.strikes("isolated", 400) ? [] : urls.flatMap((url) => addresses.get(url) ?? []);
    this.#views = peers.flatMap(({ site, member }) => (member.state === "up" ? site.peerView : []));
    await this.#travel();
    return this.#views;
  }

  /** After the window, most runs keep a quorum, so that they must heal. */
  #isSpare({ site: { cluster }, member }: Started): boolean {
    return cluster.voters.filter((it) => it !== member && it.runs).length > cluster.members.length / 2;
  }

  async #travel(crashPermille = 10): Promise<void> {
    const { time, random } = this.#world;
    const isPaused = this.#world.strikes("paused", 30);
    await time.sleep(isPaused ? random.between(1000, 30_000) : random.between(1, 100));
    this.#mayCrash(crashPermille);
  }

  #mayCrash(permille: number): void {
    if (this.#world.strikes("diskLost", permille)) this.#discard();
    if (this.#world.strikes("crash", permille)) throw new Crash("crash");
  }

  #discard(): never {
    this.#isDiskLost = true;
    throw new Crash("the disk is lost");
  }

  #set(state: ModelMember["state"]): void {
    if (this.#started === undefined) return;
    const { site, member } = this.#started;
    if (member.state === state) return;
    member.state = state;
    if (state === "down") member.received.clear();
    site.tick();
    this.#note(`is ${state}`);
  }

  #note(text: string): void {
    this.#world.note(`${this.#url}: ${text}`);
  }
}
