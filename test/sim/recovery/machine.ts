/** One address, with its disk and its process. It runs the real `Standby`, and checks its actions against the truth. */

import { Standby } from "#agent/recovery/standby.ts";
import type { KeptReport, RecoveryDisk, StandbyPorts } from "#agent/recovery/standby-ports.ts";
import { nextReport, trustedReport } from "#client/signed/next-report.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { RECOVERY_VALID_MS, type ReportedMember } from "#wire/signed/messages.ts";
import { Crash } from "../join/join-process.ts";
import { check } from "../registry/ledger.ts";
import { type ModelCluster, type RecoveryWorld, START, sign, verified } from "./world.ts";

interface Data {
  readonly cluster: ModelCluster;
  readonly memberId: string;
  revision: number;
  report?: KeptReport | undefined;
  /** Whether the service has shown `Standby` a report that replaces this cluster. */
  isWarned?: boolean;
}

/** A machine must notice a quorum that has lasted this long. */
const NOTICE_MS = 5000;

export class Machine {
  readonly url: string;
  data: Data | undefined;
  isServing = false;
  /** Machines reach each other only within a group. */
  group = 0;
  /** The machine is switched off until this time. */
  offUntilMs = 0;
  /** The last time at which this machine did not reach a serving majority of the cluster. */
  readonly #aloneMs = new Map<ModelCluster, number>();
  /** The clusters that a report has named to this machine. */
  readonly #shown = new Set<string | undefined>();
  readonly #world: RecoveryWorld;
  #staged: { data: Data; proposal?: KeptReport; isAccepted?: boolean } | undefined;
  /** Rises with every crash. */
  #process = 0;
  #isWaiting = false;

  constructor(world: RecoveryWorld, name: string) {
    this.#world = world;
    this.url = `http://${name}:2380`;
  }

