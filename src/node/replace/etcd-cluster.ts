/** Implements RunningCluster with etcd's peer, metrics and v3 APIs. */

import type { TokenService } from "#client/http/token-service.ts";
import type { TokenView } from "#client/http/token-status.ts";
import { reportCluster } from "#client/reports/report-cluster.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { EtcdClient } from "#wire/etcd/etcd-client.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { EtcdKeyspace } from "#wire/etcd/etcd-keyspace.ts";
import type { Operation } from "#wire/etcd/keyspace.ts";
import { MemberConnection } from "#wire/etcd/member-connection.ts";
import { Cluster } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { Member } from "../membership/member.ts";
import type { ClusterAccess } from "./cluster-access.ts";
import { votersOf } from "./decide-join.ts";
import { JOIN_LOCK_KEY, JOIN_RECORD_KEY, parseJoinRecord } from "./join-record.ts";
import type { PeerProbe } from "./peer-probe.ts";
import type { PeerTraffic } from "./peer-traffic.ts";
import { LOCK_TTL_SECONDS } from "./replacement.ts";
import type { Admission, JoinLock, RunningCluster, Survey } from "./survey.ts";

const CALL_TIMEOUT_MS = 5000;
/** Further URLs in a list are not contacted. */
const URLS_MAX = 64;
const DENIALS = [
  "authFailed",
  "userEmpty",
  "permissionDenied",
  "noPasswordUser",
  "maintenanceUserEmpty",
  "maintenancePermissionDenied",
] as const;

export interface ClusterLocation {
  readonly id: bigint;
  /** Where members may be. One running member is enough. */
  readonly peerUrls: readonly string[];
  /** Asks the discovery service for newer peer URLs. */
  readonly listed: () => Promise<readonly string[]>;
}

export class EtcdCluster implements RunningCluster {
  readonly #id: bigint;
  readonly #access: ClusterAccess;
  readonly #probe: PeerProbe;
  readonly #client: EtcdClient;
  readonly #keys: EtcdKeyspace;
  #members: readonly Member[] = [];
  #leader: Member | undefined;
  #promotions = 0;

  constructor(location: ClusterLocation, access: ClusterAccess, probe: PeerProbe) {
    this.#id = location.id;
    this.#access = access;
    this.#probe = probe;
    const endpoints = (): Promise<readonly string[]> => this.#findEndpoints(location);
    this.#client = new EtcdClient({ ...access, endpoints, probeKey: JOIN_LOCK_KEY });
    this.#keys = new EtcdKeyspace(this.#client);
  }

