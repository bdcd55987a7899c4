/**
 * Decides whether a machine without data founds a signed token's cluster or joins it (docs/internals/replacement.md).
 * Every message is authentic, but the service chooses which ones it shows. Pure: the simulator runs this class against
 * a service that lies.
 */

import {
  buildInitialCluster,
  formatMemberValue,
  type InitialCluster,
} from "#discovery-api/client/registration/initial-cluster.ts";
import type { Registrant } from "#discovery-api/client/registration/rules.ts";
import { CLOCK_SKEW_MAX_MS, REPLACED_MAX } from "#discovery-api/messages/protocol.ts";
import { checkFounderProtection } from "#discovery-api/signed/check-protection.ts";
import { deriveFoundingToken } from "#discovery-api/signed/founding-token.ts";
import { listMemberPeerUrls, sharesUrl } from "#discovery-api/signed/members.ts";
import type { Descriptor, Envelope, Report, SignedRegistration } from "#discovery-api/signed/messages.ts";
import { isSameProtection, type Protection } from "#discovery-api/signed/protection.ts";
import { isSameFounder, reachesMajority, supersedes } from "#discovery-api/signed/supersedes.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { EnvironmentError, getErrorMessage, hasCode, RefusedError } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import type { NonceMark } from "../rules/agent-state.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";
import { createWaitLog, type JoinClock, type JoinLogger } from "../rules/wait-log.ts";

/** The pause between reads grows with the time since the token last changed: one second after two minutes. */
const POLL = { minMs: 500, maxMs: 15_000, quietPerPause: 120 };
/** The pause doubles with each failed request. The service can ask for a longer one. */
const RETRY = { minMs: 1000, maxMs: 30_000 };
const LOST_FOUNDERS =
  "; if most founders are lost or have registered a wrong address, get a new join URL with `quorate new --signed`";

const CORRECT_ADDRESS =
  "check that the founders run, and that the agent's port is open; if an address is wrong, restart that machine with the right --address";

/** The token's messages, after their signatures have been verified. */
export interface FoundingTokenState {
  readonly descriptor: (Descriptor & { readonly envelope: Envelope }) | undefined;
  readonly registrations: readonly SignedRegistration[];
}

export interface FoundingIo {
  /** Implemented by `TokenReader`, which documents the errors. */
  readonly token: {
    readonly key: { readonly token: string };
    /** The newest report so far. */
    readonly report: Report | undefined;
    /** The Retry-After of the last response. */
    readonly retryAfterMs?: number;
    read(): Promise<FoundingTokenState>;
    post(message: Omit<SignedRegistration, "token"> | Envelope): Promise<FoundingTokenState>;
    checkClock(): void;
  };
  /** Implemented by `PeerProbe`. Returns the member lists of the peers that respond. */
  readonly probe: { readMemberLists(urls: readonly string[]): Promise<readonly ClusterMembers[]> };
  /** Implemented by `FounderChecks`, which documents the errors. */
  readonly checks: {
    beforeRegistration(others: readonly SignedRegistration[]): Promise<FounderCalls>;
    beforeStart(others: readonly SignedRegistration[]): Promise<FounderCalls>;
  };
  readonly mark: NonceMark;
  /** `date` is this machine's time of day, in milliseconds since 1970. */
  readonly clock: JoinClock & { readonly date: () => number };
  readonly logger: JoinLogger;
}

/** The result of calling the other founders' agents. */
export interface FounderCalls {
  readonly reached: number;
  /** Describes each founder that was not reached. */
  readonly failures: readonly string[];
}

export interface Founder extends Registrant {
  readonly agentPort?: number | undefined;
  readonly protection: Protection;
  readonly joinOnly: boolean;
}

export type FoundingResult =
  | { readonly type: "found"; readonly cluster: InitialCluster }
  | { readonly type: "join"; readonly report: Report };

export type FoundingStep =
  | FoundingResult
  | { readonly type: "wait"; readonly reason: string }
  | { readonly type: "register"; readonly reason: string };

export class Founding {
  readonly #self: Founder;
  readonly #io: FoundingIo;
  /** The newest descriptor so far. It is kept so that the service cannot roll it back. */
  #descriptor: FoundingTokenState["descriptor"];
  /**
   * Why this machine must not be a founder. It is never cleared, or spare machines would found a second cluster after
   * the service has lost its registry.
   */
  #excluded: string | undefined;
  #registeredAt = Number.POSITIVE_INFINITY;
  #change = { state: "", atMs: 0 };
  #failures = 0;