  /** Ends the process. */
  stop(forMs: number, losesDisk: boolean): void {
    this.#process++;
    [this.isServing, this.#isWaiting] = [false, false];
    this.offUntilMs = Math.min(this.#world.time.now + forMs, this.#world.faultyMs);
    if (losesDisk) [this.data, this.#staged] = [undefined, undefined];
    this.#note(losesDisk ? "loses its disk" : "stops");
  }

  async run(): Promise<never> {
    const { time } = this.#world;
    for (; ; await time.sleep(Math.max(1000, this.offUntilMs - time.now))) {
      if (time.now < this.offUntilMs) continue;
      try {
        const standby = new Standby(this.#ports());
        for (let isExpected = false; ; isExpected = true) {
          await standby.settle(isExpected);
          check(this.data?.isWarned !== true, "replaced-stays-down", `${this.url} starts a replaced member`);
          check(
            this.#staged?.isAccepted !== true,
            "install-finishes",
            `${this.url} starts during an installation`,
          );
          [this.isServing, this.#isWaiting] = [this.data !== undefined, this.data === undefined];
          if (this.data !== undefined) this.data.cluster.hasServed = true;
          this.#note(await standby.watch());
          [this.isServing, this.#isWaiting] = [false, false];
          // Under `quorate join`, a new process follows.
          if (this.data !== undefined && this.#world.random.chance(500)) break;
        }
        this.#process++;
      } catch (error) {
        if (!(error instanceof Crash)) throw error;
      }
    }
  }

  /** The serving members of a cluster that this machine reaches, if they are a majority. */
  majorityOf(cluster: ModelCluster): readonly Machine[] {
    const up = this.#world.machines.filter(
      ({ isServing, data, group }) =>
        isServing && group === this.group && cluster.members.some(({ id }) => id === data?.memberId),
    );
    return up.length > cluster.members.length / 2 ? up : [];
  }

  /** Does the work of the member, its reporter and the joiner, which the other simulators check. */
  tick(): void {
    const { clusters, honest, size, time, random, backups } = this.#world;
    for (const cluster of clusters)
      if (this.majorityOf(cluster).length === 0) this.#aloneMs.set(cluster, time.now);
    const { report } = honest;
    const cluster = this.data?.cluster ?? clusters.find(({ id }) => id === report?.clusterId);
    const up = cluster === undefined ? [] : this.majorityOf(cluster);
    if (cluster === undefined || up.length === 0) return;
    if (this.#isWaiting) {
      const memberId = this.#world.newId();
      cluster.members = [
        ...cluster.members.filter(({ url }) => url !== this.url),
        { id: memberId, url: this.url },
      ];
      this.data = { cluster, memberId, revision: cluster.revision };
      [this.isServing, this.#isWaiting] = [true, false];
    }
    if (up[0] !== this || this.data === undefined) return;
    cluster.revision++;
    for (const { data } of up) if (data !== undefined && random.chance(800)) data.revision = cluster.revision;
    if (random.chance(50))
      backups.push({ clusterId: cluster.id, revision: cluster.revision, time: START + time.now });
    const last = trustedReport(this.data.report, report && verified(sign(report)));
    if (last !== undefined && last.clusterId !== cluster.id) return;
    const members = cluster.members.map((each) => reported(each, true));
    if (JSON.stringify(members) === JSON.stringify(report?.members)) return;
    const envelope = sign({
      ...nextReport({ clusterId: cluster.id, members }, last, report, { size }),
      time: START + time.now,
    });
    this.#world.publish(envelope);
    this.data.report = verified(envelope);
  }

  #ports(): StandbyPorts {
    const world = this.#world;
    const { time, random } = world;
    const [process, nonce] = [this.#process, world.newId()];
    const alive = (crashPermille = 0): void => {
      if (process === this.#process && world.strikes("crash", crashPermille))
        this.stop(random.below(20_000), false);
      if (process !== this.#process) throw new Crash("crash");
    };
    const sleep = (ms: number): Promise<void> => time.sleep(ms).then(() => alive());
    const travel = (): Promise<void> =>
      sleep(random.between(1, 200)).then(() => alive(this.#staged ? 100 : 0));
    return {
      name: this.url,
      peerUrls: [this.url],
      nonce,
      token: {
        read: async () => {
          const state = await world.request(this.url, travel);
          const { data } = this;
          for (const id of [state.report?.clusterId, ...(state.report?.replaces ?? [])]) this.#shown.add(id);
          const isNewest = trustedReport(data?.report, state.report) === state.report;
          if (
            data !== undefined &&
            isNewest &&
            state.report?.replaces?.includes(data.cluster.id) === true &&
            world.isFaithful
          )
            data.isWarned = true;
          return state;
        },
        post: (message) => {
          if ("signature" in message) this.#checkOrdered(nonce);
          return world.request(this.url, travel, message);
        },
      },
      probe: {
        views: async (urls) => {
          await sleep(10);
          return world.machines
            .filter(({ url, isServing, group }) => urls.includes(url) && isServing && group === this.group)
            .flatMap(({ data }) => data?.cluster ?? [])
            .map(({ id, members }) => ({
              clusterId: BigInt(`0x${id}`),
              members: members.map((each) => ({
                id: BigInt(`0x${each.id}`),
                peerUrls: [each.url],
                isLearner: false,
              })),
            }));
        },
      },
      disk: this.#disk(nonce, alive, sleep),
      clock: { now: () => time.now, date: () => START + time.now, sleep },
      logger: {
        info: (msg, fields) => {
          if (this.data === undefined && String(fields["reason"]).includes("run `quorate recover"))
            world.states.add("advised");
          if (msg.startsWith("gave up")) world.states.add("gaveUp");
          this.#note(`${msg}: ${Object.values(fields).join()}`);
        },
      },
    };
  }

  #disk(
    nonce: string,
    alive: (permille?: number) => void,
    sleep: (ms: number) => Promise<void>,
  ): RecoveryDisk {
    const world = this.#world;
    const { random, states } = world;
    const newest = (
      after: number,
      isOurs: (id: string) => boolean,
    ): RecoveryWorld["backups"][number] | undefined =>
      world.backups
        .filter(({ revision, clusterId }) => revision > after && isOurs(clusterId))
        .toSorted((a, b) => b.revision - a.revision)[0];
    let hasStaged = false;
    return {
      member: () => this.data && { clusterId: this.data.cluster.id, memberId: this.data.memberId },
      report: () => this.data?.report,
      keep: (report) => void (this.data && (this.data.report = report)),
      position: () => this.data && { revision: this.data.revision, index: 1 },
      findBackup: async (after, isOurs) => {
        await sleep(random.below(random.pick([500, 40_000])));
        const backup = newest(after, isOurs);
        return backup && { revision: backup.revision, index: 0, backupAt: backup.time };
      },
      stage: async (least, isOurs, bump) => {
        check(!this.isServing, "stopped-first", `${this.url} stages while it serves`);
        this.#checkOrdered(nonce);
        await sleep(random.below(random.pick([500, 40_000])));
        if (world.strikes("diskFull", 300)) throw new EnvironmentError("data_dir", "the disk is full");
        const own = this.data !== undefined && this.data.revision >= least ? this.data : undefined;
        const source = own ?? newest(least - 1, isOurs);
        if (source === undefined) throw new RefusedError("backup_missing", "no backup");
        states.add(own === undefined ? "fromBackup" : "fromMember");
        const [member, revision] = [{ id: world.newId(), url: this.url }, bump(source.revision)];
        const cluster = { id: world.newId(), members: [member], revision };
        this.#staged = { data: { cluster, memberId: member.id, revision } };
        hasStaged = true;
        alive(100);
        const sourceId = "cluster" in source ? source.cluster.id : source.clusterId;
        return { cluster: { clusterId: cluster.id, members: [reported(member, false)] }, revision, sourceId };
      },
      propose: (report) => {
        const staged = must(this.#staged, () => "nothing is staged");
        staged.proposal = staged.data.report = verified(sign(report));
        Object.assign(staged.data.cluster, { first: staged.proposal });
      },
      proposal: () =>
        this.#staged?.proposal && {
          report: this.#staged.proposal,
          isAccepted: this.#staged.isAccepted === true,
        },
      install: () => {
        const staged = must(this.#staged, () => "nothing is staged");
        check(
          this.#shown.has(staged.data.cluster.id),
          "token-decides",
          `${this.url} installs an unreported cluster`,
        );
        if (!hasStaged) states.add("finishedAfterCrash");
        if (staged.isAccepted !== true) this.#checkFirst(staged.data.cluster);
        staged.isAccepted = true;
        this.data = undefined;
        alive(200);
        [this.data, this.#staged] = [staged.data, undefined];
      },
      discard: () => {
        const { proposal, isAccepted } = this.#staged ?? {};
        const followed = world.honest.report;
        check(isAccepted !== true, "install-finishes", `${this.url} discards accepted data`);
        if (proposal !== undefined && world.isFaithful)
          check(
            followed?.clusterId !== proposal.clusterId,
            "report-has-data",
            `${this.url} discards the token's cluster`,
          );
        this.#staged = undefined;
      },
      moveAside: () => {
        const { id } = must(this.data, () => "there is no data").cluster;
        const isReplaced = world.clusters.some(
          ({ first, hasServed }) => hasServed === true && first?.replaces?.includes(id) === true,
        );
        check(isReplaced, "data-stays", `${this.url} moves data aside that no running cluster has replaced`);
        const isKept = this.data?.report?.replaces?.includes(id) === true;
        check(isKept, "report-is-kept", `${this.url} would have started again without the service`);
        states.add("movedAside");
        this.data = undefined;
      },
    };
  }

  #checkOrdered(nonce: string): void {
    const { orders, time, clusters } = this.#world;
    const own = orders.filter(({ machine }) => machine === (this.data?.memberId ?? nonce));
    const isOrdered = own.some((order) => START + time.now <= order.time + RECOVERY_VALID_MS);
    check(isOrdered, "only-on-order", `${this.url} recovers without a valid order`);
    const cluster = this.data?.cluster;
    if (
      cluster === undefined ||
      clusters.some(({ first }) => first?.replaces?.includes(cluster.id)) ||
      this.data?.report?.replaces?.includes(cluster.id) === true
    )
      return;
    const hasQuorum = time.now - (this.#aloneMs.get(cluster) ?? time.now) > NOTICE_MS;
    check(!hasQuorum, "never-with-quorum", `${this.url} recovers although it reaches a majority`);
  }

  #checkFirst(cluster: ModelCluster): void {
    const { clusters, isFaithful, states } = this.#world;
    const { generation } = must(cluster.first, () => "nothing is proposed");
    const says = `${this.url} begins generation ${generation} at revision ${cluster.revision}`;
    this.#note(says);
    if (generation > 2) states.add("secondRecovery");
    for (const other of isFaithful ? clusters : []) {
      check(other.first?.generation !== generation, "one-cluster", says);
      // A machine that crashed after its report was accepted may install its data after a later recovery.
      const isLate = (other.first?.generation ?? 1) > generation;
      const [older, newer] = isLate ? [cluster, other] : [other, cluster];
      const isReplaced = newer.first?.replaces?.includes(older.id) === true;
      check(isReplaced, "replaces-all", `${says}, and ${newer.id} does not replace ${older.id}`);
      check(newer.revision > older.revision, "revisions-advance", says);
    }
    clusters.push(cluster);
  }

  #note(text: string): void {
    this.#world.note(`${this.url}: ${text}`);
  }
}

function reported({ id, url }: ModelCluster["members"][number], hasStarted: boolean): ReportedMember {
  return { id, name: id, peerUrls: [url], clientUrls: hasStarted ? [url] : [], isLearner: false };
}
