/** Runs a Departure for a command: with the operator's credentials, within a time limit, and with a report at the end. */

import { resizeToken } from "#discovery-api/client/signed/manage-token.ts";
import { formatMemberLabel, listVoters } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import type { OperatorAccess } from "#etcd-api/client/member-credentials.ts";
import { Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { isMajority } from "#lib/quorum.ts";
import { requestMember } from "#net/client/http-client.ts";
import { type ClusterSearch, type LocatedCluster, locateCluster } from "../api/locate-cluster.ts";
import type { AgentNetwork, Clock } from "../machine.ts";
import { classifyClientFailure, openMember } from "../member/cluster-access.ts";
import { readCluster } from "../member/read-cluster.ts";
import { listAgentAddresses } from "../rules/contact.ts";
import type { ClusterMembers } from "../rules/machine-status.ts";
import { LEFT_KEY, LEFT_NAMES_KEY, withLeft, withLeftName } from "../rules/membership/cluster-keys.ts";
import type { LeaderSurvey } from "../rules/membership/decide-leave.ts";
import { parseMemberMetrics, toPeerTraffic } from "../rules/membership/peer-traffic.ts";
import type { JoinLock } from "../rules/membership/survey.ts";
import { withConnection } from "../system/abort.ts";
import { reportCluster } from "../token/report-cluster.ts";
import { openReportMemory } from "../token/report-memory.ts";
import type { SignedTokenCalls } from "../token/token-reader.ts";
import { Departure, type DepartureEvents, type LeaveRequest, type ShrinkingCluster } from "./departure.ts";
import { MemberLink } from "./member-link.ts";
import { StuckLeader } from "./stuck-leader.ts";

/** While the command waits, it reads the token's size this often. */
const SIZE_VALID_MS = 10_000;

export interface Removal {
  readonly token: SignedTokenCalls;
  /** Set if the discovery service must not be contacted. The members then report the change themselves. */
  readonly skipsReport?: boolean;
  readonly cluster: Omit<LocatedCluster, "protections">;
  readonly leader: ShrinkingCluster & Pick<LeaderCluster, "readCluster" | "close">;
  /** The advice to print if the members and the command reject each other's certificates. */
  readonly certificateAdvice: string;
  /** Aborts after `timeoutMs`. */
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly print: (line: string) => void;
  /** Prints a progress note, as opposed to the command's result. */
  readonly note: (text: string) => void;
}

/** Carries out `quorate leave`. @returns the other members if this one was already gone. */
export function leaveCluster(
  removal: Removal,
  search: ClusterSearch,
  { force, ...member }: Omit<LeaveRequest, "readSize"> & { readonly force: boolean },
): Promise<readonly ReportedMember[] | undefined> {
  const readSize = force ? undefined : followSize(search, removal);
  return removeMembers(removal, (departure) => departure.leave({ ...member, readSize }));
}

/** Lowers the token's size and removes the surplus members. */
export function shrinkCluster(removal: Removal, size: number): Promise<void> {
  return removeMembers(removal, async (departure) => {
    // Read the members first, so that the token keeps its size if the shrink cannot begin.
    await departure.waitUntilShrinkable(size);
    await resizeToken(removal.token, size, true);
    await departure.shrink(size);
  });
}

/** @throws EnvironmentError timeout, or the errors of `work`. */
function removeMembers<T>(removal: Removal, work: (departure: Departure) => Promise<T>): Promise<T> {
  const { token, leader, clock, signal, timeoutMs, print, note } = removal;
  let reason: EnvironmentError | undefined;
  let hasRemoved = false;
  const events: DepartureEvents = {
    onWait(error) {
      // Fail at once, because waiting does not fix a rejected certificate.
      if (error.code === "certificate_rejected")
        throw new EnvironmentError(error.code, error.problem, { advice: removal.certificateAdvice });
      if (signal.aborted || error.message === reason?.message) return;
      reason = error;
      note(`waiting: ${error.message}`);
    },
    onLeaderMoved: (member) => print(`Moved the leadership to ${formatMemberLabel(member)}`),
    onRemoved(member) {
      reason = undefined;
      hasRemoved = true;
      print(`Removed ${formatMemberLabel(member)}`);
    },
  };
  return withConnection(leader, signal, async () => {
    try {
      return await work(new Departure(leader, clock, events, timeoutMs));
    } catch (error) {
      if (!signal.aborted) throw error;
      const advice =
        reason?.code === "no_leader"
          ? "start the stopped members, or see `quorate docs cluster/lost-quorum`"
          : (reason?.advice ?? "run `quorate status` to see why; it is safe to repeat the command");
      const urls = removal.cluster.members.flatMap(({ clientUrls }) => clientUrls);
      const problem = reason?.problem ?? `still waiting for the members at ${urls.join(", ")}`;
      throw new EnvironmentError("timeout", `not finished after ${formatDuration(timeoutMs)}: ${problem}`, {
        advice,
      });
    } finally {
      if (hasRemoved && !removal.skipsReport)
        await reportCluster({
          token,
          readCluster: () => leader.readCluster(),
          memory: openReportMemory(token.key.token),
          date: clock.date,
        }).catch((error: unknown) =>
          note(`the token lists the change only after the members' next report: ${getErrorMessage(error)}`),
        );
    }
  });
}

const METRICS_TIMEOUT_MS = 2000;

/** Implements ShrinkingCluster through one connection to the leader, which it finds at the members' client URLs. */
export class LeaderCluster implements ShrinkingCluster {
  readonly #clusterId: string;
  readonly #access: OperatorAccess;
  readonly #open = new Set<MemberConnection>();
  #members: readonly ReportedMember[];
  #link: MemberLink | undefined;
  #leaderId: string | undefined;
  #answering: ReadonlySet<string> = new Set();
  readonly #stuck = new StuckLeader(() => performance.now());
  #isClosed = false;

  constructor({ clusterId, members }: ClusterMembers, access: OperatorAccess) {
    this.#clusterId = clusterId;
    this.#members = members;
    this.#access = access;
  }

  /** The link through which the last survey was made. */
  get link(): MemberLink {
    return must(this.#link, () => "a lock or a change must follow a survey");
  }

  async surveyLeader(): Promise<LeaderSurvey> {
    for (let isSecond = false; ; isSecond = true) {
      if (this.#link === undefined || this.#link.failure !== undefined) await this.#connect();
      const seen = await this.link.read();
      this.#members = seen.members;
      this.#leaderId = seen.leaderId;
      if (seen.leaderId === this.link.memberId) {
        const healthy = await this.#findHealthy();
        const isComplete = listVoters(seen.members).every(({ id }) => healthy.has(id));
        return {
          ...seen,
          healthy,
          receivedBytes: isComplete ? undefined : await this.#readReceived(seen.leaderId),
        };
      }
      // Mark the link as failed, so that a lock that was taken through it can no longer authorize a change.
      this.link.failure = "the leader has changed";
      if (isSecond) throw new EnvironmentError("unavailable", `cannot reach the leader, ${seen.leaderId}`);
    }
  }

  tryLock(): Promise<JoinLock | undefined> {
    return this.link.tryLock();
  }

  async remove(id: string, timeoutMs: number): Promise<void> {
    const call = this.link.remove(id, timeoutMs);
    await this.#stuck.watch(call, this.link.describeLeadership(this.#members, this.#answering, id));
  }

  async moveLeader(targetId: string, timeoutMs: number): Promise<void> {
    const problem = `cannot make ${targetId} the leader`;
    await this.link.call(
      problem,
      Maintenance.method.moveLeader,
      { targetID: toNumericId(targetId) },
      timeoutMs,
    );
  }

  async markLeft({ id, name }: ReportedMember): Promise<void> {
    const { link } = this;
    if (name !== "") await link.put(LEFT_NAMES_KEY, withLeftName(await link.get(LEFT_NAMES_KEY), name));
    await link.put(LEFT_KEY, withLeft(await link.get(LEFT_KEY), id));
  }

  async isMarkedLeft(name: string): Promise<boolean> {
    const values = [await this.link.get(LEFT_KEY), await this.link.get(LEFT_NAMES_KEY)];
    return values.some((value) => value.split(" ").includes(encodeURIComponent(name)));
  }

  readCluster(): ReturnType<typeof readCluster> {
    return readCluster(this.link.connection);
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#open) connection.close();
  }

  async #connect(): Promise<void> {
    this.#drop(this.#link?.connection);
    const voters = listVoters(this.#members);
    const leader = voters.filter(({ id }) => id === this.#leaderId);
    this.#leaderId = undefined;
    const attempts = (leader.length > 0 ? leader : voters).map((member) => this.#connectAndVerify(member));
    const first = await Promise.any(attempts).catch(({ errors }: AggregateError) => {
      const reasons = errors.map(getErrorMessage).join("; ");
      const causes = errors.map(({ cause }: Error) => classifyClientFailure(cause).cause);
      const isLeaderless = causes.includes("no-leader");
      if (isMajority(causes.filter((cause) => cause === "client-certificate").length, voters.length))
        throw new EnvironmentError(
          "certificate_rejected",
          `the TLS handshake with the members failed: ${reasons}`,
        );
      throw new EnvironmentError(
        isLeaderless ? "no_leader" : "unavailable",
        `no member that has a leader answers: ${reasons}`,
      );
    });
    const dropUnlessFirst = (connection: MemberConnection): void => {
      if (connection !== first) this.#drop(connection);
    };
    for (const attempt of attempts) void attempt.then(dropUnlessFirst, () => undefined);
    this.#link = new MemberLink(first);
  }

  async #findHealthy(): Promise<ReadonlySet<string>> {
    const healthy = new Set<string>();
    const check = async (member: ReportedMember): Promise<void> => {
      try {
        this.#drop(await this.#connectAndVerify(member));
      } catch (error) {
        // A learner rejects watches, so this particular rejection shows that it is running.
        const isRejected =
          error instanceof Error && getErrorMessage(error.cause) === RPC_ERRORS.learnerUnsupported.message;
        if (!member.isLearner || !isRejected) return;
      }
      healthy.add(member.id);
    };
    await Promise.all(this.#members.map(check));
    this.#answering = healthy;
    return healthy;
  }

  /**
   * Reads how many bytes the leader has received from each peer. A member that this machine cannot reach may still be
   * talking to the leader.
   */
  async #readReceived(leaderId: string): Promise<LeaderSurvey["receivedBytes"]> {
    const options = { tls: this.#access.tls.options, timeoutMs: METRICS_TIMEOUT_MS };
    const request = { method: "GET", path: "/metrics" } as const;
    const page = await requestMember(this.link.connection.endpoint, request, options).catch(() => undefined);
    return toPeerTraffic(page && parseMemberMetrics(page.body, leaderId))?.receivedBytes;
  }

  /**
   * Connects to a member, and verifies that the server has that member's IDs and serves. It does not send the
   * password.
   */
  async #connectAndVerify({ id: memberId, name, clientUrls }: ReportedMember): Promise<MemberConnection> {
    const identity = { clusterId: this.#clusterId, memberId };
    let problem = `${name || memberId} has no client URL${clientUrls.length > 0 ? " with TLS, which is needed to send the password" : ""}`;
    let cause: unknown;
    for (const url of this.#isClosed ? [] : clientUrls.filter(this.#access.allowsClient)) {
      const connection = openMember(url, this.#access, identity);
      this.#open.add(connection);
      try {
        await connection.verify();
        await connection.checkServing();
        return connection;
      } catch (error) {
        this.#drop(connection);
        problem = `${url}: ${getErrorMessage(error)}`;
        cause = error;
      }
    }
    throw new EnvironmentError("unavailable", problem, { cause });
  }

  #drop(connection: MemberConnection | undefined): void {
    if (connection !== undefined && this.#open.delete(connection)) connection.close();
  }
}

/**
 * Returns a function that gives the cluster's last known size. It refreshes the size in the background, so that a slow
 * service does not delay later steps.
 */
function followSize(
  search: ClusterSearch,
  { cluster: first, clock }: Removal,
): () => Promise<number | undefined> {
  const { agents, signal } = search;
  let size = confirmSize(agents.network, first, signal);
  let readAtMs = clock.now();
  const refresh = async (): Promise<void> => {
    readAtMs = clock.now();
    const found = await locateCluster(search).catch(() => undefined);
    const confirmed =
      found?.clusterId === first.clusterId ? await confirmSize(agents.network, found, signal) : undefined;
    if (confirmed !== undefined) size = Promise.resolve(confirmed);
  };
  return () => {
    if (clock.now() - readAtMs >= SIZE_VALID_MS) void refresh();
    return size;
  };
}

/**
 * Returns the size that `quorate leave` must maintain: the largest that the report or any member's agent knows. The
 * agents are asked because the service may show an old report with a smaller size. Never rejects.
 */
async function confirmSize(
  network: AgentNetwork,
  cluster: Removal["cluster"],
  signal: AbortSignal,
): Promise<number | undefined> {
  const querySize = async (address: string): Promise<number | undefined> => {
    const { data, size } = await network.connect(address, signal).status();
    return data?.clusterId === cluster.clusterId ? size : undefined;
  };
  const addresses = cluster.members.flatMap(listAgentAddresses);
  const answers = await Promise.all(addresses.map((address) => querySize(address).catch(() => undefined)));
  const sizes = [cluster.size, ...answers].filter((each) => each !== undefined);
  return sizes.length === 0 ? undefined : Math.max(...sizes);
}
