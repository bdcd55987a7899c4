/** Takes a machine with a join URL from an empty disk to its first start, for both `quorate join` and `quorate node`. */
import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { checkMemberName } from "#client/registration/check-member-name.ts";
import type { InitialCluster } from "#client/registration/initial-cluster.ts";
import type { SignedToken } from "#client/signed/signed-token.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { nonceMark } from "#etcd/data-dir/registration-mark.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { memberId } from "#wire/proto/member-id.ts";
import type { Report } from "#wire/signed/messages.ts";
import { type ClusterAccess, clusterAccess } from "../member/cluster-access.ts";
import type { JoinerOptions } from "../member/joiner-options.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import {
  decideJoin,
  describeMember,
  type JoinDecision,
  labelOf,
  type Newcomer,
} from "../rules/decide-join.ts";
import { existingCluster } from "../rules/existing-cluster.ts";
import type { Admission } from "../rules/survey.ts";
import { clockUntil } from "../support/clock-until.ts";
import { closing } from "../support/closing.ts";
import type { JoinClock } from "../support/wait-log.ts";
import { signedTokenOf } from "../token/signed-token-of.ts";
import { EtcdCluster } from "./etcd-cluster.ts";
import { Founding } from "./founding.ts";
import { type Entry, POLL_MS, Replacement } from "./replacement.ts";
import { peerUrlsOf } from "./verify-member.ts";

/** `new` and `existing` are values of `--initial-cluster-state`. */
export type Start =
  | { readonly type: "new" | "existing"; readonly cluster: InitialCluster }
  | { readonly type: "full"; readonly reason: string; readonly cluster: InitialCluster };

export interface Explanation {
  readonly type: JoinDecision["type"] | "bootstrap";
  /** The decision, and then the state of each member. */
  readonly lines: readonly string[];
}

/** After this many polls, the member starts although a peer has not applied its addition. */
const AGREEMENT_POLLS_MAX = 10;
/** A joining machine reads its token again after a pause that grows with its wait. */
const REREAD = { minMs: 2000, maxMs: 60_000, waitPerPause: 30 };
/** Before a member change, the service gets this long to confirm the size. */
const CONFIRM_MS = 3000;
const AS_PROXY = "--proxy is set, so this machine forwards requests to the reported members";

/** A newer report names another cluster or size. */
class Superseded extends Error {}

export class Joiner {
  readonly #options: JoinerOptions;
  readonly #access: ClusterAccess;
  readonly #token: SignedToken;
  readonly #probe: PeerProbe;
  readonly #clock: JoinClock;
  readonly #founding: Founding;

  /** @throws RefusedError or EnvironmentError for unusable settings. */
  constructor(options: JoinerOptions) {
    const { config, logger, signal } = options;
    const { name, advertisePeerUrls: peerUrls } = config;
    checkMemberName(name);
    setMaxListeners(0, signal);
    const token = signedTokenOf(config, signal);
    this.#options = options;
    this.#token = token;
    this.#access = clusterAccess(config, options.credentials);
    this.#probe = new PeerProbe(config, this.#access, options.listens ? peerUrls : [], signal);
    this.#clock = clockUntil(signal);
    const mark = nonceMark(options.markDir, token.key.token, memberId(peerUrls, token.key.token));
    this.#founding = new Founding(
      { name, peerUrls, joinOnly: config.joinOnly || config.proxy !== "off" },
      { token, probe: this.#probe, mark, clock: { ...this.#clock, date: Date.now }, logger },
    );
  }

  /**
   * Waits, without a time limit, until a machine without data may start. @throws RefusedError, or the abort reason.
   * @param tryStart Runs before a running cluster is changed, and throws if the member could not start.
   */
  async prepare(tryStart?: () => Promise<void>): Promise<Start> {
    const { config } = this.#options;
    const { token } = this.#token.key;
    const beginning = await this.#founding.begin();
    if (beginning.type === "found") return { type: "new", cluster: beginning.cluster };
    if (config.proxy !== "off") {
      const members = beginning.report.members.map((each) => ({ ...each, id: BigInt(`0x${each.id}`) }));
      return { type: "full", reason: AS_PROXY, cluster: existingCluster(members, token) };
    }
    await tryStart?.();
    const entry = await this.#enter(beginning.report);
    if (entry.type === "full") {
      const reason = `${entry.reason}; to wait for a place, set --discovery-fallback wait; to add a member, give it its own name and address and run \`quorate token resize\` (see \`quorate docs cluster/replace resize-the-cluster\`)`;
      return { type: "full", reason, cluster: existingCluster(entry.members, token) };
    }
    await this.#awaitAgreement(entry);
    const self = { id: entry.memberId, name: config.name };
    return { type: "existing", cluster: existingCluster(entry.members, token, self) };
  }

