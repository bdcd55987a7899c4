/**
 * A machine's part in a recovery (docs/internals/recovery.md): it answers roll calls, carries out an order, and gives up
 * the data of a replaced cluster. Pure: the simulator runs this class with its own disk, network and service.
 */
import { nextReport, type ReportContent, trustedReport } from "#client/signed/next-report.ts";
import { isExpected, messageOf } from "#lib/errors.ts";
import { formatId } from "#wire/proto/member-id.ts";
import {
  type Descriptor,
  isValidAt,
  type Message,
  type Offer,
  REPLACED_MAX,
  type RecoveryOrder,
  type RecoverySource,
  type Report,
} from "#wire/signed/messages.ts";
import { reportedText } from "#wire/signed/parse-message.ts";
import { waitLog } from "../support/wait-log.ts";
import { reachesMajority } from "./reaches-majority.ts";
import type { KeptReport, StandbyPorts, StoredIdentity } from "./standby-ports.ts";

const POLL_MS = 2000;
/** How often the token is read while a majority answers. `quorate recover` waits longer than this for offers. */
export const QUIET_READ_MS = 15_000;
/** Without a majority, the pause between reads grows by a second for each such time, up to QUIET_READ_MS. */
const SLOWDOWN_MS = 300_000;
/** A member with data starts after this long, even if the service has not answered. */
const START_READ_MS = 2000;
/** The log names the command once no majority has answered for this long. */
const ADVICE_MS = 10_000;
/** A machine at work repeats its offer this often, so that the command notices its death. */
const BUSY_REPEAT_MS = 60_000;
/** Generation N starts at N times this revision, which is above every revision that a client has seen before. */
export const GENERATION_REVISIONS = 1e12;

type Answer = Pick<Offer, "state" | "source" | "voters" | "problem">;

export class Standby {
  readonly #ports: StandbyPorts;
  /** The newest messages so far, so that the service cannot take one back. */
  #report: KeptReport | undefined;
  #descriptor: Descriptor | undefined;
  #recovery: readonly Message[] = [];
  #member: StoredIdentity | undefined;
  /** The result of checking the backups, and the roll call that caused it. */
  #search: { readonly call: number; answer: Answer } | undefined;
  /** Why this machine has given up the order for a roll call. */
  #failure: { readonly call: number; readonly problem: string } | undefined;

  constructor(ports: StandbyPorts) {
    this.#ports = ports;
  }

  get report(): KeptReport | undefined {
    return this.#report;
  }

