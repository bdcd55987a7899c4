/** Takes a machine from an empty disk to a voting member, for both `quorate join` and `quorate node --discovery-replace`. */
import { setMaxListeners } from "node:events";
import { checkMemberName } from "#client/registration/check-member-name.ts";
import { type InitialCluster, initialCluster, memberValue } from "#client/registration/initial-cluster.ts";
import { ClusterFullError, type Registrant } from "#client/registration/rules.ts";
import { clusterByToken, pause, type RegistrationMark } from "#client/registration/token-protocol.ts";
import { TokenClient } from "#client/token-client.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { TlsFiles } from "#wire/pki/tls.ts";
import { memberId } from "#wire/proto/member-id.ts";
import { registrationMark, removeRegistrationMark } from "../bootstrap/registration-mark.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { foundCluster } from "../membership/founding.ts";
import { type ClusterAccess, type Credentials, clusterAccess } from "./cluster-access.ts";
import {
  decideJoin,
  describeMember,
  type JoinDecision,
  labelOf,
  type Newcomer,
  sharesUrl,
} from "./decide-join.ts";
import { EtcdCluster, peerUrlsOf } from "./etcd-cluster.ts";
import { existingCluster } from "./existing-cluster.ts";
import { PeerProbe } from "./peer-probe.ts";
import { POLL_MS, Replacement } from "./replacement.ts";
import type { Admission } from "./survey.ts";
import { type JoinClock, waitLog } from "./wait-log.ts";

export interface JoinerOptions {
  readonly config: NodeConfig;
  readonly credentials: Credentials;
  readonly serviceTls: TlsFiles;
  /** The folder of the registration mark. */
  readonly markDir: string;
  /** Whether this process listens on the peer URLs before it is a member. */
  readonly listens: boolean;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** `new` and `existing` are values of `--initial-cluster-state`. */
export type Start =
  | { readonly type: "new" | "existing"; readonly cluster: InitialCluster }
  | { readonly type: "full"; readonly reason: string; readonly cluster: InitialCluster };

export interface Explanation {
  readonly type: JoinDecision["type"] | "bootstrap";
  /** The decision, and then the state of each member. */
  readonly lines: readonly string[];
}

type Situation =
  | { readonly type: "register"; readonly isRegistered: boolean; readonly reason: string }
  | { readonly type: "resume"; readonly cluster: InitialCluster; readonly reason: string }
  | Formed;

interface Formed {
  readonly type: "formed";
  readonly clusterId: bigint;
  readonly peerUrls: readonly string[];
  readonly newcomer: Newcomer;
}

/** The work beside a started member, in order. */
type Step =
  | "check whether this member votes"
  | "promote this member"
  | "report the members to the discovery service";

/** After this many polls, the member starts although a peer has not applied its addition. */
const AGREEMENT_POLLS_MAX = 10;
/** A member normally starts within this many polls, so they are quick and not logged. */
const QUIET_POLLS = 40;
/** The report is left to later starts and other members after this many attempts. */
const REPORT_ATTEMPTS_MAX = 10;

export class Joiner {
  readonly #options: JoinerOptions;
  readonly #self: Registrant;
  readonly #access: ClusterAccess;
  readonly #token: TokenClient;
  readonly #probe: PeerProbe;
  readonly #mark: RegistrationMark;
  readonly #founderId: bigint;
  readonly #clock: JoinClock;

  /** @throws RefusedError or EnvironmentError for unusable settings. */
  constructor(options: JoinerOptions) {
    const { config, signal } = options;
    const peerUrls = config.advertisePeerUrls;
    setMaxListeners(0, signal);
    this.#options = options;
    this.#self = { name: config.name, peerUrls };
    this.#access = clusterAccess(config, options.credentials);
    this.#token = new TokenClient(config, options.serviceTls, signal);
    this.#probe = new PeerProbe(config, this.#access, options.listens ? peerUrls : [], signal);
    this.#founderId = memberId(peerUrls, this.#token.protocol.token);
    this.#mark = registrationMark(options.markDir, this.#token.protocol.token, this.#founderId);
    this.#clock = { now: () => performance.now(), sleep: (ms) => pause(ms, signal) };
  }

  /** Waits, without a time limit, until a machine without data may start. @throws RefusedError, or the abort reason. */
  async prepare(): Promise<Start> {
    const wait = waitLog(this.#options.logger, this.#clock.now);
    for (;;) {
      const situation = await this.#situation().catch((error: unknown) => {
        if (!(error instanceof EnvironmentError)) throw error;
        wait(error.message);
        return undefined;
      });
      if (situation?.type === "formed") return this.#enter(situation);
      const cluster =
        situation?.type === "register" ? await this.#register(situation.isRegistered) : situation?.cluster;
      if (cluster !== undefined) return { type: "new", cluster };
      await this.#clock.sleep(POLL_MS);
    }
  }

