/** A cluster whose members run the real reporter against the real rules of an honest service. */
import { BackupResults } from "#agent/backup/backup-results.ts";
import type { Reporter } from "#agent/token/report-cluster.ts";
import { reportMemory } from "#agent/token/report-memory.ts";
import { HealthWatch, type Sighting } from "#agent/upkeep/health-watch.ts";
import { keepReporting } from "#agent/upkeep/keep-reporting.ts";
import type { ClusterView } from "#client/signed/next-report.ts";
import { type Verified, type VerifiedState, verifyAs } from "#client/signed/verify-state.ts";
import { isReportDue, isSignedCluster } from "#discovery/rules/signed/accept-message.ts";
import { healthOf } from "#discovery/rules/signed/current-members.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { member } from "#test/discovery/support/signed-messages.ts";
import type { HealthVerdict } from "#wire/signed/judge-health.ts";
import type { Report, ReportedAlarm } from "#wire/signed/messages.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { HonestService } from "../hostile/honest-service.ts";
import { Random } from "../random.ts";
import { VirtualTime } from "../registry/virtual-time.ts";

const START = Date.UTC(2026, 0);

export interface HealthMember {
  readonly id: string;
  /** A member that is `cut` off reaches only the service. */
  state: "up" | "down" | "cut";
  hasReporter: boolean;
  readonly backups: BackupResults;
}

export class HealthWorld {
  readonly time = new VirtualTime();
  readonly random: Random;
  readonly members: readonly HealthMember[];
  readonly service = new HonestService();
  /** Every report that the service has accepted. */
  readonly reports: Verified<Report>[] = [];
  alarms: readonly ReportedAlarm[] = [];
  readonly #key = new TokenKey("5".repeat(64));
  #leader: HealthMember | undefined;

  constructor(seed: number, size = 3) {
    this.random = new Random(seed);
    this.members = Array.from({ length: size }, (_, at) => ({
      id: member(at + 1).id,
      state: "up",
      hasReporter: true,
      backups: new BackupResults(),
    }));
  }

  get leader(): HealthMember | undefined {
    const up = this.members.filter(({ state }) => state === "up");
    if (up.length <= this.members.length / 2) return undefined;
    this.#leader = up.find((each) => each === this.#leader) ?? up[0];
    return this.#leader;
  }

  get verdict(): HealthVerdict | undefined {
    const { state } = this.service;
    return isSignedCluster(state) ? healthOf(state, Date.now()) : undefined;
  }

  /** Runs the reporters beside `script`. The real client reads the time of day, which is virtual meanwhile. */
  async run(script: () => Promise<void>): Promise<void> {
    const { now } = Date;
    Date.now = () => START + this.time.now;
    try {
      const reporters = this.members.map((each) => this.#report(each));
      await this.time.run(Promise.race([script(), ...reporters]), Number.POSITIVE_INFINITY);
    } finally {
      Date.now = now;
    }
  }

  #report(self: HealthMember): Promise<never> {
    const { time, random } = this;
    const token = this.#token();
    const look = (members: ClusterView["members"]) =>
      Promise.resolve(members.map(({ id }) => this.#sight(self, id)));
    const watch = new HealthWatch({
      ...self,
      clusterId: "c1",
      look,
      healingFault: () => undefined,
      date: Date.now,
    });
    const readCluster = async (): Promise<ClusterView> => {
      await Promise.resolve();
      const { leader, alarms } = this;
      if (!self.hasReporter) throw new EnvironmentError("unavailable", "no reporter runs");
      if (self.state !== "up" || leader === undefined)
        throw new EnvironmentError("cluster_unavailable", "no leader");
      const members = this.members.map((_, at) => member(at + 1));
      return { clusterId: "c1", members, isLeader: leader === self, leader: leader.id, alarms };
    };
    const sleep = (ms: number): Promise<void> => time.sleep(random.between(ms / 2, 1.5 * ms));
    return keepReporting(
      { token, readCluster, memory: reportMemory(token.key.token), watch },
      sleep,
      silentLogger,
    );
  }

  #sight(self: HealthMember, id: string): Sighting {
    const { state } = this.members.find((each) => each.id === id) ?? {};
    const answers = id === self.id ? state !== "down" : state === "up" && self.state === "up";
    if (!answers) return { id, answers, serves: false, hasLeader: undefined };
    const hasLeader = state === "up" && this.leader !== undefined;
    return { id, answers, serves: true, hasLeader, version: "3.5.16", dbBytes: 20_480 + this.time.now };
  }

  /** Verifies each report once, because signatures would take most of a run's time. */
  #token(): Reporter["token"] {
    const key = this.#key;
    const read = (): Promise<VerifiedState> => {
      const { state } = this.service;
      if (!isSignedCluster(state)) return Promise.reject(new RefusedError("token_unknown", "unknown"));
      const report = this.reports.findLast(
        ({ envelope }) => envelope.signature === state.signed.report?.signature,
      );
      return Promise.resolve({
        descriptor: undefined,
        registrations: [],
        report,
        isReportDue: isReportDue(state, Date.now()),
      });
    };
    const post: Reporter["token"]["post"] = (envelope) => {
      if (this.service.answer(JSON.stringify(envelope)).status !== 200)
        return Promise.reject(new RefusedError("report_stale", "stale"));
      this.reports.push(verifyAs("report", key.token, envelope));
      return read();
    };
    return { key, read, post, checkClock: () => undefined };
  }
}