  /** Runs beside a member, or beside a machine that waits to join. @returns why that must stop, so that `settle` can run. */
  async watch(): Promise<string> {
    const { clock, disk, logger, token } = this.#ports;
    const advise = waitLog(logger, clock.now, "the cluster has no quorum");
    for (let readMs = -Infinity, quorumMs = clock.now(); ; await clock.sleep(POLL_MS)) {
      this.#member = disk.member();
      const hasQuorum = await this.#hasQuorum();
      if (hasQuorum) quorumMs = clock.now();
      const lostMs = clock.now() - quorumMs;
      const pauseMs = hasQuorum ? QUIET_READ_MS : Math.min(QUIET_READ_MS, (1000 * lostMs) / SLOWDOWN_MS);
      if (clock.now() >= readMs + Math.max(pauseMs, Math.min(token.retryAfterMs ?? 0, SLOWDOWN_MS))) {
        readMs = clock.now();
        await this.#read();
        if (this.#isReplaced() || (await this.#acceptedOrder()) !== undefined) break;
        // The answer must not be older than the roll call.
        if (this.#call !== undefined) await this.#answer(await this.#hasQuorum());
      }
      if (lostMs >= ADVICE_MS && this.#report !== undefined)
        advise(
          'no majority of the members answers; start them, or run `quorate recover --discovery "$JOIN_URL"` if they are lost',
        );
    }
    if (!this.#isReplaced()) return "`quorate recover` has chosen this machine";
    return `\`quorate recover\` has replaced this member's cluster with cluster ${this.#report?.clusterId}`;
  }

  /**
   * Runs before every start. Afterwards, the disk has no data, or data of a cluster that is not known to be replaced.
   * @param wasStopped Whether `watch` has stopped the member, which makes it worth waiting for a slow service.
   */
  async settle(wasStopped: boolean): Promise<void> {
    const { clock, disk, logger } = this.#ports;
    await this.#commit(undefined);
    this.#member = disk.member();
    if (!wasStopped && this.#member === undefined) return;
    this.#report = trustedReport(disk.report(), this.#report);
    await Promise.race([this.#read(), ...(wasStopped ? [] : [clock.sleep(START_READ_MS)])]);
    const wait = waitLog(logger, clock.now);
    for (; ; await this.#read()) {
      const order = await this.#acceptedOrder();
      if (order !== undefined) await this.#carryOut(order);
      if (!this.#isReplaced()) return;
      // Until the new cluster runs, another recovery may need this data.
      if (await this.#hasQuorum())
        return disk.moveAside("`quorate recover` has replaced this member's cluster");
      wait(
        `\`quorate recover\` has replaced this member's cluster, and cluster ${this.#report?.clusterId} does not answer yet`,
      );
      await this.#answer(false);
      await clock.sleep(POLL_MS);
    }
  }

  async #carryOut(order: RecoveryOrder): Promise<void> {
    const { clock, disk, logger } = this.#ports;
    const staging = { isOver: false };
    // A second operator must see this machine at work, or would choose another.
    const keepAnswering = async (): Promise<void> => {
      for (; !staging.isOver; await this.#read()) {
        await this.#offer({ state: "restoring" });
        await clock.sleep(POLL_MS);
        if (staging.isOver) return;
      }
    };
    keepAnswering().catch(() => undefined);
    try {
      const { cluster, revision, sourceId } = await disk.stage(
        order.revision,
        this.#isOurs,
        (latest) =>
          Math.max(order.generation, Math.floor(latest / GENERATION_REVISIONS) + 1) * GENERATION_REVISIONS,
      );
      disk.propose({ ...this.#firstReport(order, cluster, sourceId), time: clock.date() });
      logger.info("prepared the data of a new cluster", { "cluster-id": cluster.clusterId, revision });
      staging.isOver = true;
      if (!(await this.#commit(order)))
        this.#giveUp(order, "the quorum has returned, or the order is no longer valid");
    } catch (error) {
      // Once the report may have been sent, only `#commit` may decide.
      if (staging.isOver || !isExpected(error)) throw error;
      disk.discard();
      this.#giveUp(order, messageOf(error));
    } finally {
      staging.isOver = true;
    }
    if (this.#failure?.call === order.call) await this.#answer(false);
  }

  #firstReport(
    order: RecoveryOrder,
    cluster: Pick<Report, "clusterId" | "members">,
    sourceId: string,
  ): ReportContent {
    const last = this.#report;
    const replaced = [
      ...(last?.replaces ?? []),
      ...order.replaces,
      last?.clusterId ?? [],
      this.#member?.clusterId ?? [],
      // If the token was lost together with all machines, only the backup names the old cluster.
      sourceId,
    ];
    return {
      ...nextReport(cluster, last, undefined, this.#descriptor),
      generation: order.generation,
      sequence: 1,
      replaces: [...new Set(replaced.flat())].slice(-REPLACED_MAX),
    };
  }

  /**
   * Installs the staged data if the token follows its cluster. The service accepts only one first report of a generation,
   * so only one machine installs. @param order Undefined after a crash, which sends no report again.
   */
  async #commit(order: RecoveryOrder | undefined): Promise<boolean> {
    const { clock, disk, logger, token } = this.#ports;
    const proposal = disk.proposal();
    const wait = waitLog(logger, clock.now, "waiting to finish a recovery");
    let isAccepted = proposal?.isAccepted === true;
    for (let attempt = 0; !isAccepted; attempt++) {
      if (proposal === undefined) break;
      if (attempt > 1) await clock.sleep(POLL_MS);
      const { clusterId, generation, envelope } = proposal.report;
      const problem = await this.#read();
      isAccepted =
        this.#report?.clusterId === clusterId || this.#report?.replaces?.includes(clusterId) === true;
      if (isAccepted) break;
      if (problem !== undefined) wait(problem);
      else if (order === undefined || (this.#report?.generation ?? 0) >= generation) break;
      else if (this.#isQuorumOffered(order)) break;
      else if ((await this.#hasQuorum()) || !isValidAt(order, clock.date())) break;
      else await token.post(envelope).catch((error: unknown) => wait(reasonOf(error)));
    }
    if (isAccepted) disk.install();
    else disk.discard();
    this.#member = disk.member();
    // A later recovery may have replaced the installed cluster already. Keep its report, so that the member cannot
    // start while the service is down.
    if (isAccepted && this.#report !== undefined && this.#isReplaced()) disk.keep(this.#report);
    return isAccepted;
  }

  /** @returns the order to carry out. This machine checks the quorum itself, because the service may have hidden offers. */
  async #acceptedOrder(): Promise<RecoveryOrder | undefined> {
    const order = this.#recovery.find((each) => each.purpose === "order");
    if (order?.machine !== this.#machine || order.call !== this.#call || order.call === this.#failure?.call)
      return undefined;
    if (!isValidAt(order, this.#ports.clock.date()) || order.generation <= (this.#report?.generation ?? 0))
      return undefined;
    if (!this.#isQuorumOffered(order) && !(await this.#hasQuorum())) return order;
    this.#giveUp(order, "the quorum has returned");
    return undefined;
  }

  /** Members that return after the order may reach each other and the service, but not this machine. */
  #isQuorumOffered({ call }: RecoveryOrder): boolean {
    return this.#recovery.some(
      (each) => each.purpose === "offer" && each.call === call && each.state === "quorum",
    );
  }

  #giveUp({ call }: RecoveryOrder, problem: string): void {
    this.#failure = { call, problem };
    this.#ports.logger.info("gave up the recovery, and kept this machine's data", { reason: problem });
  }

  async #answer(hasQuorum: boolean): Promise<void> {
    const call = this.#call;
    if (call === undefined) return;
    if (call === this.#failure?.call) await this.#offer({ state: "failed", problem: this.#failure.problem });
    else await this.#offer(hasQuorum ? { state: "quorum" } : await this.#bestSource(call));
  }

  /** A backup counts only if it is newer than this machine's data, as it is for a member that was long down. */
  async #bestSource(call: number): Promise<Answer> {
    const { clock, disk } = this.#ports;
    const voters = await this.#readVoters();
    let [own, problem]: [RecoverySource | undefined, string | undefined] = [undefined, undefined];
    try {
      if (this.#member !== undefined && this.#isOurs(this.#member.clusterId)) own = disk.position();
    } catch (error) {
      problem = reasonOf(error);
    }
    if (this.#search?.call !== call) {
      const search = { call, answer: { state: "searching" } as Answer };
      this.#search = search;
      const searched = disk.findBackup(own?.revision ?? -1, this.#isOurs).then(
        (source) => (search.answer = { state: "ready", source }),
        (error: unknown) => (search.answer = { state: "ready", problem: messageOf(error) }),
      );
      await Promise.race([searched, clock.sleep(POLL_MS)]);
    }
    const { answer } = this.#search;
    const source = (answer.source?.revision ?? -1) > (own?.revision ?? -1) ? answer.source : own;
    return { state: answer.state, source, voters, problem: problem ?? answer.problem };
  }

  /** @returns undefined unless this machine's member runs. */
  async #readVoters(): Promise<readonly string[] | undefined> {
    const { probe, peerUrls } = this.#ports;
    const views = await probe.views(peerUrls);
    const own = views.find(({ clusterId }) => formatId(clusterId) === this.#member?.clusterId);
    const voters = own?.members.filter(({ isLearner }) => !isLearner) ?? [];
    // A member that has just joined lists nobody until it has applied its log.
    return voters.length > 0 ? voters.map(({ id }) => formatId(id)) : undefined;
  }

  async #offer({ state, source, voters, problem }: Answer): Promise<void> {
    const { clock, name, token } = this.#ports;
    const [call, shown] = [this.#call, this.#ownOffer];
    if (call === undefined) return;
    const answer = { call, state, source, voters, problem: problem && reportedText(problem) };
    const isBusy = state === "restoring" || state === "searching";
    const isStale = isBusy && clock.date() - (shown?.time ?? 0) > BUSY_REPEAT_MS;
    if (shown !== undefined && summaryOf(shown) === summaryOf(answer) && !isStale) return;
    const clusterId = this.#member?.clusterId;
    const offer = {
      ...answer,
      purpose: "offer",
      time: Math.max(clock.date(), (shown?.time ?? 0) + 1),
      machine: this.#machine,
      name,
      clusterId: clusterId !== undefined && this.#isOurs(clusterId) ? clusterId : undefined,
      generation: this.#report?.generation ?? 0,
    } as const;
    await token.post(offer).catch(reasonOf);
  }

  #hasQuorum(): Promise<boolean> {
    const { probe, peerUrls } = this.#ports;
    return reachesMajority(
      probe,
      this.#report,
      this.#isReplaced() || this.#member === undefined ? undefined : { ...this.#member, peerUrls },
    );
  }

  /** @returns why the token could not be read. */
  async #read(): Promise<string | undefined> {
    const { disk, token } = this.#ports;
    this.#report = trustedReport(disk.report(), this.#report);
    try {
      const { descriptor, report, recovery = [] } = await token.read();
      [this.#descriptor, this.#report, this.#recovery] = [
        descriptor,
        trustedReport(this.#report, report),
        recovery,
      ];
      const offer = this.#ownOffer;
      if (offer?.state === "failed") this.#failure ??= { call: offer.call, problem: offer.problem ?? "" };
      // After this, the member cannot start again even if the service is down.
      if (this.#report !== undefined && this.#isReplaced()) disk.keep(this.#report);
      return undefined;
    } catch (error) {
      return reasonOf(error);
    }
  }

  #isReplaced(): boolean {
    return this.#member !== undefined && this.#report?.replaces?.includes(this.#member.clusterId) === true;
  }

  /** Whether the cluster is the token's, or one that it was recovered from. */
  readonly #isOurs = (clusterId: string): boolean =>
    this.#report === undefined ||
    [this.#report.clusterId, ...(this.#report.replaces ?? [])].includes(clusterId);

  /** Neither ID is ever used for another disk, so a replayed order cannot start the same cluster twice. */
  get #machine(): string {
    return this.#member?.memberId ?? this.#ports.nonce;
  }

  get #call(): number | undefined {
    const call = this.#recovery.find((each) => each.purpose === "rollCall");
    return call !== undefined && isValidAt(call, this.#ports.clock.date()) ? call.time : undefined;
  }

  get #ownOffer(): Offer | undefined {
    return this.#recovery
      .filter((each) => each.purpose === "offer")
      .find(({ machine }) => machine === this.#machine);
  }
}

const summaryOf = ({ call, state, source, voters, problem }: Answer & Pick<Offer, "call">): string =>
  JSON.stringify([call, state, source?.revision, source?.index, voters, problem]);

/** @throws the error if it is a bug, or an abort. */
function reasonOf(error: unknown): string {
  if (!isExpected(error)) throw error;
  return messageOf(error);
}
