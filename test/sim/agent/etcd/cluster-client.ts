/** A joining machine's or an operator's connection to a cluster. Faults concentrate on the few calls under the lock. */

import type { ClusterLocation, OpenCluster } from "#agent/machine.ts";
import type { ShrinkingCluster } from "#agent/membership/departure.ts";
import { LOCK_TTL_SECONDS } from "#agent/membership/replacement.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { getAlarmAdvice } from "#agent/rules/membership/cluster-keys.ts";
import type { LeaderSurvey } from "#agent/rules/membership/decide-leave.ts";
import { type PeerTraffic, toPeerTraffic } from "#agent/rules/membership/peer-traffic.ts";
import type { Admission, JoinLock, Survey } from "#agent/rules/membership/survey.ts";
import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkAdmission } from "../checkers/left-stays-out.ts";
import {
  checkAddition,
  checkPromotion,
  checkReplacement,
  recordSurveyTruth,
  type SurveyTruth,
} from "../checkers/member-changes-are-safe.ts";
import { checkToleranceAfterPromotion, checkToleranceAfterRemoval } from "../checkers/tolerance-is-kept.ts";
import type { Process } from "../process.ts";
import type { EtcdMember } from "./etcd-member.ts";
import { changeMember, type Entry, listVoters } from "./log.ts";

const LOCK_TTL_MS = LOCK_TTL_SECONDS * 1000;

export class ClusterClient implements OpenCluster, ShrinkingCluster {
  /** An operator's removals follow other rules than a newcomer's. */
  checkRemoval = checkReplacement;
  readonly #process: Process;
  readonly #location: ClusterLocation;
  readonly #signal: AbortSignal | undefined;
  #surveyTruth: SurveyTruth | undefined;
  #lock: { readonly holder: Process } | undefined;

  constructor(process: Process, location: ClusterLocation, signal?: AbortSignal) {
    this.#process = process;
    this.#location = location;
    this.#signal = signal;
  }