  /** Describes the decision of `prepare` and its reasons, and changes nothing. */
  async explain(): Promise<Explanation> {
    const step = await this.#founding.look();
    if (step.type === "wait") return { type: "wait", lines: [`wait: ${step.reason}`] };
    if (step.type !== "join") {
      const reason =
        step.type === "found" ? "all founders have registered, including this machine" : step.reason;
      return { type: "bootstrap", lines: [`bootstrap a new cluster: ${reason}`] };
    }
    if (this.#options.config.proxy !== "off") return { type: "full", lines: [`do not join: ${AS_PROXY}`] };
    const newcomer = newcomerOf(this.#options.config, step.report.size);
    const seen = await this.#withCluster(
      () => step.report,
      this.#clock,
      async (replacement) => {
        await replacement.observe();
        await this.#clock.sleep(POLL_MS);
        return replacement.observe();
      },
    );
    const decision = decideJoin({ ...newcomer, replaceAfterMs: 0 }, seen, false);
    const verbs = { wait: "wait", promote: "wait", full: "do not join", add: "join as an additional member" };
    const headline =
      decision.type === "remove"
        ? `replace ${labelOf(decision.member)}, if it stays silent for ${formatDuration(newcomer.replaceAfterMs)}`
        : `${verbs[decision.type]}: ${decision.reason}`;
    return {
      type: decision.type,
      lines: [headline, ...seen.members.map((member) => describeMember(member, seen))],
    };
  }

  /** Follows newer reports while it waits. They are read in the background, so a slow service delays no survey. */
  async #enter(report: Report): Promise<Entry> {
    const { now } = this.#clock;
    const sinceMs = now();
    let [latest, dueMs] = [report, sinceMs + REREAD.minMs];
    const reread = async (): Promise<void> => {
      dueMs = Number.POSITIVE_INFINITY;
      latest = (await this.#founding.reread().catch(() => undefined)) ?? latest;
      const wantedMs = Math.max(
        REREAD.minMs,
        (now() - sinceMs) / REREAD.waitPerPause,
        this.#token.retryAfterMs,
      );
      dueMs = now() + Math.min(REREAD.maxMs, wantedMs);
    };
    const sleep = async (ms: number): Promise<void> => {
      if (now() >= dueMs) void reread();
      await this.#clock.sleep(ms);
      if (latest.clusterId !== report.clusterId || latest.size !== report.size) throw new Superseded();
    };
    const readSize = async (): Promise<number> => {
      await Promise.race([reread(), delay(CONFIRM_MS, undefined, { ref: false })]);
      return latest.size;
    };
    try {
      return await this.#withCluster(
        () => latest,
        { now, sleep },
        (replacement) => replacement.enter(newcomerOf(this.#options.config, report.size), readSize),
      );
    } catch (error) {
      if (error instanceof Superseded) return this.#enter(latest);
      throw error;
    }
  }

  /** A starting member fetches the list from any one peer, and exits if that peer lags. */
  async #awaitAgreement({ memberId: own, members }: Admission): Promise<void> {
    for (let poll = 0; poll < AGREEMENT_POLLS_MAX; poll++) {
      const views = await this.#probe.views(peerUrlsOf(members));
      if (views.every((view) => view.members.some(({ id }) => id === own))) return;
      await this.#clock.sleep(POLL_MS);
    }
  }

  #withCluster<T>(
    report: () => Report,
    clock: JoinClock,
    work: (replacement: Replacement) => Promise<T>,
  ): Promise<T> {
    const { logger, signal } = this.#options;
    const urls = (): readonly string[] => peerUrlsOf(report().members);
    const location = {
      id: BigInt(`0x${report().clusterId}`),
      peerUrls: urls(),
      listed: () => Promise.resolve(urls()),
    };
    const cluster = new EtcdCluster(location, this.#access, this.#probe);
    return closing(cluster, signal, () => work(new Replacement(cluster, clock, logger)));
  }
}

/** @param size The size in the newest report. */
export function newcomerOf(config: NodeConfig, size: number): Newcomer {
  const { name, advertisePeerUrls: peerUrls, replaceAfterMs } = config;
  return { name, peerUrls, size, replaceAfterMs, isSpare: config.discoveryFallback === "wait" };
}
