/** The requests that a joining machine sends to individual members. None of them carries a password. */

import { once } from "node:events";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { getMembers, getVersion } from "#etcd-api/peers/peer-requests.ts";
import { formatId, toNumericId, withHexId } from "#etcd-api/proto/member-id.ts";
import { type ClusterVersions, parseMinor } from "#etcd-core/cluster/check-version.ts";
import { dial } from "#net/client/dial.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import { probeConnection } from "#net/client/probe-connection.ts";
import { getDowngradeEnabled } from "#node/peer/cluster-http.ts";
import { getHashKv } from "#node/peer/hash-http.ts";
import type { KeyspaceHash } from "#node/peer/interfaces.ts";
import type { AskAgent } from "../machine.ts";
import { skipSilentAgents } from "../rules/agent-api.ts";
import type { ClusterMembers, MachineStatus, MemberStatus } from "../rules/machine-status.ts";
import type { AccessFailure } from "../rules/membership/explain-access-failure.ts";
import { type PeerTraffic, parseMemberMetrics, toPeerTraffic } from "../rules/membership/peer-traffic.ts";
import { createAbortableClock } from "../system/abort.ts";
import { type ClusterAccess, classifyPeerFailure } from "./cluster-access.ts";

const REQUEST_TIMEOUT_MS = 2000;
/** To compute a hash, the member reads its whole database. */
const HASH_TIMEOUT_MS = 120_000;
const DIAL_TIMEOUT_MS = 1000;
/** A port forwarder accepts connections for a dead member, but closes them within this time. */
export const STAYS_OPEN_MS = 300;

export class PeerProbe {
  readonly #access: ClusterAccess;
  readonly #options: MemberRequestOptions;
  readonly #askAgent: AskAgent | undefined;

  /** `askAgent` is absent if the members have no agents. */
  constructor(access: ClusterAccess, signal: AbortSignal, askAgent?: AskAgent) {
    this.#access = access;
    this.#options = { tls: access.peerTls.options, timeoutMs: REQUEST_TIMEOUT_MS, signal };
    this.#askAgent = askAgent && skipSilentAgents(askAgent, createAbortableClock(signal));
  }

