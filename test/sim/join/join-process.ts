/**
 * One run of `quorate join`, as the cluster and clock of the real `Replacement`. It may crash or pause before and after
 * every call. The safety rules are checked when a member change is sent.
 */
import { LOCK_TTL_SECONDS, Replacement, SURVEY_VALID_MS } from "#agent/membership/replacement.ts";
import type { Admission, JoinLock, RunningCluster, Survey } from "#agent/rules/survey.ts";
import { check } from "../registry/ledger.ts";
import { fail, type ModelMember, TICK_MS } from "./model-cluster.ts";
import type { JoinWorld } from "./world.ts";

/** One cluster and its surroundings. */
export type JoinSite = Pick<
  JoinWorld,
  "time" | "random" | "cluster" | "lock" | "states" | "note" | "strikes"
>;

export class Crash extends Error {}

const LOCK_TTL_MS = LOCK_TTL_SECONDS * 1000;

export class JoinProcess implements RunningCluster {
  readonly replacement: Replacement;
  /** Ends the process at its next pause between surveys. */
  isSuperseded = false;
  readonly #world: JoinSite;
  readonly #url: string;
  readonly #member: ModelMember | undefined;
  #surveyed: Survey | undefined;
  #hasCrashed = false;
  #wasPaused = false;

  /** @param member The started member beside which this process runs, and with which it is destroyed. */
  constructor(world: JoinSite, url: string, member?: ModelMember) {
    const { time, random } = world;
    this.#world = world;
    this.#url = url;
    this.#member = member;
    const offset = random.between(0, 1e9);
    const sleep = (ms: number): Promise<void> =>
      this.isSuperseded ? Promise.reject(new Crash()) : time.sleep(ms);
    const clock = { now: () => time.now + offset, sleep };
    const info = (msg: string, fields: object): void =>
      world.note(`${url}: ${msg} ${JSON.stringify(fields)}`);
    this.replacement = new Replacement(this, clock, { info });
  }

  survey(): Promise<Survey> {
    return this.#call(() => (this.#surveyed = this.#world.cluster.survey()));
  }

  tryLock(): Promise<JoinLock | undefined> {
    const world = this.#world;
    return this.#call(() => {
      if (world.lock !== undefined) {
        world.states.add("lockTaken");
        return undefined;
      }
      const lock = { holder: this };
      world.lock = lock;
      return {
        write: (record) =>
          this.#call(() => {
            if (world.lock !== lock) fail("the lock has expired");
            world.cluster.record = record;
          }),
        release: () => {
          if (world.lock === lock && !this.#hasCrashed) world.lock = undefined;
          return Promise.resolve();
        },
      };
    });
  }

  add(peerUrls: readonly string[], isLearner: boolean): Promise<Admission> {
    const { cluster, time } = this.#world;
    check(isLearner, "learner-first", `${this.#url} raises the quorum before it runs`);
    return this.#change(() => ({ memberId: cluster.add(peerUrls, isLearner, time.now).id, members: [] }));
  }

  remove(id: bigint): Promise<void> {
    const { cluster, states } = this.#world;
    const { isLearner, peerUrls, state, deadAt, provenDeadAt } = cluster.get(id);
    // Another machine's delayed promotion may have arrived since the survey.
    const wasLearner = this.#surveyed?.members.some((each) => each.id === id && each.isLearner) === true;
    const isOwn = wasLearner && state === "gone" && peerUrls.includes(this.#url);
    check(
      isOwn || this.#isRecent(deadAt),
      "only-the-dead",
      `${this.#url} removes member ${id}, which is ${state} and was not dead`,
    );
    check(
      isOwn || this.#wasPaused || this.#isRecent(provenDeadAt),
      "with-a-quorum",
      `member ${id} was silent without a quorum`,
    );
    if (isLearner) states.add(isOwn ? "ownLearnerRemoved" : "abandonedLearnerRemoved");
    else states.add(peerUrls.includes(this.#url) ? "sameAddressReplaced" : "voterRemoved");
    return this.#change(() => cluster.remove(id));
  }

  promote(id: bigint): Promise<void> {
    const { cluster, states } = this.#world;
    const { name, aliveAt, peerUrls } = cluster.get(id);
    check(name !== "" && this.#isRecent(aliveAt), "promoted-alive", `learner ${id} does not run`);
    check(!cluster.get(id).hasForeignKeys, "same-keys", `learner ${id} has another cluster's keys`);
    states.add(peerUrls.includes(this.#url) ? "promoted" : "promotedByAnother");
    return this.#change(() => {
      cluster.get(id).isLearner = false;
    });
  }

  differs({ id }: Pick<ModelMember, "id">): Promise<boolean> {
    return this.#call(() => this.#world.cluster.get(id).hasForeignKeys);
  }

  /** Makes any other call, for an operator's command. */
  send<T>(apply: () => T, isChange = false): Promise<T> {
    return isChange ? this.#change(apply) : this.#call(apply);
  }

  /** Leaves its lock to expire, as `execve` does. @returns whether it was ever paused. */
  exit(): boolean {
    this.#stopRenewing();
    return this.#wasPaused;
  }

  #isRecent(at: number): boolean {
    return this.#world.time.now - at <= SURVEY_VALID_MS + TICK_MS;
  }

  /** A pause inside this call delays a change that has passed all checks, possibly beyond the lease. */
  #change<T>(apply: () => T): Promise<T> {
    check(
      this.#world.lock?.holder === this,
      "under-the-lock",
      `${this.#url} changes members without the lock`,
    );
    const { cluster, time } = this.#world;
    const sentAt = time.now;
    return this.#call(() => {
      const result = apply();
      const members = cluster.members.map(({ id, isLearner }) => `${id}${isLearner ? " (learner)" : ""}`);
      this.#world.note(`${this.#url}: its change from ${sentAt} leaves the members ${members.join(", ")}`);
      return result;
    });
  }

  async #call<T>(apply: () => T): Promise<T> {
    const world = this.#world;
    await this.#travel();
    if (!world.cluster.hasQuorum) {
      world.states.add("noQuorum");
      fail("no leader");
    }
    const result = apply();
    await this.#travel();
    if (world.strikes("lostResponse", this.#permille)) {
      this.#stopRenewing();
      fail("no response");
    }
    return result;
  }

  /** Faults concentrate on the few calls under the lock. */
  get #permille(): number {
    return this.#world.lock?.holder === this ? 40 : 2;
  }

  async #travel(): Promise<void> {
    const world = this.#world;
    const { time, random } = world;
    if (this.#member?.state === "gone" || world.strikes("crash", this.#permille)) {
      this.#hasCrashed = true;
      this.#stopRenewing();
      throw new Crash();
    }
    if (world.strikes("newcomerPaused", this.#permille)) {
      this.#wasPaused = true;
      const renew = this.#stopRenewing();
      await time.sleep(random.between(1000, 3 * LOCK_TTL_MS));
      renew();
    }
    await time.sleep(random.between(1, 30));
  }

  #stopRenewing(): () => void {
    const world = this.#world;
    const { lock } = world;
    return world.time.after(LOCK_TTL_MS, () => {
      if (lock?.holder !== this || world.lock !== lock) return;
      world.lock = undefined;
      world.states.add("leaseExpired");
    });
  }
}