  /** Describes the decision of `prepare` and its reasons, and changes nothing. */
  async explain(): Promise<Explanation> {
    const situation = await this.#situation();
    if (situation.type !== "formed")
      return { type: "bootstrap", lines: [`bootstrap a new cluster: ${situation.reason}`] };
    const { newcomer } = situation;
    return this.#withCluster(situation, this.#probe, async (replacement) => {
      await replacement.observe();
      await this.#clock.sleep(POLL_MS);
      const seen = await replacement.observe();
      const decision = decideJoin({ ...newcomer, replaceAfterMs: 0 }, seen, false);
      const verbs = {
        wait: "wait",
        promote: "wait",
        full: "do not join",
        add: "join as an additional member",
      };
      const headline =
        decision.type === "remove"
          ? `replace ${labelOf(decision.member)}, if it stays silent for ${formatDuration(newcomer.replaceAfterMs)}`
          : `${verbs[decision.type]}: ${decision.reason}`;
      return {
        type: decision.type,
        lines: [headline, ...seen.members.map((member) => describeMember(member, seen))],
      };
    });
  }

  /**
   * Runs beside the member after every start: promotes it if necessary, and reports the members to the token.
   * @param founderKey The key of the process that registered, which the first report needs.
   * @param begins Receives each step after the first, so that a failure is not blamed on a step that succeeded.
   */
  async finish(founderKey: string, begins: (step: Step) => void): Promise<void> {
    const { config, signal } = this.#options;
    const probe = new PeerProbe(config, this.#access, [], signal);
    const { clusterId, isLearner } = await this.#awaitStart(probe);
    await this.#withCluster(
      { clusterId, peerUrls: this.#self.peerUrls },
      probe,
      async (replacement, cluster) => {
        begins("promote this member");
        if (isLearner) await replacement.finish(this.#self);
        begins("report the members to the discovery service");
        await this.#report(replacement, cluster, founderKey);
      },
    );
  }

  /** Asks this machine's own member, so that a promotion does not depend on the discovery service. */
  async #awaitStart(probe: PeerProbe): Promise<{ clusterId: bigint; isLearner: boolean }> {
    const { peerUrls } = this.#self;
    const wait = waitLog(this.#options.logger, this.#clock.now, "waiting for this member to start");
    for (let poll = 1; ; poll++) {
      const [view] = await probe.views(peerUrls);
      const own = view?.members.find((member) => sharesUrl(member, this.#self) && member.name !== "");
      if (view !== undefined && own !== undefined)
        return { clusterId: view.clusterId, isLearner: own.isLearner };
      if (poll > QUIET_POLLS) wait(`${peerUrls.join(",")} does not answer as a started member`);
      await this.#clock.sleep(poll > QUIET_POLLS ? POLL_MS : POLL_MS / 4);
    }
  }

  /** Sends one report for a running member. */
  async report(clusterId: bigint, founderKey: string): Promise<void> {
    const { config, signal } = this.#options;
    const probe = new PeerProbe(config, this.#access, [], signal);
    await this.#withCluster({ clusterId, peerUrls: this.#self.peerUrls }, probe, (_, cluster) =>
      this.#token.ask((service) => cluster.report(service, founderKey)),
    ).finally(() => signal.throwIfAborted());
  }

  async #report(replacement: Replacement, cluster: EtcdCluster, credential: string): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        // A crash after the promotion leaves the record behind.
        await replacement.tryFinish(this.#self);
        const { members } = await this.#token.ask((service) => cluster.report(service, credential));
        this.#options.logger.info("reported the members to the discovery service", {
          members: members.length,
        });
        return;
      } catch (error) {
        if (error instanceof RefusedError && error.code === "no_status") return;
        if (!(error instanceof EnvironmentError) || attempt === REPORT_ATTEMPTS_MAX) throw error;
      }
      await this.#clock.sleep(POLL_MS * attempt);
    }
  }

  async #situation(): Promise<Situation> {
    checkMemberName(this.#self.name);
    const { size, values, current } = await this.#token.read();
    const cluster = initialCluster(values, this.#token.protocol.token);
    const founderUrls = [...cluster.members.values()].flat();
    const isRegistered = values.includes(memberValue(this.#self.name, this.#self.peerUrls));
    if (values.length < size) {
      const reason = `${values.length} of ${size} members have registered`;
      if ((await this.#probe.views(founderUrls)).length === 0)
        return { type: "register", isRegistered, reason };
      // The token has just been completed, or it has lost registrations.
      throw new EnvironmentError(
        "token_behind",
        `only ${reason}, but one of them already runs; registering could found a second cluster`,
      );
    }
    const peerUrls = [...new Set([...peerUrlsOf(current?.members ?? []), ...founderUrls])];
    const { discoveryClusterId, discoveryReplaceAfterMs: replaceAfterMs } = this.#options.config;
    // The ID is a hash of the token, so no list from the service can make it match another cluster.
    const clusterId =
      discoveryClusterId === ""
        ? foundCluster(cluster.members, cluster.token).id
        : BigInt(`0x${discoveryClusterId}`);
    if (isRegistered && (await this.#hasNeverRun(clusterId, peerUrls)))
      return { type: "resume", cluster, reason: "this machine has registered, and has not run yet" };
    return {
      type: "formed",
      clusterId,
      peerUrls,
      newcomer: { ...this.#self, size: current?.size ?? size, replaceAfterMs },
    };
  }

  /** Only the mark proves that a founder has never voted. The cluster may still have replaced the founder since. */
  async #hasNeverRun(clusterId: bigint, peerUrls: readonly string[]): Promise<boolean> {
    if (!this.#mark.exists()) return false;
    const views = (await this.#probe.views(peerUrls)).filter((view) => view.clusterId === clusterId);
    return views.every(
      ({ members }) => members.find(({ id }) => id === this.#founderId)?.clientUrls.length === 0,
    );
  }

  /** @returns undefined if other machines filled the token first. */
  async #register(isRegistered: boolean): Promise<InitialCluster | undefined> {
    // No founder runs before the token is complete, so a disk that was lost until now held no votes.
    if (isRegistered) this.#mark.put();
    try {
      return await clusterByToken(this.#token.protocol, this.#self, { ...this.#options, mark: this.#mark });
    } catch (error) {
      if (error instanceof ClusterFullError) return undefined;
      throw error;
    }
  }

  async #enter(formed: Formed): Promise<Start> {
    const { token } = this.#token.protocol;
    removeRegistrationMark(this.#options.markDir);
    const entry = await this.#withCluster(formed, this.#probe, (replacement) =>
      replacement.enter(formed.newcomer),
    );
    if (entry.type === "full") {
      const reason = `${entry.reason}; to add a member, give it its own name and address and run \`quorate token resize\` (see \`quorate docs cluster/replace grow-the-cluster\`)`;
      return { type: "full", reason, cluster: existingCluster(entry.members, token) };
    }
    await this.#awaitAgreement(entry);
    return {
      type: "existing",
      cluster: existingCluster(entry.members, token, { id: entry.memberId, name: this.#self.name }),
    };
  }

  /** A starting member fetches the list from any one peer, and exits if that peer lags. */
  async #awaitAgreement({ memberId: own, members }: Admission): Promise<void> {
    for (let poll = 0; poll < AGREEMENT_POLLS_MAX; poll++) {
      const views = await this.#probe.views(peerUrlsOf(members));
      if (views.every((view) => view.members.some(({ id }) => id === own))) return;
      await this.#clock.sleep(POLL_MS);
    }
  }

  async #withCluster<T>(
    { clusterId, peerUrls }: Pick<Formed, "clusterId" | "peerUrls">,
    probe: PeerProbe,
    work: (replacement: Replacement, cluster: EtcdCluster) => Promise<T>,
  ): Promise<T> {
    const { logger, signal } = this.#options;
    const listed = async (): Promise<readonly string[]> =>
      peerUrlsOf((await this.#token.current().catch(() => undefined))?.members ?? []);
    const cluster = new EtcdCluster({ id: clusterId, peerUrls, listed }, this.#access, probe);
    const close = (): void => cluster.close();
    signal.addEventListener("abort", close);
    try {
      return await work(new Replacement(cluster, this.#clock, logger), cluster);
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  }
}

/** Runs `Joiner.finish`. A failure is only logged, because the member must keep running. */
export async function finishJoin(options: JoinerOptions, founderKey: string): Promise<void> {
  let step: Step = "check whether this member votes";
  try {
    await new Joiner(options).finish(founderKey, (next) => {
      step = next;
    });
  } catch (error) {
    if (!options.signal.aborted) logUnfinished(options.logger, step, error);
  }
}

export function logUnfinished(logger: Logger, step: Step, error: unknown): void {
  if (error instanceof RefusedError || error instanceof EnvironmentError)
    logger.warn(`failed to ${step}; the member keeps running, and its next start tries again`, { error });
  else logBug(logger, step, error);
}