  /** Returns the peer's view of its cluster, or why the request failed. */
  readMembers(url: string): Promise<ClusterMembers | AccessFailure> {
    if (!this.#access.allowsPeer(url))
      return Promise.resolve({
        cause: "unreachable",
        text: `${url} has no TLS, unlike this machine's peer URL`,
      });
    return getMembers(url, this.#options).then(
      ({ clusterId, members }) => ({ clusterId: formatId(clusterId), members: members.map(withHexId) }),
      classifyPeerFailure,
    );
  }

  /** Returns the member lists of the peers that respond. */
  async readMemberLists(urls: readonly string[]): Promise<readonly ClusterMembers[]> {
    const answers = await Promise.all(urls.map((url) => this.readMembers(url)));
    return answers.filter((answer) => "members" in answer);
  }

  /**
   * Finds out whether a member responds, only accepts connections, or is gone. Also returns the member lists that it
   * responds with.
   */
  async probeMember(
    { peerUrls }: ReportedMember,
    clusterId: string,
  ): Promise<{ state: "answering" | "listening" | "gone"; views: readonly ClusterMembers[] }> {
    let pauseCheck: Promise<boolean[]> | undefined;
    const checkPaused = (): Promise<boolean[]> => {
      pauseCheck ??= Promise.all(peerUrls.map((url) => this.#isPaused(url)));
      return pauseCheck;
    };
    // If the machine is off, both checks run into their timeouts. Start the second one early, so that they end
    // together.
    const timer = setTimeout(
      () => void checkPaused().catch(() => undefined),
      REQUEST_TIMEOUT_MS - DIAL_TIMEOUT_MS,
    );
    const all = await this.readMemberLists(peerUrls);
    clearTimeout(timer);
    // Another cluster may have been given the address of a dead machine.
    const views = all.filter((view) => view.clusterId === clusterId);
    if (all.length > 0) return { state: views.length > 0 ? "answering" : "gone", views };
    return { state: (await checkPaused()).includes(true) ? "listening" : "gone", views };
  }

  /**
   * Returns the hash of a member's keys, or undefined if it gives none, like early releases of etcd 3.4.
   * @param revision 0 for the newest.
   */
  readHash(
    { peerUrls: [url = ""] }: ReportedMember,
    clusterId: string,
    revision: number,
  ): Promise<KeyspaceHash | undefined> {
    const options = { ...this.#options, timeoutMs: HASH_TIMEOUT_MS };
    return getHashKv(url, revision, toNumericId(clusterId), options).catch(() => undefined);
  }

  async #isPaused(url: string): Promise<boolean> {
    return (await isListening(url)) && !(await this.#isOtherProgram(url));
  }

  /**
   * Whether another program listens at the URL. A paused member sends nothing at all, so a foreign certificate, a TLS
   * alert or another protocol must come from another program.
   */
  async #isOtherProgram(url: string): Promise<boolean> {
    const found = await probeConnection(url, this.#access.peerTls, DIAL_TIMEOUT_MS);
    if (found.type !== "connected") return ["wantsCertificate", "noTls", "tls"].includes(found.type);
    return found.shown === undefined
      ? !/^x-etcd-cluster-id:/im.test(found.answer)
      : found.shown.refusal !== undefined;
  }

  async readVersions(voters: readonly ReportedMember[]): Promise<ClusterVersions> {
    const queryVersion = async (url: string) => {
      const { server, cluster, isNode } = await getVersion(url, this.#options);
      // A downgrade begins by lowering the cluster version, so we only need to ask members whose own version is higher.
      const isAhead = (parseMinor(server) ?? 0) > (parseMinor(cluster) ?? Number.POSITIVE_INFINITY);
      const isDowngrading = isAhead && (await getDowngradeEnabled(url, this.#options).catch(() => false));
      return { server, cluster, isNode, isDowngrading };
    };
    const asked = voters.map(({ peerUrls }) =>
      Promise.any(peerUrls.filter(this.#access.allowsPeer).map(queryVersion)).catch(() => undefined),
    );
    const answers = (await Promise.all(asked)).filter((answer) => answer !== undefined);
    return { voters: answers, isDowngrading: answers.some(({ isDowngrading }) => isDowngrading) };
  }

  /** Returns what the members' agents say, by member ID, leaving out those that do not respond. */
  async readAgents(members: readonly ReportedMember[]): Promise<ReadonlyMap<string, MachineStatus>> {
    const all = await Promise.all(
      members.map(async (member) => [member.id, await this.#askAgent?.(member)] as const),
    );
    return new Map(all.flatMap(([id, status]) => (status === undefined ? [] : [[id, status]])));
  }

  /**
   * Returns the traffic counters by member ID, leaving out members whose counters cannot be read.
   * @param known The result of `readAgents`, if the caller has just asked them.
   */
  async readTraffic(
    members: readonly ReportedMember[],
    known?: ReadonlyMap<string, MachineStatus>,
  ): Promise<ReadonlyMap<string, PeerTraffic>> {
    // A member that has not published its client URLs serves no metrics yet, not even to its agent.
    const started = members.filter(({ clientUrls }) => clientUrls.length > 0);
    const agents = known ?? (await this.readAgents(started));
    const all = await Promise.all(
      started.map(async (member) => {
        const status = await this.#completeStatus(member, agents.get(member.id)?.member);
        return [member.id, toPeerTraffic(status)] as const;
      }),
    );
    return new Map(all.flatMap(([id, traffic]) => (traffic === undefined ? [] : [[id, traffic]])));
  }

  /** Whether this particular member is running, according to its agent or its own metrics. */
  async isServing(member: ReportedMember): Promise<boolean> {
    return (await this.#completeStatus(member, (await this.#askAgent?.(member))?.member)) !== undefined;
  }

  async #completeStatus(
    member: ReportedMember,
    status: MemberStatus | undefined,
  ): Promise<MemberStatus | undefined> {
    if (status !== undefined && status.role !== "unknown") return status;
    // The members of an adopted cluster may have no agents yet.
    return (await this.#readMetrics(member)) ?? status;
  }

  async #readMetrics({ id, clientUrls }: ReportedMember): Promise<MemberStatus | undefined> {
    const options = { ...this.#options, tls: this.#access.tls.options };
    const pages = clientUrls.map((url) =>
      requestMember(url, { method: "GET", path: "/metrics" }, options).then(
        ({ body }) => parseMemberMetrics(body, id),
        () => undefined,
      ),
    );
    return (await Promise.all(pages)).find((page) => page !== undefined);
  }
}

/**
 * Whether the URL accepts a connection and keeps it open. The kernel does so even for a process that is paused or is
 * still replaying its log.
 */
async function isListening(url: string): Promise<boolean> {
  const target = parseDialTarget(url);
  if (target === undefined) return false;
  const socket = await dial({ ...target, secure: false }, { dialTimeoutMs: DIAL_TIMEOUT_MS }).catch(
    () => undefined,
  );
  if (socket === undefined) return false;
  const signal = AbortSignal.timeout(STAYS_OPEN_MS);
  await once(socket.resume(), "close", { signal }).catch(() => undefined);
  socket.destroy();
  return signal.aborted;
}