  survey(): Promise<Survey> {
    const { world, place } = this.#process;
    return this.#call(async (leader) => {
      this.#surveyTruth = recordSurveyTruth(this.#process, leader);
      const { last, cluster } = leader.data;
      const members = last.members;
      const answering = new Set<string>();
      const listening = new Set<string>();
      const traffic = new Map<string, PeerTraffic>();
      for (const { id, peerUrls } of members) {
        const found = world.network.findListener(place, peerUrls[0]);
        if (found?.isActive === false) listening.add(id);
        if (!found?.isActive || found.data.cluster !== cluster) continue;
        answering.add(id);
        const counted = found.id === id ? toPeerTraffic(found.status) : undefined;
        if (counted !== undefined && (!counted.isLeader || found === leader)) traffic.set(id, counted);
      }
      const voters = this.#surveyTruth.running
        .filter(({ id }) => listVoters(last).some((voter) => voter.id === id))
        .map(({ version }) => ({ server: version, cluster: `3.${cluster.minorVersion}.0` }));
      const versions = { voters, isDowngrading: false };
      const alarm = describeAlarm(leader);
      return {
        term: leader.data.term,
        members,
        record: last.record,
        alarm,
        answering,
        listening,
        traffic,
        agents: await this.#askAgents(last),
        hasLearners: true,
        versions,
      };
    });
  }

  surveyLeader(): Promise<LeaderSurvey> {
    const { world, place } = this.#process;
    return this.#call((leader) => {
      this.#surveyTruth = recordSurveyTruth(this.#process, leader);
      const { members, record } = leader.data.last;
      const isLearner = ({ id }: EtcdMember): boolean =>
        members.some((each) => each.id === id && each.isLearner);
      const healthy = this.#surveyTruth.running.filter(
        (each) => (each.serves || isLearner(each)) && world.network.hasRoute(place, each.host, "member"),
      );
      return {
        members,
        record,
        alarm: describeAlarm(leader),
        leaderId: leader.id,
        healthy: new Set(healthy.map(({ id }) => id)),
        receivedBytes: toPeerTraffic(leader.status)?.receivedBytes,
      };
    });
  }

  readCluster(): Promise<ReportFacts> {
    return this.#call(({ id, data: { cluster, last } }) => ({
      clusterId: cluster.id,
      members: last.members,
      isLeader: true,
      leader: id,
      alarms: cluster.alarms,
    }));
  }

  tryLock(): Promise<JoinLock | undefined> {
    const process = this.#process;
    return this.#call(({ data: { cluster } }) => {
      if (cluster.isFull) fail("database space exceeded");
      if (cluster.lock !== undefined) {
        process.world.states.add("lock contended");
        return undefined;
      }
      const lock = { holder: process };
      cluster.lock = lock;
      this.#lock = lock;
      const renew = (renewedAtMs: number): void => {
        const { time, states } = process.world;
        if (cluster.lock !== lock) return;
        const atMs = process.isAlive && !process.isPaused && this.#lock === lock ? time.now : renewedAtMs;
        if (time.now - atMs < LOCK_TTL_MS) return void time.after(1000, () => renew(atMs));
        cluster.lock = undefined;
        states.add("lease expired");
      };
      renew(process.world.time.now);
      return {
        write: (record) =>
          this.#propose(() => {
            if (cluster.isFull) fail("database space exceeded");
            return cluster.lock === lock ? { record } : fail("the lock has expired");
          }),
        release: async () => {
          this.#lock = undefined;
          await process.sleep(1);
          if (cluster.lock === lock) cluster.lock = undefined;
        },
      };
    });
  }

  async add(peerUrls: readonly string[], isLearner: boolean): Promise<Admission> {
    const { world, place } = this.#process;
    const host = world.host(place.name);
    checkAddition(this.#seen, isLearner);
    checkAdmission(host, this.#seen.cluster);
    const added = { id: world.createId(), name: "", peerUrls, clientUrls: [], isLearner };
    let members = this.#seen.entry.members;
    await this.#propose((last) => {
      const voters = listVoters(last);
      const isConnected = voters.every(({ id }) => world.time.now === this.#seen.cluster.heardAtMs.get(id));
      if (world.settings.isStrict && !isConnected)
        throw new EnvironmentError("unhealthy", "unhealthy cluster");
      if (last.members.some((each) => each.peerUrls[0] === peerUrls[0])) fail("the peer URL exists");
      if (world.settings.isStrict && voters.length < last.members.length) fail("too many learners");
      members = [...last.members, added];
      this.#seen.cluster.addedAtMs.set(added.id, world.time.now);
      this.#seen.cluster.reachedUrls.delete(host.url);
      return { members };
    });
    host.admittedTo = this.#seen.cluster;
    return { memberId: added.id, members };
  }

  remove(memberId: string): Promise<void> {
    const id = memberId;
    this.checkRemoval(this.#seen, id);
    if (this.checkRemoval === checkReplacement) checkToleranceAfterRemoval(this.#seen, id);
    return this.#propose((last) => {
      const members = last.members.filter((each) => each.id !== id);
      if (listVoters({ members }).length === 0) fail("not enough started members");
      return { members, removedIds: [...last.removedIds, id] };
    });
  }

  promote(id: string): Promise<void> {
    checkPromotion(this.#seen, id);
    checkToleranceAfterPromotion(this.#seen, id);
    return this.#propose((last) => {
      const learner = this.#seen.running.find((each) => each.id === id);
      if ((learner?.data.last.index ?? 0) < 0.9 * last.index) fail("the learner is not in sync");
      return changeMember(last, id, { isLearner: false });
    });
  }

  hasDifferentKeys({ id }: ReportedMember): Promise<boolean> {
    return this.#call(() => this.#seen.running.some((each) => each.id === id && each.hasForeignKeys));
  }

  hasLeft(id: string): Promise<boolean> {
    return this.#call(({ data }) => data.last.leftIds.includes(id));
  }

  markLeft({ id, name }: ReportedMember): Promise<void> {
    return this.#propose(({ leftIds, leftNames }) => ({
      leftIds: [...leftIds, id],
      leftNames: [...leftNames, name],
    }));
  }

  isMarkedLeft(name: string): Promise<boolean> {
    return this.#call(({ data: { last } }) => [...last.leftIds, ...last.leftNames].includes(name));
  }

  moveLeader(id: string): Promise<void> {
    return this.#call(() =>
      this.#seen.running.find((each) => each.id === id && each.isActive)?.campaign(true),
    );
  }

  close(): void {
    this.#lock = undefined;
  }

  /** Takes no simulated time. To save real time, it leaves out the members that serve, whose agents have nothing to add. */
  async #askAgents({ members }: Entry): Promise<Survey["agents"]> {
    const { world, place } = this.#process;
    const agents = new Map<string, MachineStatus>();
    for (const { id, peerUrls } of members) {
      const host = world.hosts.find(({ url }) => url === peerUrls[0]);
      if (host?.agent?.process.isPaused !== false || host.member?.serves) continue;
      if (host.volume.data?.memberId === id && world.network.hasRoute(place, host, "agent"))
        agents.set(id, await host.agent.api.status());
    }
    return agents;
  }

  get #seen(): SurveyTruth {
    return must(this.#surveyTruth, () => "a change must follow a survey");
  }

  #propose(change: (last: Entry) => Partial<Entry>): Promise<void> {
    return this.#call((leader) => {
      if (!leader.propose(change(leader.data.last))) fail("the request has timed out");
    });
  }

  async #call<T>(apply: (leader: EtcdMember) => T | Promise<T>): Promise<T> {
    const { world } = this.#process;
    const listed = (await this.#location.listed?.()) ?? [];
    await this.#simulateLatency();
    const leader = this.#findLeader(listed);
    if (leader === undefined) {
      await this.#process.sleep(1000, this.#signal);
      throw new EnvironmentError("no_leader", "no member that has a leader answers");
    }
    const result = apply(leader);
    if (this.#lock !== undefined) await this.#simulateLatency();
    if (!world.shouldInject("lostResponse", 15)) return result;
    this.#lock = undefined;
    return fail("no response");
  }

  #findLeader(listed: readonly string[]): EtcdMember | undefined {
    const { world, place } = this.#process;
    const clusterId = this.#location.id;
    const reach = (url: string | undefined): EtcdMember | undefined => {
      const member = world.network.findMember(place, url);
      return member?.data.cluster.id === clusterId ? member : undefined;
    };
    const known = this.#surveyTruth?.entry.members.map(({ peerUrls }) => peerUrls[0]) ?? [];
    for (const url of [...known, ...this.#location.peerUrls, ...listed]) {
      for (const { peerUrls } of reach(url)?.data.applied.members ?? []) {
        const member = reach(peerUrls[0]);
        if (member?.leader === undefined) continue;
        const { leader, id, data } = member;
        // A member that is cut off still names its last leader for a moment, but cannot forward a request to it.
        if (leader.confirm() && data.cluster.heardAtMs.get(id) === world.time.now) return leader;
      }
    }
    return undefined;
  }

  #simulateLatency(): Promise<void> {
    const process = this.#process;
    const { world, place } = process;
    const permille = this.#lock === undefined ? 0 : 8;
    if (world.shouldInject("crashUnderLock", permille)) process.kill();
    if (world.shouldInject("pauseUnderLock", permille))
      place.pausedUntilMs = world.time.now + world.random.between(1000, 2 * LOCK_TTL_MS);
    return process.sleep(world.random.between(1, 30), this.#signal);
  }
}

function describeAlarm({ data }: EtcdMember): string | undefined {
  return getAlarmAdvice(data.cluster.alarms.map(({ type }) => `alarm:${type}`));
}

function fail(problem: string): never {
  throw new EnvironmentError("unavailable", problem);
}