  constructor(self: Founder, io: FoundingIo) {
    this.#self = self;
    this.#io = io;
    this.#excluded = self.joinOnly ? "this machine may only join" : undefined;
  }

  /** Waits, without a time limit, until this machine may found the cluster or knows which one to join. @throws RefusedError */
  async begin(): Promise<FoundingResult> {
    const { clock, logger, mark } = this.#io;
    const wait = createWaitLog(logger, clock.now);
    for (;;) {
      try {
        const step = await this.#advance();
        if (step.type === "join") mark.remove();
        if (step.type === "join" || step.type === "found") return step;
        this.#failures = 0;
        wait(step.reason);
      } catch (error) {
        wait(toWaitReason(error));
        this.#failures++;
      }
      await clock.sleep(this.#getPauseMs());
    }
  }

  /**
   * Returns the step that `begin` would take next, without changing anything.
   * @throws the errors of `begin`.
   */
  async previewStep(): Promise<FoundingStep> {
    try {
      return await this.#decide(await this.#io.token.read());
    } catch (error) {
      if (!hasCode(error, "token_unknown")) throw error;
      return { type: "wait", reason: toWaitReason(error) };
    }
  }

  async #advance(): Promise<FoundingStep> {
    const state = await this.#readOrRestore();
    const step = await this.#decide(state);
    if (step.type !== "register") return step;
    const calls = await this.#io.checks.beforeRegistration(this.#listOthers(state.registrations));
    // The checks take time, so read the token again: other founders may have registered meanwhile.
    const current = await this.#readOrRestore();
    const next = await this.#decide(current);
    if (next.type !== "register") return next;
    const size = this.#descriptor?.size ?? 0;
    const others = this.#listOthers(current.registrations);
    if (others.length + 1 < size || reachesMajority(calls.reached, size))
      return this.#decide(await this.#register(current.registrations, calls.reached));
    // The next round calls the founders that have registered during the checks.
    if (others.length > calls.reached + calls.failures.length) return next;
    throw new EnvironmentError("address_unreachable", describeMinority(calls), { advice: CORRECT_ADDRESS });
  }

