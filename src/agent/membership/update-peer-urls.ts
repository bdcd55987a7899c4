/**
 * Tells the cluster the new address of a running member, even if another member had that address before
 * (docs/internals/replacement.md, "At a new address"). Until then, the member can still dial its peers and get their
 * responses.
 */

import { JOIN_RECORD_KEY } from "#discovery-api/health/join-record.ts";
import { formatMemberLabel, hasMoved, listMemberPeerUrls } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { Cluster, KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { toNumericId, withHexId } from "#etcd-api/proto/member-id.ts";
import { EnvironmentError, formatProblem, RefusedError } from "#lib/errors.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import type { ClusterLocation } from "../machine.ts";
import { openClusterAccess, openMember, verifyOrClose } from "../member/cluster-access.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { toMember } from "../member/read-cluster.ts";
import { type RelayRoute, relayMessages } from "../member/relay-messages.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { type Contact, toContact } from "../rules/contact.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import { decideMove, findDisplacedPeers, isParked } from "../rules/membership/decide-move.ts";
import { createWaitLog } from "../rules/wait-log.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { withConnection, withScope } from "../system/abort.ts";
import { callAgent, requestCallBack } from "./call-back.ts";
import { withClusterErrors } from "./member-link.ts";
import { POLL_MS } from "./replacement.ts";
import { type MemberSearch, verifyMember } from "./verify-member.ts";

const TIMEOUT_MS = 5000;
/**
 * The pause between rounds if the member's own list shows no move. We still confirm that with the cluster, because the
 * member may still be replaying its log.
 */
const QUIET_MS = 30_000;
const NO_QUORUM_ADVICE =
  "the update needs a quorum; if this lasts, run `quorate status` to see what is missing";

type MemberUrls = Pick<ReportedMember, "id" | "peerUrls">;

export interface MemberList {
  /** A linearizable read. */
  read(): Promise<readonly ReportedMember[]>;
  update(member: MemberUrls): Promise<void>;
}

/** The simulator implements these too. The calls throw the errors of `RunningCluster`. */
export interface MoveIo {
  /**
   * Connects to this machine's member, or else to a verified one.
   * @param isCutOff Whether this machine's member has no leader, and so must not be used.
   */
  withMemberList(
    search: { readonly peerUrls: readonly string[]; readonly isCutOff: boolean },
    work: (list: MemberList) => Promise<void>,
  ): Promise<void>;
  /** Checks that the member's own peer URLs work. */
  checkNewUrls(): Promise<void>;
  /** Whether the member listens on this URL's port. */
  listensOn(url: string): boolean;
  /** Implemented by `relayMessages`. */
  relay(route: RelayRoute): Promise<void>;
}

/** Keeps the member's peer URLs current. It takes no lock, because it does not change the quorum. */
export class PeerUrlKeeper {
  readonly #context: AgentContext;
  readonly #io: MoveIo;
  readonly #location: ClusterLocation;
  readonly #self: MemberUrls;
  readonly #signal: AbortSignal;
  /** The IDs of the peers that get this member's messages through this agent. */
  readonly #relayed = new Set<string>();
  /** Whether the cluster has listed the member at this machine's URLs since its start. */
  #wasInPlace = false;
  #isDue: boolean;

  /** @param own This member's entry in its own member list. */
  constructor(
    context: AgentContext,
    io: MoveIo,
    { location, own }: { readonly location: ClusterLocation; readonly own: ReportedMember },
    signal: AbortSignal,
  ) {
    this.#context = context;
    this.#io = io;
    this.#location = location;
    this.#self = { id: own.id, peerUrls: context.machine.contact.peerUrls };
    this.#isDue = hasMoved(own, this.#self);
    this.#signal = signal;
  }

  /** Runs until the signal aborts. @throws RefusedError if the operator must act. */
  async run(): Promise<void> {
    const { machine, askAgent } = this.#context;
    const { now, sleep } = machine.clock(this.#signal);
    const wait = createWaitLog(machine.logger, now, "waiting to update this member's peer URLs");
    let busyUntilMs = 0;
    for (;;) {
      const status = await askAgent(this.#self);
      const { role, cluster } = status?.member ?? {};
      const listed = cluster?.members ?? [];
      const own = listed.find(({ id }) => id === this.#self.id);
      const isCutOff = role === "starting" || role === "no-leader";
      // A member that is in place needs no relay, because its peers can dial it. A parked peer may not know that yet.
      const needsRelay =
        isCutOff && own !== undefined && (hasMoved(own, this.#self) || listed.some(isParked));
      if (needsRelay && status !== undefined) await this.#startRelays(status);
      this.#isDue ||= own !== undefined && this.#needsUpdate(own);
      // Keep watching for a while after a move, because that is when another agent may park this member by mistake.
      if (this.#isDue || needsRelay) busyUntilMs = now() + QUIET_MS;
      // Ask at every listed address, including this member's old one. Otherwise too few peers may be left to outvote
      // the old list of a member that is cut off.
      const { introducedUrls = [] } = this.#context;
      const peerUrls = [...introducedUrls, ...this.#location.peerUrls, ...listMemberPeerUrls(listed)];
      try {
        if (this.#isDue || isCutOff || !this.#wasInPlace)
          await this.#io.withMemberList({ peerUrls, isCutOff }, (list) => this.#update(list));
      } catch (error) {
        if (error instanceof RefusedError && !this.#isDue) return;
        if (!(error instanceof EnvironmentError)) throw error;
        this.#signal.throwIfAborted();
        const advice = error.code === "no_leader" ? NO_QUORUM_ADVICE : error.advice;
        if (this.#isDue) wait(formatProblem({ problem: error.problem, advice }));
      }
      await sleep(this.#isDue || now() < busyUntilMs ? POLL_MS : QUIET_MS);
    }
  }

  /**
   * A member moves only once per start, so that two copies of it cannot keep overwriting each other's URLs. But another
   * agent may park it at any time, on the basis of a list that it has read just before the move.
   */
  #needsUpdate(listed: Pick<ReportedMember, "peerUrls">): boolean {
    return hasMoved(listed, this.#self) && (!this.#wasInPlace || isParked(listed));
  }

  async #update(list: MemberList): Promise<void> {
    const self = this.#self;
    const { logger } = this.#context.machine;
    const members = await list.read();
    this.#isDue = members.some((member) => member.id === self.id && this.#needsUpdate(member));
    const decision = decideMove(self, members);
    if (this.#isDue && decision.type !== "stay") {
      if (decision.type === "reject") throw new RefusedError("member_moved", decision.reason);
      if (decision.type === "wait") throw new EnvironmentError("member_moved", decision.reason);
      await this.#io.checkNewUrls();
      if (decision.type === "park") {
        const { holder, to } = decision;
        await this.#checkOwnership(holder, members);
        // The checks take time, and the holder's own agent has often moved it meanwhile.
        const current = (await list.read()).find(({ id }) => id === holder.id);
        if (current === undefined || hasMoved(current, holder)) return this.#update(list);
        await list.update({ id: holder.id, peerUrls: to });
        logger.warn(
          { member: formatMemberLabel(holder), to },
          "another member was listed at this machine's address, and now has an unused port",
        );
        return this.#update(list);
      }
      await list.update(self);
      logger.info({ from: decision.from, to: self.peerUrls }, "updated this member's peer URLs");
    }
    this.#isDue = false;
    this.#wasInPlace = true;
  }

  /**
   * Checks that the URLs which this member shares with `holder` lead here, for every agent that answers. Otherwise a
   * flag that was copied from the holder's machine would cut off a healthy member.
   */
  async #checkOwnership(holder: ReportedMember, members: readonly ReportedMember[]): Promise<void> {
    const { machine, addresses } = this.#context;
    const peerUrls = this.#self.peerUrls.filter((url) => holder.peerUrls.includes(url));
    const request = { ...toContact(machine.contact), peerUrls, instance: machine.instance };
    const results = await withScope(this.#signal, (scope) =>
      Promise.all(members.map((each) => requestCallBack(machine, addresses.withPort(each), request, scope))),
    );
    const answers = results.filter((result) => result !== undefined);
    const doubts = answers.flatMap(({ agentFailure }) => agentFailure ?? []);
    if (answers.length === 0) doubts.push("no agent answers");
    if (!peerUrls.every((url) => this.#io.listensOn(url))) doubts.push("this member listens on another port");
    if (doubts.length === 0) return;
    throw new EnvironmentError(
      "member_moved",
      `member ${formatMemberLabel(holder)} is listed at ${peerUrls.join(",")}, which may not lead to this machine: ${[...new Set(doubts)].join(", ")}`,
      {
        advice:
          "check --address and --initial-advertise-peer-urls, and open the agent's port; if the address is this machine's, give that member its present URL with `etcdctl member update`",
      },
    );
  }

  /**
   * Relays the member's messages to the peers that are at each other's addresses. It only looks at the addresses in the
   * member's own list, and at machines that have called this agent, because a report can be forged.
   */
  async #startRelays(own: MachineStatus): Promise<void> {
    const { agents, logger } = this.#context.machine;
    const listed = own.member?.cluster?.members ?? [];
    const found: MachineStatus[] = [];
    const ask = (contact: Contact) =>
      callAgent(agents, contact, this.#signal, (status) => found.push(status));
    await Promise.all([...listed, ...(listed.some(isParked) ? own.contacts : [])].map(ask));
    for (const to of findDisplacedPeers(own, found)) {
      if (this.#relayed.has(to.id)) continue;
      this.#relayed.add(to.id);
      logger.info(
        { member: to.id, at: to.peerUrls },
        "relaying this member's messages to a peer that has another member's address",
      );
      void this.#io
        .relay({ clusterId: this.#location.id, from: this.#self, to })
        .catch((error: unknown) => logger.debug({ error }, "a relay has ended"))
        .finally(() => this.#relayed.delete(to.id));
    }
  }
}

/** Runs a `PeerUrlKeeper` with real connections. */
export function updatePeerUrls(
  { member, credentials }: AgentSettings,
  context: AgentContext,
  location: ClusterLocation,
  own: ReportedMember,
  signal: AbortSignal,
): Promise<void> {
  const access = openClusterAccess(member, credentials);
  const probe = new PeerProbe(access, signal, context.askAgent);
  const search = { clusterId: location.id, leaderId: undefined, failedId: undefined, access, probe };
  const io: MoveIo = {
    async withMemberList({ peerUrls, isCutOff }, work) {
      const clientUrls = isCutOff ? [] : member.advertiseClientUrls;
      const connection = await connect({ ...search, peerUrls }, clientUrls, own.id, signal);
      await withConnection(connection, signal, () =>
        withClusterErrors(undefined, work(openMemberList(connection))),
      );
    },
    checkNewUrls: () => checkNewUrls(search, member.advertisePeerUrls),
    listensOn: (url) => member.listenPeerUrls.some(({ port }) => port === parseDialTarget(url)?.port),
    relay: (route) => relayMessages(route, access, signal),
  };
  return new PeerUrlKeeper(context, io, { location, own }, signal).run();
}

function openMemberList(connection: MemberConnection): MemberList {
  const getDeadline = (): number => performance.now() + TIMEOUT_MS;
  return {
    async read() {
      // etcd 3.4 has no linearizable member list, but the list is current after a linearizable read.
      await connection.call(KV.method.range, { key: Buffer.from(JOIN_RECORD_KEY) }, getDeadline());
      const { members } = await connection.call(
        Cluster.method.memberList,
        { linearizable: true },
        getDeadline(),
      );
      return members.map(toMember).map(withHexId);
    },
    async update({ id, peerUrls }) {
      await connection.call(
        Cluster.method.memberUpdate,
        { ID: toNumericId(id), peerURLs: [...peerUrls] },
        getDeadline(),
      );
    },
  };
}

/**
 * Checks that a new URL reaches this cluster. A URL that does not work, or that the certificate does not cover, would
 * cut the member off.
 */
async function checkNewUrls(
  { probe, clusterId }: Pick<MemberSearch, "probe" | "clusterId">,
  urls: readonly string[],
): Promise<void> {
  const answers = await Promise.all(urls.map((url) => probe.readMembers(url)));
  if (answers.some((answer) => "clusterId" in answer && answer.clusterId === clusterId)) return;
  const reasons = answers.map((answer) => ("text" in answer ? answer.text : "another cluster answers there"));
  throw new EnvironmentError(
    "member_moved",
    `this member is not reachable at ${urls.join(",")}: ${reasons.join("; ")}`,
    {
      advice: "check --initial-advertise-peer-urls, --listen-peer-urls and the names in the peer certificate",
    },
  );
}

/**
 * Connects to this machine's own member, which is the only one that can verify a leader that has moved. Falls back to
 * another member, because this one cannot serve requests while it is cut off or needs a snapshot.
 */
async function connect(
  search: MemberSearch,
  clientUrls: readonly string[],
  memberId: string,
  signal: AbortSignal,
): Promise<MemberConnection> {
  const { access, clusterId } = search;
  for (const url of clientUrls.filter(access.allowsClient)) {
    const connection = openMember(url, access, { clusterId, memberId });
    try {
      return await verifyOrClose(connection, signal);
    } catch {
      signal.throwIfAborted();
    }
  }
  return verifyMember(search);
}