  async survey(): Promise<Survey> {
    const { members, record } = await explained("the cluster has no quorum, or is unreachable", this.#read());
    const probe = this.#probe;
    const reach = await Promise.all(members.map((member) => probe.reach(member, this.#id)));
    const answering = members.filter((_, at) => reach[at] === "answering");
    const listening = members.filter((_, at) => reach[at] === "listening");
    const areOld = await Promise.all(answering.map((member) => probe.predatesLearners(member)));
    const traffic = await this.#traffic(answering);
    this.#members = members;
    this.#leader = members.find(({ id }) => traffic.get(id)?.isLeader);
    return {
      members,
      record,
      answering: idsOf(answering),
      listening: idsOf(listening),
      traffic,
      hasLearners: !areOld.includes(true),
    };
  }

  async tryLock(): Promise<JoinLock | undefined> {
    const held = await explained(
      `cannot lock ${JOIN_LOCK_KEY}`,
      this.#keys.tryLock(JOIN_LOCK_KEY, LOCK_TTL_SECONDS, CALL_TIMEOUT_MS),
    );
    if (held === undefined) return undefined;
    return {
      release: () => held.release(),
      write: async (record) => {
        const key = JOIN_RECORD_KEY;
        const change: Operation =
          record === undefined
            ? { type: "delete", key }
            : { type: "put", key, value: JSON.stringify(record) };
        const txn = this.#keys.txn({ compare: [held.fence], success: [change] }, CALL_TIMEOUT_MS);
        if (!(await explained(`cannot write ${key}`, txn)).succeeded)
          throw new EnvironmentError(
            "lock_lost",
            "the lock has expired, so this machine checks the members again",
          );
      },
    };
  }

  async add(peerUrls: readonly string[], isLearner: boolean, timeoutMs: number): Promise<Admission> {
    const call = this.#client.call(Cluster.MemberAdd, { peerUrls, isLearner }, { timeoutMs });
    const { member, members } = await explained("cannot add this machine", call);
    if (member === undefined)
      throw new EnvironmentError("peer_answer", "the cluster did not return the added member");
    return { memberId: member.id, members };
  }

  async remove(id: bigint, timeoutMs: number): Promise<void> {
    await explained(
      `cannot remove member ${formatId(id)}`,
      this.#client.call(Cluster.MemberRemove, { id }, { timeoutMs }),
    );
  }

  /** Asks the leader, because up to etcd 3.5.16 a follower forwards the request without the credentials. */
  async promote(id: bigint, timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    const urls = this.#leader?.clientUrls.filter(this.#access.allowsClient) ?? [];
    // Only some of the leader's URLs may be reachable, so the attempts take turns.
    const url = urls[this.#promotions++ % urls.length];
    const leader = url === undefined ? undefined : new MemberConnection(url, this.#access);
    const call =
      leader?.call(Cluster.MemberPromote, { id }, deadline) ??
      this.#client.call(Cluster.MemberPromote, { id }, { timeoutMs });
    await explained(`cannot promote learner ${formatId(id)}`, call).finally(() => leader?.close());
  }

  report(service: TokenService, credential: string): Promise<TokenView> {
    return explained("cannot report the members", reportCluster(service, this.#client, { credential }));
  }

  close(): void {
    this.#client.close();
  }

  /** etcd 3.4 has no linearizable member list, but the list is current after a linearizable read from the same member. */
  async #read(): Promise<Pick<Survey, "members" | "record">> {
    const { pairs } = await this.#keys.range({ key: JOIN_RECORD_KEY }, CALL_TIMEOUT_MS);
    const { endpoint } = this.#client;
    const { header, members } = await this.#client.call(
      Cluster.MemberList,
      { linearizable: true },
      { timeoutMs: CALL_TIMEOUT_MS },
    );
    if (endpoint !== this.#client.endpoint)
      throw new EnvironmentError("unavailable", `${endpoint} stopped responding`);
    if (header?.clusterId !== this.#id)
      throw new RefusedError(
        "other_cluster",
        `${this.#mismatch(`${endpoint}`, header?.clusterId ?? 0n)}; correct the members' --advertise-client-urls`,
      );
    return { members, record: parseJoinRecord(pairs[0]?.value ?? "") };
  }

  async #traffic(members: readonly Member[]): Promise<ReadonlyMap<bigint, PeerTraffic>> {
    const all = await Promise.all(
      members.map(async (member) => ({ id: member.id, traffic: await this.#probe.traffic(member) })),
    );
    return new Map(all.flatMap(({ id, traffic }) => (traffic === undefined ? [] : [[id, traffic]])));
  }

  /** Returns only the client URLs of members that answer as peers, because a dead member's address may have a new owner. */
  async #findEndpoints(location: ClusterLocation): Promise<readonly string[]> {
    const views = new Map<string, readonly Member[] | string>();
    const known = (): Member[] =>
      [...views.values()].flatMap((view) => (typeof view === "string" ? [] : view));
    const ask = (urls: readonly string[]): Promise<unknown> => {
      const unasked = [...new Set(urls)].filter((url) => !views.has(url)).slice(0, URLS_MAX);
      return Promise.all(unasked.map(async (url) => views.set(url, await this.#view(url))));
    };
    await ask([...peerUrlsOf(this.#members), ...location.peerUrls]);
    if (known().length === 0) await ask(await location.listed());
    await ask(peerUrlsOf(known()));
    const running = votersOf({ members: known() }).filter(({ peerUrls }) =>
      peerUrls.some((url) => Array.isArray(views.get(url))),
    );
    const urls = [...new Set(running.flatMap(({ clientUrls }) => clientUrls))].slice(0, URLS_MAX);
    const allowed = urls.filter(this.#access.allowsClient);
    if (allowed.length > 0) return allowed;
    const failures = [...urls.map((url) => `${url} has no TLS for the password`), ...views.values()].filter(
      (view) => typeof view === "string",
    );
    throw new EnvironmentError(
      "unavailable",
      failures.toSorted().join("; ") || "no member has published its client URLs",
    );
  }

  /** @returns the members that a peer knows, or the reason why it cannot be used. */
  async #view(url: string): Promise<readonly Member[] | string> {
    const view = await this.#probe.members(url);
    if (typeof view === "string") return view;
    return view.clusterId === this.#id ? view.members : this.#mismatch(url, view.clusterId);
  }

  #mismatch(url: string, id: bigint): string {
    return `${url} belongs to cluster ${formatId(id)}, not to the token's cluster ${formatId(this.#id)}`;
  }
}

const idsOf = (members: readonly Member[]): ReadonlySet<bigint> => new Set(members.map(({ id }) => id));

export function peerUrlsOf(members: readonly Pick<Member, "peerUrls">[]): readonly string[] {
  return members.flatMap(({ peerUrls }) => peerUrls);
}

/** Converts a failure to the errors of RunningCluster. */
async function explained<T>(problem: string, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    if (DENIALS.some((name) => cause.is(name))) {
      const advice =
        "set ETCDCTL_USER and ETCDCTL_PASSWORD, or ETCDCTL_CERT and ETCDCTL_KEY, for a user with the root role";
      throw new RefusedError(
        "join_denied",
        `the cluster denies access to its member API: ${cause.message}; ${advice}`,
        { cause },
      );
    }
    const code = cause.is("unhealthy") || cause.is("notEnoughStarted") ? "unhealthy" : "unavailable";
    throw new EnvironmentError(code, `${problem}: ${cause.message}`, { cause });
  }
}
