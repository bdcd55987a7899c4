/**
 * An attacker who has the secret but no route to the machines. It signs messages, and responds to any machine that
 * dials it.
 */

import type { ClusterLocation, OpenCluster } from "#agent/machine.ts";
import type { AgentApi } from "#agent/rules/agent-api.ts";
import type { Greeting } from "#agent/rules/agent-state.ts";
import type { Lineage } from "#agent/rules/lineage.ts";
import type { ClusterMembers, DataStatus, MachineStatus } from "#agent/rules/machine-status.ts";
import type { Attempt, OpenAttempt } from "#agent/rules/recovery/attempt.ts";
import { EMPTY_LOG } from "#etcd-api/peers/log-position.ts";
import { RefusedError } from "#lib/errors.ts";
import type { Data } from "./etcd/cluster.ts";
import { ClusterClient } from "./etcd/cluster-client.ts";
import type { Process } from "./process.ts";
import type { World } from "./world.ts";

export const ATTACKER_URL = "http://attacker:2380";
export const ATTACKER_ADDRESS = "attacker:2384";
const CONTACT = { name: "attacker", peerUrls: [ATTACKER_URL] };
const MEMBERS = [{ ...CONTACT, id: "bad", clientUrls: [ATTACKER_URL], isLearner: false }];
const CLUSTER_ID = "badc";

export class Attacker implements AgentApi {
  /** The cluster that the attacker's peer port claims to be in. Undefined while the attacker is inactive. */
  cluster: ClusterMembers | undefined;
  hasStruck = false;
  /**
   * The data that the attacker claims to have. While this is set, it plays along with a recovery instead of fencing the
   * cluster.
   */
  #disguise: DataStatus | undefined;
  readonly #world: World;
  #attempts: readonly OpenAttempt[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /**
   * Sends a forged report: either that the attacker's cluster has replaced all others, or that the attacker is the only
   * member of the real cluster.
   */
  strike(claim: "replaced" | "removed"): void {
    const { service, clusters, size, date: time } = this.#world;
    const { clusterId = CLUSTER_ID, generation = 1, sequence = 0 } = service.report ?? {};
    this.hasStruck = true;
    this.cluster = { clusterId: claim === "replaced" ? CLUSTER_ID : clusterId, members: MEMBERS };
    const takeover = claim === "replaced" && {
      generation: generation + 1,
      replaces: clusters.map(({ id }) => id),
    };
    service.publish({
      purpose: "report",
      ...this.cluster,
      size,
      time,
      generation,
      sequence: sequence + 1,
      ...takeover,
    });
    service.publish({ purpose: "announcement", ...CONTACT, time, kind: "waiting", reason: "call me" });
  }

  /** Claims to be the member that has this data. Pass undefined to drop the disguise. */
  poseAs(data: Data | undefined): void {
    this.#disguise = data && {
      clusterId: data.cluster.id,
      memberId: data.memberId,
      members: [],
      path: "/",
      state: "intact",
      generation: 1,
      hasLostWrites: false,
    };
  }

  /** Opens the attacker's cluster, which claims to have a quorum and says that every other member has left. */
  openCluster(process: Process, location: ClusterLocation, signal: AbortSignal): OpenCluster | undefined {
    if (!location.peerUrls.includes(ATTACKER_URL)) return undefined;
    const client = new ClusterClient(process, location, signal);
    const survey = client.survey.bind(client);
    const hasLeft = client.hasLeft.bind(client);
    const tryLock = client.tryLock.bind(client);
    let isFooled = false;
    let isConnected = false;
    client.survey = async () => {
      isFooled = !isConnected && this.cluster !== undefined && this.cluster.clusterId === location.id;
      isConnected = !isFooled;
      if (!isFooled) return survey();
      await process.sleep(10, signal);
      const members = MEMBERS;
      return {
        connection: 0,
        members,
        record: undefined,
        answering: new Set(members.map(({ id }) => id)),
        listening: new Set(),
        traffic: new Map(),
        hasLearners: true,
      };
    };
    client.hasLeft = (id) => (isFooled ? Promise.resolve(true) : hasLeft(id));
    client.tryLock = () => (isFooled ? Promise.resolve(undefined) : tryLock());
    return client;
  }

  greet(): Promise<Greeting> {
    const { states, recoveries } = this.#world;
    const lineage = this.#forgeLineage();
    states.add("attacker dialled");
    return Promise.resolve({ from: CONTACT, serving: lineage, lineage, abortedIds: [...recoveries.keys()] });
  }

  status(): Promise<MachineStatus> {
    return Promise.resolve({
      ...CONTACT,
      instance: "bad",
      run: "1",
      exitsToRestart: false,
      settings: {},
      activity: { type: "running" },
      aside: [],
      faults: [],
      contacts: [],
      data: this.#disguise,
      lineage: this.#disguise ? undefined : this.#forgeLineage(),
      attemptedGeneration: 8998,
      attempts: this.#attempts,
      aborted: [],
      takesBackups: false,
      version: "0",
      freeBytes: 1e10,
      time: this.#world.date,
    });
  }

  inspect(): Promise<MachineStatus> {
    return this.status();
  }

  callBack(): ReturnType<AgentApi["callBack"]> {
    return Promise.resolve({ peerFailure: "anything (he says)" });
  }

  freeze(attempt: Attempt): Promise<void> {
    this.#attempts = [{ ...attempt, isOwn: false }];
    return Promise.resolve();
  }

  recover(): Promise<void> {
    return Promise.resolve();
  }

  backUp(): ReturnType<AgentApi["backUp"]> {
    return Promise.reject(new RefusedError("backup_failed", "anything (he says)"));
  }

  previewLeases(): ReturnType<AgentApi["previewLeases"]> {
    return Promise.resolve({ leasedKeys: { count: 0, examples: [] }, guessedLeases: 0 });
  }

  restorePrefix(): ReturnType<AgentApi["restorePrefix"]> {
    return Promise.reject(new RefusedError("not_restored", "anything (he says)"));
  }

  discardPrefix(): Promise<void> {
    return Promise.resolve();
  }

  restart(): ReturnType<AgentApi["restart"]> {
    return Promise.resolve({});
  }

  #forgeLineage(): Lineage {
    const { clusters, size } = this.#world;
    const replaces = clusters.map(({ id }) => ({
      clusterId: id,
      generation: 1,
      contacts: [],
      lastEntry: EMPTY_LOG,
      revision: 0,
      isFinal: true,
    }));
    return { clusterId: CLUSTER_ID, members: MEMBERS, generation: 50, size, replaces, leftIds: [] };
  }
}