  async #decide(state: FoundingTokenState): Promise<FoundingStep> {
    this.#remember(state);
    this.#yieldToCopy(state);
    const descriptor = this.#descriptor;
    const { report } = this.#io.token;
    const { registrations } = state;
    const nonce = this.#io.mark.read();
    const own = registrations.find((each) => each.nonce === nonce);
    const isListed = own !== undefined && isSameFounder(own, this.#self);
    if (isListed) this.#registeredAt = own.time;
    if (descriptor !== undefined && registrations.length === descriptor.size) {
      if (!isListed) this.#excluded ??= describeExclusion(own);
      const cluster =
        this.#excluded ?? this.#checkWindow(descriptor) ?? (await this.#prepareFounding(descriptor, state));
      if (typeof cluster !== "string") return { type: "found", cluster };
      return report === undefined ? toWaitForReport(cluster, LOST_FOUNDERS) : { type: "join", report };
    }
    if (report !== undefined) return { type: "join", report };
    if (descriptor === undefined || descriptor.foundUntil === 0)
      return toWaitForReport("the token has no founders");
    const count = `${registrations.length} of ${descriptor.size} founders have registered`;
    const outside = this.#checkWindow(descriptor);
    // A machine that is excluded keeps waiting even after the founding window has ended, because a recovery may need
    // its status or its backups.
    if (this.#excluded !== undefined)
      return toWaitForReport(outside === undefined ? this.#excluded : `${outside}, ${this.#excluded}`);
    if (outside === undefined && isListed && isSameProtection(own.protection, this.#self.protection))
      return { type: "wait", reason: `${count}: ${formatNames(registrations)}` };
    // If a founder already runs, then either the token was completed just now or the service has lost registrations.
    if ((await this.#io.probe.readMemberLists(listMemberPeerUrls(registrations))).length > 0)
      return toWaitForReport(`only ${count}, but one of them already runs`);
    this.#io.token.checkClock();
    if (outside !== undefined) throw this.#createWindowError(descriptor, outside, count);
    const others = this.#listOthers(registrations);
    for (const other of others) checkDistinct(this.#self, other);
    checkFounderProtection(this.#self.protection, others);
    return { type: "register", reason: count };
  }

  /**
   * Makes the last checks before founding. Returns the initial cluster, or the reason why this machine must not found
   * it.
   */
  async #prepareFounding(
    descriptor: Descriptor,
    { registrations }: FoundingTokenState,
  ): Promise<InitialCluster | string> {
    const token = deriveFoundingToken(this.#io.token.key.token, registrations);
    const names = registrations.map(({ name }) => name);
    const urls = listMemberPeerUrls(registrations);
    if (new Set(names).size < names.length || new Set(urls).size < urls.length)
      return "the discovery service lists a name or a peer URL twice";
    if (new Set(registrations.map(({ nonce }) => nonce)).size < registrations.length)
      return "the discovery service lists one machine twice";
    const others = registrations.filter((each) => !isSameFounder(each, this.#self));
    const calls = await this.#io.checks.beforeStart(others);
    const cluster = buildInitialCluster(registrations.map(toMemberValue), token);
    const clusterId = formatId(foundCluster(cluster.members, token).id);
    const own = formatId(computeMemberId(this.#self.peerUrls, token));
    const { report } = this.#io.token;
    const reported = report === undefined ? [] : [report];
    const probed = await this.#io.probe.readMemberLists([
      ...new Set([...urls, ...reported.flatMap(({ members }) => listMemberPeerUrls(members))]),
    ]);
    // Other parts of the agent read the token too, so a report may have arrived during the probe.
    const latest = this.#io.token.report;
    for (const view of latest === undefined ? probed : [latest, ...probed]) {
      if (view.clusterId !== clusterId) return `a founder runs in another cluster, ${view.clusterId}`;
      // A member publishes its client URLs when it first runs.
      if (view.members.find(({ id }) => id === own)?.clientUrls.length !== 0) {
        this.#excluded = "this member has run before, or was removed";
        return this.#excluded;
      }
    }
    checkFounderProtection(this.#self.protection, others);
    // Without a majority, the member would only write data that ties this machine to a cluster that never serves. If a
    // founder runs, then it has reached one.
    const isFounded = latest !== undefined || probed.length > 0;
    if (!isFounded && !reachesMajority(calls.reached, descriptor.size)) return describeMinority(calls);
    // Check the window again, because the machine may have been paused during the probe.
    return this.#checkWindow(descriptor) ?? cluster;
  }

  /**
   * Lists the other founders' registrations. It leaves out those that this machine may replace: the one with its nonce,
   * and any from an earlier disk with the same name and address. A registration that is newer than this process's own
   * always counts as another founder's, so that two running machines do not keep replacing each other.
   */
  #listOthers(registrations: readonly SignedRegistration[]): readonly SignedRegistration[] {
    const nonce = this.#io.mark.read();
    return registrations.filter(
      (each) => each.time > this.#registeredAt || (each.nonce !== nonce && !isSameFounder(each, this.#self)),
    );
  }

  #register(registrations: readonly SignedRegistration[], reached: number): Promise<FoundingTokenState> {
    const { mark, token, clock } = this.#io;
    const { name, peerUrls, agentPort, protection } = this.#self;
    const nonce = mark.read() ?? mark.create();
    const earlier = registrations.filter((each) => supersedes(each, { name, peerUrls, nonce, time: 0 }));
    const time = Math.max(clock.date(), ...earlier.map((each) => each.time + 1));
    const nonces = new Set(earlier.flatMap((each) => [...(each.replaces ?? []), each.nonce]));
    nonces.delete(nonce);
    const replaces = nonces.size === 0 ? undefined : [...nonces].slice(-REPLACED_MAX);
    this.#registeredAt = time;
    return token.post({
      purpose: "registration",
      time,
      name,
      peerUrls,
      nonce,
      replaces,
      reached,
      agentPort,
      protection,
    });
  }

  /**
   * If a copy of this disk has taken over the registration, drops the nonce, so that this machine continues as a new
   * one.
   */
  #yieldToCopy({ registrations }: FoundingTokenState): void {
    const { mark } = this.#io;
    const nonce = mark.read();
    const own = registrations.find((each) => each.nonce === nonce);
    if (own !== undefined && own.time > this.#registeredAt && !isSameFounder(own, this.#self)) mark.remove();
  }

  /**
   * Reads the token, and creates it again if the service has lost it. Until the cluster runs, only the waiting founders
   * can do that.
   */
  async #readOrRestore(): Promise<FoundingTokenState> {
    const { token } = this.#io;
    const descriptor = this.#descriptor;
    try {
      return await token.read();
    } catch (error) {
      if (!hasCode(error, "token_unknown") || descriptor === undefined) throw error;
      if ((this.#excluded ?? this.#checkWindow(descriptor)) !== undefined) throw error;
      return token.post(descriptor.envelope);
    }
  }

  #remember({ descriptor, registrations }: FoundingTokenState): void {
    if (descriptor !== undefined && descriptor.time >= (this.#descriptor?.time ?? 0))
      this.#descriptor = descriptor;
    const state = formatNames(registrations);
    if (state !== this.#change.state || this.#change.atMs === 0)
      this.#change = { state, atMs: this.#io.clock.now() };
  }

  /** Returns why this machine's clock is outside the founding window, or undefined if it is inside. */
  #checkWindow({ time, foundUntil }: Descriptor): string | undefined {
    const date = this.#io.clock.date();
    if (date > foundUntil) return `the token's founding window ended at ${formatIsoTime(foundUntil)}`;
    if (date >= time - CLOCK_SKEW_MAX_MS) return undefined;
    return `this machine's clock is before the token's creation at ${formatIsoTime(time)}`;
  }

  #createWindowError({ time }: Descriptor, outside: string, count: string): RefusedError {
    if (this.#io.clock.date() < time)
      return new RefusedError("wrong_clock", `${outside}; correct the wrong clock, and try again`);
    return new RefusedError(
      "founding_ended",
      `${outside}, and only ${count}; for a new cluster, get a new join URL with \`quorate new --signed\`; ` +
        "if the cluster runs, report it with `quorate adopt --join-url JOIN_URL --endpoints …`; " +
        "if it is down, add --join-only here, and run `quorate recover`",
    );
  }

  #getPauseMs(): number {
    const { clock, token } = this.#io;
    const askedMs = token.retryAfterMs ?? 0;
    if (this.#failures > 0) return Math.max(askedMs, computeBackoffMs(this.#failures, RETRY));
    return Math.min(POLL.maxMs, Math.max(POLL.minMs, (clock.now() - this.#change.atMs) / POLL.quietPerPause));
  }
}

/** Converts an error to a reason to wait. Rethrows the error if waiting cannot help. */
function toWaitReason(error: unknown): string {
  if (error instanceof EnvironmentError && error.code !== "data_dir") return error.message;
  if (!hasCode(error, "token_unknown") && !hasCode(error, "key_required")) throw error;
  // For an unknown token, the service's own message already includes the advice below.
  if (hasCode(error, "token_unknown")) return getErrorMessage(error);
  return `${getErrorMessage(error)}; a running cluster brings its token back with its next report, and \`quorate adopt --join-url JOIN_URL\` does so at once`;
}

/** @throws RefusedError if the other founder has this machine's name or one of its peer URLs. */
function checkDistinct(self: Registrant, other: Registrant): void {
  const founder = `founder ${other.name} has registered at ${other.peerUrls.join(",")}`;
  const ifSame =
    "if that was this machine with another disk, start it with that name and address, or start all founders with a new join URL from `quorate new --signed`";
  if (other.name === self.name)
    throw new RefusedError("duplicate_name", `duplicate name: ${founder}`, {
      advice: `give this machine another --name, which defaults to the host name; ${ifSame}`,
    });
  if (sharesUrl(other, self))
    throw new RefusedError("duplicate_url", `duplicate url: ${founder}`, {
      advice: `give this machine another address with --address, which behind NAT must be the one that the others dial, or first restart ${other.name} if it has moved; ${ifSame}`,
    });
}

/**
 * Explains why this machine is not a founder of a complete token.
 * @param own The registration with this disk's nonce, if there is one.
 */
function describeExclusion(own: Registrant | undefined): string {
  if (own === undefined) return "other machines have registered as the founders";
  return `the token was completed while this machine was ${toMemberValue(own)}, so it can found the cluster only with that name and address`;
}

function describeMinority({ failures }: FounderCalls): string {
  return `a majority of the founders must reach each other, but ${failures.join(", ")}`;
}

function toWaitForReport(reason: string, advice = ""): FoundingStep {
  return { type: "wait", reason: `${reason}, and the cluster has not reported its members yet${advice}` };
}

const toMemberValue = ({ name, peerUrls }: Registrant): string => formatMemberValue(name, peerUrls);
const formatNames = (all: readonly Registrant[]): string => all.map(({ name }) => name).join(", ");
const formatIsoTime = (ms: number): string => new Date(ms).toISOString();
